package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// subnetsReport is the result of nas with --json.
type subnetsReport struct {
	Run         string  `json:"run"`
	Folder      string  `json:"folder"`
	Front       string  `json:"front"`       // of the last search
	Subnetworks string  `json:"subnetworks"` // front of the subnetworks, before quantization
	Tokens      int64   `json:"tokens"`      // that all searches evaluated candidates on
	Seconds     float64 `json:"seconds"`
	UI          string  `json:"ui,omitempty"`
}

// printSubnets prints the fronts of a search for subnetworks and suggests commands. b may be nil.
func (s *session) printSubnets(p subnetsPlan, b *backend, took time.Duration) error {
	r := subnetsReport{Run: p.id, Folder: p.folder, Seconds: took.Seconds(), UI: s.lastingURL(b, p.id)}
	last, best := "", "" // folder of the last search, and what to export from it
	for _, step := range p.job.Plan(p.folder) {
		if step.Run == nil {
			continue
		}
		front, err := front.Read(step.Path)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return err
		}
		last, best, r.Front = step.Path, "best", filepath.Join(step.Path, jobdir.Front)
		if len(front.Healed) > 0 {
			best += "-healed"
		}
		r.Tokens += front.Tokens
		if step.Name == jobdir.StepSearch {
			r.Subnetworks = r.Front
		}
		if !s.json && step.Name != jobdir.StepFirst {
			absolute(&front, step.Path)
			fmt.Fprintf(s.Stdout, "%s: %s\n", step.Name, step.Does)
			s.printFront(front)
			fmt.Fprintln(s.Stdout)
		}
	}
	if s.json {
		return s.printJSON(r)
	}
	fmt.Fprintf(s.Stdout, "search  %s: %s tokens", p.id, count(r.Tokens))
	if took > 0 {
		fmt.Fprintf(s.Stdout, ", %s", shortDuration(took))
	}
	fmt.Fprintf(s.Stdout, "\nfolder  %s\n", p.folder)
	s.printURL(b, r.UI)
	fmt.Fprintln(s.Stdout, "\nnext")
	left, err := stepLeft(p.folder, p.job)
	if err != nil {
		return err
	}
	if left != "" {
		s.printf("  paretopress nas --resume --out %s%s\n", jobs.ShellWord(p.folder), s.dataFlag())
	}
	if last != "" {
		s.printf("  paretopress front %s --json\n  paretopress export %s %s --out %s\n", jobs.ShellWord(last), jobs.ShellWord(last), best, jobs.ShellWord(filepath.Join(p.folder, "small.gguf")))
	}
	return nil
}
