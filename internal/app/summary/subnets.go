package summary

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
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
	if p.Task != nil {
		return pr.dryRunTask(p)
	}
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
	if err := pr.printJob(catalog.Subnets, p.Location, p.Job); err != nil {
		return err
	}
	all := time.Duration(0)
	for _, c := range costs {
		pr.Printf("# %-11s %s", c.Step, c.Does)
		if c.SearchTokens > 0 {
			pr.Printf(", %s tokens to evaluate candidates", ui.Count(c.SearchTokens))
		}
		if c.TrainedTokens > 0 {
			pr.Printf(", %s training tokens", ui.Count(c.TrainedTokens))
		}
		pr.Printf("\n")
		all += c.Takes
	}
	_, err = fmt.Fprintf(pr.Stdout, "# takes       up to %s on this machine\n", ui.About(all))
	return err
}

// subnetsReport is the result of nas with --json.
type subnetsReport struct {
	Run         string  `json:"run"`
	Folder      string  `json:"folder"`
	Front       string  `json:"front"`       // of the last search
	Subnetworks string  `json:"subnetworks"` // front of the subnetworks, before quantization
	Tokens      int64   `json:"tokens"`      // that all searches evaluated candidates on
	Seconds     float64 `json:"seconds,omitempty"`
	UI          string  `json:"ui,omitempty"`
	// Task has the scores on the job's task of the models "original", "subnet" and "rounded".
	Task map[string]*front.TaskScore `json:"task,omitempty"`
}

// addTask adds a model's score on the task, if it has one.
func (r *subnetsReport) addTask(label string, m *front.Measured) {
	if t := accuracyOf(m); t != nil {
		r.Task[label] = t
	}
}

// chosenIn returns what a search's choice is called, and its name in the front.
func chosenIn(step jobs.SubnetsStep, size string) (label, point string) {
	if step.Name == jobdir.StepQuantized {
		return "rounded", "best"
	}
	return "subnet", search.TargetSize + "=" + size
}

// accuracyOf returns the score on the job's task, nil if there is none.
func accuracyOf(m *front.Measured) *front.TaskScore {
	if m == nil {
		return nil
	}
	return m.Task
}

// printChosen prints the model that a step has chosen, beside the original as the first search
// has measured it: the best subnetwork of at most a size, or its best quantization. KL is from the
// original in both steps.
func (pr *Printer) printChosen(label string, m front.Model, first front.Front) {
	text := fmt.Sprintf("%s, %.0f %% of the original's %s in 16 bits", ui.Megabytes(m.Bytes), 100*float64(m.Bytes)/float64(first.DenseBytes), ui.Megabytes(first.DenseBytes))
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
	if own, original := accuracyOf(m.HeldOut), accuracyOf(first.Dense); own != nil && original != nil {
		of := original.Accuracy.Text(3)
		if original.Questions != own.Questions { // a search by accuracy is judged on the half that it has not seen
			of += fmt.Sprintf(" on all %d", original.Questions)
		}
		pr.Printf("task    accuracy %s on %d questions; the original scores %s, random guessing %.3f\n", own.Accuracy.Text(3), own.Questions, of, own.Chance)
	}
}

// PrintSubnets prints the results of a search for subnetworks and suggests commands. b may be nil.
func (pr *Printer) PrintSubnets(p resolve.SubnetsPlan, b *launch.Backend, took time.Duration) error {
	if p.Job.HasExamples() {
		return pr.PrintTask(p.Location, b, took)
	}
	r := subnetsReport{Run: p.ID, Folder: p.Folder, Seconds: took.Seconds(), UI: pr.lastingURL(b, p.ID), Task: map[string]*front.TaskScore{}}
	var first front.Front // whose dense model is the original
	last, best := "", ""  // folder of the last search, and what to export from it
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
			first = front
			r.addTask("original", front.Dense)
			continue
		}
		label, point := chosenIn(step, p.Job.Size)
		if m, err := front.Lookup(point); err == nil { // an unfinished step may have none
			if r.addTask(label, m.HeldOut); !pr.JSON {
				pr.printChosen(label, m, first)
			}
		}
		if !pr.JSON {
			pr.Printf("report  %s  # all sizes; or in the terminal: paretopress front %s\n", results.ReportPath(step.Path), jobs.ShellWord(step.Path))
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
		pr.Printf("  %s%s\n", catalog.Subnets.ResumeCommand(p.Folder), pr.Catalog.DataFlag())
	}
	if last != "" {
		pr.Printf("  paretopress export %s %s --out %s\n", jobs.ShellWord(last), best, jobs.ShellWord(filepath.Join(p.Folder, "small.gguf")))
	}
	return nil
}
