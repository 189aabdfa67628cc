package summary

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// endOf returns why the search of a run ended.
func endOf(job jobs.Run, front front.Front) string {
	switch {
	case front.Ended != "":
		return front.Ended
	case job.Budget >= jobs.NoBudget: // a front of an earlier version, which did not say so
		return payload.EndedTime
	}
	return payload.EndedBudget
}

// FurtherSearch returns the flags that let the search of a run go on, which depend on what ended
// it. ok is false if it has nothing left to find.
func FurtherSearch(job jobs.Run, front front.Front) (flags string, ok bool) {
	switch endOf(job, front) {
	case payload.EndedBudget:
		return fmt.Sprintf(" --budget %d", 2*max(job.Budget, front.Tokens)), true
	case payload.EndedTime:
		return fmt.Sprintf(" --time %v", job.Time), true // as long again
	case payload.EndedStopped:
		return "", true
	case payload.EndedPrices: // more time buys more text to refine on
		return fmt.Sprintf(" --time %v", max(time.Hour, 4*job.Time)), true
	}
	return "", false
}

// PrintResult prints the front of a finished run and suggests commands. b may be nil.
func (pr *Printer) PrintResult(p resolve.RunPlan, b *launch.Backend, took time.Duration) error {
	front, err := p.Result()
	if err != nil {
		return err
	}
	page := pr.lastingURL(b, p.ID)
	if pr.JSON {
		r := pr.reportOf(p, front)
		r.Seconds, r.UI = took.Seconds(), page
		return pr.PrintJSON(r)
	}
	if len(front.Files) > 0 && !pr.Verbose {
		pr.PrintNumbers(front)
		pr.printEnd(p, front)
		pr.Printf("report  %s  # or in the terminal: paretopress front %s%s\n", results.ReportPath(p.Folder), p.ID, pr.Catalog.DataFlag())
		return nil
	}
	pr.PrintFront(front)
	pr.Printf("\nrun     %s: %d candidates, %s tokens", p.ID, front.Candidates, ui.Count(front.Tokens))
	if took > 0 {
		pr.Printf(", %s", ui.ShortDuration(took))
	}
	pr.Printf("; %s", payload.WhyEnded(endOf(p.Job, front)))
	pr.Printf("\nfolder  %s\nreport  %s\n", p.Folder, results.ReportPath(p.Folder))
	for _, f := range front.Files {
		pr.Printf("file    %s  %s\n", f.Path, f.ID)
		pr.PrintTrial(p.Trial(f))
	}
	pr.printNotes(p.Notes())
	pr.printURL(b, page)
	pr.printNext(p, front)
	if n := len(front.Files); n > 0 {
		pr.Printf("\n%s\n", p.Starts(front, front.Files[n-1]).Server(p.Job.Deployable))
	}
	return nil
}

// lastingURL returns the URL of a run's page in the UI after this command has ended, or "" if there
// is none. b may be nil.
func (pr *Printer) lastingURL(b *launch.Backend, id string) string {
	switch {
	case b == nil || pr.JSON && b.Embedded(): // programs take it for one that answers
		return ""
	case b.Embedded(): // this server is about to stop; the next one listens on the default port
		return b.RunURLAt(fmt.Sprintf("http://127.0.0.1:%d", DefaultUIPort), id)
	}
	return b.RunURL(id)
}

// printURL prints the URL of a run's page in the UI, if it has one.
func (pr *Printer) printURL(b *launch.Backend, page string) {
	switch {
	case page == "":
	case b.Embedded():
		pr.Printf("ui      %s while paretopress server%s runs\n", page, pr.Catalog.DataFlag())
	default:
		pr.Printf("ui      %s\n", page)
	}
}

// printNext suggests commands.
func (pr *Printer) printNext(p resolve.RunPlan, front front.Front) {
	pr.Printf("\nnext\n  paretopress front %s%s --json\n", p.ID, pr.Catalog.DataFlag())
	if _, ok := front.Best(); ok { // repeats the numbers above
		pr.Printf("  paretopress eval %s best%s\n", p.ID, pr.Catalog.DataFlag())
	}
	if n, err := results.LeftOut(p.Folder); err == nil && n > 0 {
		pr.Printf("  paretopress report %s%s  # measures %d more baselines\n", p.ID, pr.Catalog.DataFlag(), n)
	}
	if more, ok := FurtherSearch(p.Job, front); ok {
		pr.Printf("  %s%s%s\n", catalog.Run.ResumeCommand(p.Folder), more+pr.Resolver.LimitFlags(), pr.Catalog.DataFlag())
	}
	pr.Printf("  paretopress server%s\n", pr.Catalog.DataFlag())
}

// QuickResult prints the first files of a run that has not searched yet. It reports whether there
// are any.
func (pr *Printer) QuickResult(p resolve.RunPlan, took time.Duration) bool {
	front, err := p.Result()
	if err != nil || !catalog.HasFirstFiles(p.Folder) {
		return false
	}
	if pr.JSON {
		r := pr.reportOf(p, front)
		r.Seconds = took.Seconds()
		return pr.PrintJSON(r) == nil
	}
	pr.printEnd(p, front)
	if largest(front, p.Job) && !p.Job.OnDevice() { // where a smaller mix may be a faster one
		pr.Printf("note    a larger combination of the quantization types in --types would gain almost nothing, " +
			"so a search would not improve this file\n")
	} else {
		pr.Printf("more    %s%s  # measures this file and tries to improve it\n", catalog.Run.ResumeCommand(p.Folder), pr.Resolver.LimitFlags()+pr.Catalog.DataFlag())
	}
	if pr.Verbose {
		pr.PrintShares(front)
	}
	return true
}

// largest reports whether the only file of a run is the largest mix: prices pick no smaller one
// that leaves much room.
func largest(f front.Front, job jobs.Run) bool {
	files := job.Files()
	if len(files) != 1 || len(f.Files) != 1 {
		return false
	}
	room, err := search.ParseSize(files[0].Size)
	if f.Shares != nil {
		room, err = f.Shares.WeightsBytes, nil
	}
	p, missing := f.Lookup(f.Files[0].ID)
	return err == nil && missing == nil && p.Bytes < room-room/20
}

// printEnd prints what a user needs of a run with files, whose paths are absolute: each file, how
// close it is to the original, and the commands that start the last one.
func (pr *Printer) printEnd(p resolve.RunPlan, f front.Front) {
	checks, _ := results.ReadChecks(p.Folder) // without them, the lines say how to get them
	for _, file := range f.Files {
		m, err := f.Lookup(file.ID)
		if err != nil {
			continue
		}
		pr.printFile(file.Path, m.Bytes, p.Starts(f, file).Adapter)
		if p.Job.Heal != "" && m.Delta == "" {
			pr.Printf("warning the file is not fine-tuned, because healing did not improve it; " +
				"if the training diverged, try a smaller --heal-learning-rate\n")
		}
		var says []string
		if m.HeldOut != nil {
			closeness := objective.Closeness(results.VocabularyLoss(p.Folder).Plus(m.HeldOut.KL.Value))
			says = append(says, fmt.Sprintf("%s (KL %s)", closeness, ui.Small(m.HeldOut.KL.Value)))
		}
		c, checked := checks[file.ID]
		if at := slices.IndexFunc(c.Lines, func(line [2]string) bool { return line[0] == check.LabelKL }); at >= 0 && m.HeldOut == nil {
			says = append(says, "KL "+c.Lines[at][1])
		}
		if m.HeldOut != nil && strings.HasPrefix(c.Verdict, "is ") { // a second word on how close it is
			says = append(says, "on the text used for the check, it "+c.Verdict)
		} else if checked {
			says = append(says, "it "+c.Verdict)
		}
		pr.Printf("quality %s\n", cmp.Or(strings.Join(says, "; "), fmt.Sprintf("not measured yet; measure it with: paretopress check %s%s", p.ID, pr.Catalog.DataFlag())))
		if m.Refined != nil {
			pr.Printf("        %v\n", m.Refined)
		}
		if t := m.RefinementTrial; t != nil && t.Stopped {
			pr.Printf("        not refined: %v\n", t)
		}
		for _, line := range c.Lines {
			if !c.Passed && line[0] == check.LabelProblem {
				pr.Printf("problem %s\n", line[1])
			}
		}
		if warning := p.Warning(file); warning != "" {
			pr.Printf("warning %s\n", warning)
		}
		pr.PrintTrial(p.Trial(file))
		pr.printSpeed(p, f, file, m.Compressed)
	}
	pr.printNotes(p.Notes())
	var m start.Model // the commands are those of the last file
	modelfile := ""
	for i, file := range f.Files {
		if m = p.Starts(f, file); p.Job.Deployable != jobs.DeployableGGUF || m.Rotated {
			continue
		}
		_ = m.ReadFile() // Without the file, Ollama has no use for its settings.
		if why := m.OllamaRefusal(); why != "" {
			if i < len(f.Files)-1 { // The last file's note follows its commands.
				pr.Printf("note    %s has no Modelfile, because %s\n", filepath.Base(file.Path), why)
			}
			continue
		}
		var err error
		if modelfile, err = writeModelfile(m); err != nil {
			pr.Say("warning could not write the Modelfile for Ollama: %s", ui.OneLine(err))
		}
	}
	lines := m.All(p.Job.Deployable, modelfile)
	for i, command := range lines.Commands {
		pr.Printf("%-8s%s\n", []string{"start", ""}[min(i, 1)], command)
	}
	pr.printNotes(lines.Notes)
}

// printFile prints the line of a file. With an adapter, both have the sizes that they have on disk.
func (pr *Printer) printFile(path string, bytes int64, adapter string) {
	file, err := os.Stat(path)
	beside, noAdapter := os.Stat(adapter)
	if err != nil || noAdapter != nil || file.IsDir() {
		pr.Printf("file    %s  %s\n", path, ui.Megabytes(bytes))
		return
	}
	pr.Printf("file    %s  %s\nadapter %s  %s\n", path, ui.Megabytes(file.Size()), adapter, ui.Megabytes(beside.Size()))
}

func (pr *Printer) printNotes(notes []string) {
	for _, note := range notes {
		pr.Printf("note    %s\n", note)
	}
}

// PrintTrial says how a file did in llama.cpp, if that is known.
func (pr *Printer) PrintTrial(t *writer.Trial) {
	switch {
	case t == nil:
	case t.Alarming():
		pr.Printf("warning the file %s\n", t)
	default:
		pr.Printf("runtime %s\n", t)
	}
}

// writeModelfile writes the Modelfile of a GGUF file beside it, and returns its path.
func writeModelfile(m start.Model) (string, error) {
	path := start.ModelfileOf(m.Path)
	old, err := os.ReadFile(path)
	text, ours := m.ModelfileOver(string(old))
	switch {
	case string(old) == text:
		return path, nil
	case err == nil && !ours:
		return "", fmt.Errorf("%s already exists and was not written by paretopress", path)
	}
	if err := durable.Write(path, []byte(text)); err != nil {
		return "", err
	}
	return path, nil
}

// speedSlack is the share of --speed below which a file counts as too slow. Measurements of one
// file on a quiet machine differ by less.
const speedSlack = 0.9

// printSpeed prints how fast a file of a run generates tokens, as far as that is known.
func (pr *Printer) printSpeed(p resolve.RunPlan, f front.Front, file front.File, m front.Compressed) {
	timings, _ := results.ReadTimings(p.Folder) // without them there is the forecast
	timed, measured := timings[file.ID]
	job, text := p.Job, ""
	if measured {
		text = ui.Rate(int64(1e9/timed.Speed)) + " measured " + timed.Where()
	}
	if job.OnDevice() {
		if measured {
			text += ", "
		}
		text += ui.Rate(m.Decode) + " estimated"
		if f.Shares != nil {
			text += " when half of the context is full"
		}
		text += " (" + f.OtherSpeeds(m.Bytes) + ")"
	}
	if file.Split != "" {
		text += ", with " + file.Split
	}
	if text != "" {
		pr.Printf("speed   %s\n", text)
	}
	if file.SpeedCost >= 1.01 {
		pr.Printf("cost    without --speed, the best file that fits would have about %.0f %% lower KL divergence\n", 100*(1-1/file.SpeedCost))
	}
	if least := speedSlack * job.Speed; 1e9/float64(m.Decode) < least || measured && !timed.Busy && timed.Speed < least {
		pr.Printf("warning the file is slower than --speed %v; request a higher speed, "+
			"or benchmark the quantization types again with: %s\n", job.Speed, "paretopress bench --types --model "+jobs.ShellWord(job.Model))
	}
}

// Default ports of the server command, the same as in Temporal's development server.
const (
	DefaultPort   = 7233
	DefaultUIPort = 8233
)
