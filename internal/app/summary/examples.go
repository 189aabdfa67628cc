package summary

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskjob"
)

// taskOutlook returns the lines that describe the plan of a job with examples.
func taskOutlook(job *taskjob.Job) []string {
	p := &job.Plan
	work := fmt.Sprintf("work    %.4g TFLOP of training, the default; --time or --work changes it", p.Work()/taskjob.TFLOP)
	if p.Goal.Work > 0 {
		work = fmt.Sprintf("work    %.8g TFLOP of training", p.Goal.Work/taskjob.TFLOP)
	}
	if job.Settings.Time > 0 {
		work += fmt.Sprintf("; to repeat this plan on any machine, replace --time with --work %.8g", p.Goal.Work/taskjob.TFLOP)
	}
	if p.Saturated() {
		work = fmt.Sprintf("work    only %.4g TFLOP of training, because that repeats the examples hundreds of times", p.Work()/taskjob.TFLOP)
	}
	lines := []string{
		fmt.Sprintf("split   %d training, %d validation and %d test examples, of %.0f tokens on average",
			p.Training, p.Validation, p.Test, p.Base.Tokens),
		work,
		fmt.Sprintf("takes   about %s, %s of memory and up to %s of disk space",
			ui.About(job.Takes()), ui.Megabytes(p.Memory()), ui.Megabytes(p.Disk())),
	}
	if p.Provisional {
		lines = append(lines, "note    the length of the teacher's answers is a guess, so the stages and the time may change")
	}
	return lines
}

// AnnounceTask says what a job with examples is about to do.
func (pr *Printer) AnnounceTask(job *taskjob.Job) {
	for _, line := range taskOutlook(job) {
		pr.Say("%s", line)
	}
}

// taskForecast is the result of nas --examples --dry-run --json.
type taskForecast struct {
	Run    string         `json:"run"`
	Folder string         `json:"folder"`
	Job    jobs.Subnets   `json:"job"`
	Steps  []subnetsCost  `json:"steps"`
	Split  map[string]int `json:"split"`
	Work   float64        `json:"work"`   // TFLOP
	Takes  time.Duration  `json:"takes"`  // nanoseconds
	Memory int64          `json:"memory"` // bytes
	Disk   int64          `json:"disk"`   // bytes
}

func (pr *Printer) dryRunTask(p resolve.SubnetsPlan) error {
	plan := &p.Task.Plan
	f := taskForecast{
		Run: p.ID, Folder: p.Folder, Job: p.Job,
		Split: map[string]int{"training": plan.Training, "validation": plan.Validation, "test": plan.Test},
		Work:  cmp.Or(plan.Goal.Work, plan.Work()) / taskjob.TFLOP,
		Takes: p.Task.Takes(), Memory: plan.Memory(), Disk: plan.Disk(),
	}
	if plan.Saturated() {
		f.Work = plan.Work() / taskjob.TFLOP
	}
	var lines []string
	for _, step := range p.Task.Steps() {
		f.Steps = append(f.Steps, subnetsCost{Step: step.Name, Does: step.Does, Takes: step.Takes})
		lines = append(lines, fmt.Sprintf("%-17s %5s  %s", step.Name, ui.About(step.Takes), step.Does))
	}
	if pr.JSON {
		return pr.PrintJSON(f)
	}
	return pr.printJob(catalog.Subnets, p.Location, p.Job, append(lines, taskOutlook(p.Task)...)...)
}

// taskReport is the result of nas --examples --json.
type taskReport struct {
	Run     string  `json:"run"`
	Folder  string  `json:"folder"`
	File    string  `json:"file,omitempty"` // the path of the selected file
	Seconds float64 `json:"seconds,omitempty"`
	UI      string  `json:"ui,omitempty"`
	taskfront.Result
}

// PrintTask prints the results so far of a job with examples. b may be nil, and took may be 0.
func (pr *Printer) PrintTask(at catalog.Location, b *launch.Backend, took time.Duration) error {
	result, err := taskfront.Read(at.Folder)
	if errors.Is(err, fs.ErrNotExist) {
		result = taskfront.Result{Partial: true, Files: []taskfront.File{}}
	} else if err != nil {
		return err
	}
	r := taskReport{Run: at.ID, Folder: at.Folder, Seconds: took.Seconds(), UI: pr.lastingURL(b, at.ID), Result: result}
	if result.Selected != "" {
		r.File = filepath.Join(at.Folder, jobdir.Selected)
	}
	if pr.JSON {
		return pr.PrintJSON(r)
	}
	pr.printTaskFiles(r)
	pr.Printf("search  %s", at.ID)
	if took > 0 {
		pr.Printf(", %s", ui.ShortDuration(took))
	}
	pr.Printf("\n")
	pr.printURL(b, r.UI)
	if result.Partial {
		pr.Printf("more    %s%s\n", catalog.Subnets.ResumeCommand(at.Folder), pr.Catalog.DataFlag())
	}
	return nil
}

func (pr *Printer) printTaskFiles(r taskReport) {
	if len(r.Files) == 0 {
		pr.Printf("No file has been scored yet.\n")
	} else {
		heads, rows := r.Table()
		ui.Table(pr.Stdout, heads, rows)
		pr.Printf("\n%s\n\n", strings.Join(r.Summary(r.Folder), "\n"))
	}
	if r.File != "" {
		pr.Printf("file    %s is a copy of %s\n", r.File, r.Selected)
	}
	if labelled := filepath.Join(r.Folder, jobdir.TeacherAnswers); catalog.Exists(labelled) {
		pr.Printf("answers %s has the model-labelled examples, which --examples can read\n", labelled)
	}
}

// SayBestTaskFile names the best file that an unfinished job with examples has left, if any.
func (pr *Printer) SayBestTaskFile(folder string) {
	result, err := taskfront.Read(folder)
	if err != nil || len(result.Files) == 0 {
		return
	}
	best, fits := result.Best()
	label := "the best file so far"
	if !fits {
		best, label = result.Files[0], "no file fits --size yet; the smallest so far"
	}
	pr.Say("%s is %s (%s), which scores %.1f %% on the test examples",
		label, filepath.Join(folder, best.Name), ui.Megabytes(best.Bytes), 100*best.Test.Value)
}
