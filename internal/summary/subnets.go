package summary

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/launch"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// subnetsCost is the estimated cost of a step of a search for subnetworks.
type subnetsCost struct {
	Step          string        `json:"step"`
	Does          string        `json:"does"`
	SearchTokens  int64         `json:"search_tokens,omitempty"`  // on which candidates are evaluated, at most
	TrainedTokens int64         `json:"trained_tokens,omitempty"` // run forward and backward
	Takes         time.Duration `json:"takes,omitempty"`          // in nanoseconds, on this machine, at most
}

// trainingPasses is how many times the forward pass of a token a step of a training takes for it.
const trainingPasses = 4

// subnetsCosts estimates the steps of a search for subnetworks, each on the whole model.
func (pr *Printer) subnetsCosts(ctx context.Context, p resolve.SubnetsPlan) ([]subnetsCost, error) {
	var costs []subnetsCost
	var forward float64 // time of a token
	for i, step := range p.Job.Plan(p.Folder) {
		c := subnetsCost{Step: step.Name, Does: step.Does}
		if step.Training != nil {
			c.TrainedTokens = step.Training.Tokens()
		}
		if step.Run != nil {
			job := *step.Run // its model does not exist yet, but is no larger than this one
			job.Model, job.Teacher, job.Text = p.Job.Model, "", p.Job.Text
			f, err := pr.Resolver.Forecast(ctx, resolve.RunRequest{}.PlanOf("", job))
			if err != nil {
				return nil, err
			}
			c.SearchTokens, c.Takes = job.Budget, f.Levels+f.Search+f.HeldOut
			forward = float64(f.Search) / float64(job.Budget)
			if job.Heal != "" {
				point, others := job.HealTokens()
				c.TrainedTokens = point + others
			}
			if i == 1 { // the first one needs the text
				c.Takes += f.Text
			}
		}
		c.Takes += time.Duration(trainingPasses * forward * float64(c.TrainedTokens))
		costs = append(costs, c)
	}
	return costs, nil
}

// DryRunSubnets prints the job of a search for subnetworks and what its steps take.
func (pr *Printer) DryRunSubnets(ctx context.Context, p resolve.SubnetsPlan) error {
	if err := pr.Resolver.CheckSubnets(ctx, p); err != nil {
		return err
	}
	costs, err := pr.subnetsCosts(ctx, p)
	if err != nil {
		return err
	}
	if pr.JSON {
		return pr.PrintJSON(struct {
			Run    string        `json:"run"`
			Folder string        `json:"folder"`
			Job    jobs.Subnets  `json:"job"`
			Steps  []subnetsCost `json:"steps"`
		}{p.ID, p.Folder, p.Job, costs})
	}
	b, err := yaml.Marshal(p.Job)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("# search %s in %s\n%s", p.ID, p.Folder, b)
	all := time.Duration(0)
	for _, c := range costs {
		text += fmt.Sprintf("# %-11s %s", c.Step, c.Does)
		if c.SearchTokens > 0 {
			text += fmt.Sprintf(", %s tokens of candidates", ui.Count(c.SearchTokens))
		}
		if c.TrainedTokens > 0 {
			text += fmt.Sprintf(", %s tokens forward and backward", ui.Count(c.TrainedTokens))
		}
		text += "\n"
		all += c.Takes
	}
	_, err = fmt.Fprintf(pr.Stdout, "%s# takes       up to %s on this machine\n", text, ui.About(all))
	return err
}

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

// printChosen prints the model that a step has chosen, beside an original of so many bytes in 16
// bits: the best subnetwork of at most a size, or its best quantization. KL is from the original in
// both steps.
func (pr *Printer) printChosen(step jobs.SubnetsStep, f front.Front, size string, original int64) {
	label, point := "subnet", search.TargetSize+"="+size
	if step.Name == jobdir.StepQuantized {
		label, point = "rounded", "best"
	}
	if m, err := f.Lookup(point); err == nil { // an unfinished step may have none
		text := fmt.Sprintf("%s, %.0f %% of the original's %s in 16 bits", ui.Megabytes(m.Bytes), 100*float64(m.Bytes)/float64(original), ui.Megabytes(original))
		if m.Removed != "" {
			text += ", without " + m.Removed
		}
		if m.Delta != "" {
			text += ", healed"
		}
		if m.HeldOut != nil {
			text += fmt.Sprintf(": %s (KL %s)", objective.Closeness(m.HeldOut.KL.Value), ui.Small(m.HeldOut.KL.Value))
		}
		pr.Printf("%-8s%s\n", label, text)
	}
	pr.Printf("report  %s  # all sizes; or here: paretopress front %s\n", results.ReportPath(step.Path), jobs.ShellWord(step.Path))
}

// PrintSubnets prints the results of a search for subnetworks and suggests commands. b may be nil.
func (pr *Printer) PrintSubnets(p resolve.SubnetsPlan, b *launch.Backend, took time.Duration) error {
	r := subnetsReport{Run: p.ID, Folder: p.Folder, Seconds: took.Seconds(), UI: pr.lastingURL(b, p.ID)}
	var original int64   // bytes in 16 bits
	last, best := "", "" // folder of the last search, and what to export from it
	for _, step := range p.Job.Plan(p.Folder) {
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
		if step.Name == jobdir.StepFirst {
			original = front.DenseBytes
		} else if !pr.JSON {
			pr.printChosen(step, front, p.Job.Size, original)
		}
	}
	if pr.JSON {
		return pr.PrintJSON(r)
	}
	pr.Printf("search  %s: %s tokens", p.ID, ui.Count(r.Tokens))
	if took > 0 {
		pr.Printf(", %s", ui.ShortDuration(took))
	}
	pr.Printf("\nfolder  %s\n", p.Folder)
	pr.printURL(b, r.UI)
	pr.Printf("\nnext\n")
	left, err := catalog.StepLeft(p.Folder, p.Job)
	if err != nil {
		return err
	}
	if left != "" {
		pr.Printf("  paretopress nas --resume --out %s%s\n", jobs.ShellWord(p.Folder), pr.Catalog.DataFlag())
	}
	if last != "" {
		pr.Printf("  paretopress export %s %s --out %s\n", jobs.ShellWord(last), best, jobs.ShellWord(filepath.Join(p.Folder, "small.gguf")))
	}
	return nil
}
