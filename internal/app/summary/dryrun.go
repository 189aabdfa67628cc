package summary

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// dryRunReport is the result of run --dry-run with --json.
type dryRunReport struct {
	Run      string   `json:"run"`
	Folder   string   `json:"folder"`
	Job      jobs.Run `json:"job"`
	Cost     runCost  `json:"cost"`
	Download int64    `json:"download_bytes,omitempty"` // of a model that is not here yet
	Memory   int64    `json:"memory_bytes,omitempty"`
	Peak     int64    `json:"peak_memory_bytes,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	Unfit    string   `json:"unfit,omitempty"` // why the run would stop before any work or download
	BesideJob
}

// printJob prints a job as its file has it, below a comment that says where it would be, and above
// remarks on it.
func (pr *Printer) printJob(k catalog.Kind, at catalog.Location, job any, remarks ...string) error {
	data, err := yaml.Marshal(job)
	if err != nil {
		return err
	}
	pr.Printf("# %s %s in %s\n%s", k.Name, at.ID, at.Folder, data)
	for _, remark := range remarks {
		pr.Printf("# %s\n", remark)
	}
	return nil
}

// printAhead prints what a run will take on a model that is not downloaded yet.
func (pr *Printer) printAhead(r dryRunReport, o forecast.Outlook) {
	pr.Printf("# ahead   %s to download; then expect %s\n", ui.Megabytes(r.Download), resolve.OutlookText(o))
	pr.printRAM(r)
	if note := resolve.TextNote(o.Text); note != "" {
		pr.Printf("# note    %s\n", note)
	}
	if r.Unfit != "" {
		pr.Printf("# unfit   %s\n", r.Unfit)
	}
	pr.Printf("# note    these estimates are based on the model's tensor shapes; " +
		"the run measures its actual speed after the download\n")
}

// printRAM prints the memory of the process, if it can be estimated.
func (pr *Printer) printRAM(r dryRunReport) {
	if r.Memory > 0 {
		pr.Printf("# RAM     up to about %s until the initial file, plus the memory-mapped model; --max-memory can reduce this to about %s\n",
			ui.Megabytes(r.Peak), ui.Megabytes(r.Memory))
	}
}

// newDryRunReport returns the report on a run, and prints the warnings about its inputs.
func (pr *Printer) newDryRunReport(p resolve.RunPlan, e resolve.Estimate) (r dryRunReport, err error) {
	r = dryRunReport{Run: p.ID, Folder: p.Folder, Job: p.Job.Unpruned(), Notes: e.Sizes.Remarks}
	r.Cost = runCost{BankBytes: e.Disk, SearchTokens: p.Job.Budget, Seconds: timesOf(e, time.Duration.Seconds)}
	r.Cost.Forecast = timesOf(e, time.Duration.Nanoseconds)
	total := e.WithFiles()
	r.Cost.Forecast["disk"], r.Cost.Forecast["disk_most"] = total.Disk, total.DiskMost
	r.Memory, r.Peak = e.Shapes.Memory, pr.Resolver.Cache.Peak(e.Shapes)
	if e.Unfit != nil {
		r.Unfit = e.Unfit.Error()
	}
	if u := pr.Resolver.Ahead; u != nil {
		r.Download = e.Download
		r.Cost.Units, r.Cost.SearchMACs = len(u.Config.Matrices()), searchMACs(p.Job, u.Config)
		return r, nil
	}
	if p.Searched.Plan != nil {
		r.Notes = append(r.Notes, fmt.Sprintf("method  %v", p.Searched.Plan))
	}
	if !e.Measured {
		r.Notes = append(r.Notes, "note    these estimates are based on the model's tensor shapes, and assume that "+
			"nothing is cached from earlier runs; the run measures its actual speed when it starts")
	}
	if note := resolve.TimeNote(p.Job.Time, e.Forecast); note != "" {
		r.Notes = append(r.Notes, "note    "+note)
	}
	pr.Resolver.SayTemplate(p.Job, e.Model)
	pr.Resolver.SayTask(p.Job.Task)
	pr.Resolver.SayImportance(p.Job, e.Model)
	r.Cost.Units, r.Cost.SearchMACs = len(p.Searched.Units), searchMACs(p.Job, e.Model.Config())
	levels, err := bankLevels(p.Job, p.Searched.Space)
	r.Cost.Levels = &levels
	return r, err
}

// DryRun prints the job and its cost.
func (pr *Printer) DryRun(ctx context.Context, p resolve.RunPlan, beside BesideJob) error {
	e, err := pr.Resolver.Estimate(ctx, &p)
	if err != nil {
		return err
	}
	r, err := pr.newDryRunReport(p, e)
	if err != nil {
		return err
	}
	r.BesideJob = beside
	if pr.JSON {
		return pr.PrintJSON(r)
	}
	if err := pr.printJob(catalog.Run, p.Location, submission{p.Job.Unpruned(), beside}, r.Notes...); err != nil {
		return err
	}
	ck, cost := e.Model, r.Cost
	if ck == nil {
		pr.printAhead(r, e.Shapes)
		return nil
	}
	if r.Unfit != "" {
		pr.Printf("# stops   %s\n", r.Unfit)
	}
	pr.Printf("# levels  %d ways to store the model's %d units (the parts that are compressed separately)\n", *cost.Levels, cost.Units)
	pr.Printf("# disk    %s\n", resolve.DiskText(e.WithFiles()))
	pr.printRAM(r)
	pr.sayRooms(p.Job, ck)
	if p.Job.Budget < jobs.NoBudget { // otherwise --time ends it
		pr.Printf("# search  %s tokens to evaluate candidates, about %.3g multiply-adds\n", ui.Count(cost.SearchTokens), cost.SearchMACs)
	}
	pr.Printf("# expect  %s (estimated for this machine)\n", resolve.ForecastText(e.Forecast, p))
	if note := resolve.TextNote(e.Text); note != "" {
		pr.Printf("# note    %s\n", note)
	}
	if note := resolve.CheckNote(p, ck); note != "" {
		pr.Printf("# note    %s\n", note)
	}
	if p.Job.Heal != "" {
		point, others := p.Job.HealTokens()
		pr.Printf("# heal    %s training tokens for each healed model", ui.Count(point))
		if others > 0 {
			pr.Printf(", and up to %s more to select it from %d configurations", ui.Count(others), jobs.HealMixes)
		}
		pr.Printf("\n")
	}
	return nil
}

// BesideJob is what a submission says beside its job. A dry run prints it, so that its output is
// one.
type BesideJob struct {
	Quick  bool    `json:"quick,omitempty" yaml:"quick,omitempty"`
	Team   string  `json:"team,omitempty" yaml:"team,omitempty"`
	Weight float32 `json:"weight,omitempty" yaml:"weight,omitempty"`
}

// submission is a job with what is said beside it, as YAML.
type submission struct {
	jobs.Run  `yaml:",inline"`
	BesideJob `yaml:",inline"`
}

// sayRooms prints what caches leave to the weights of a job with a budget of memory.
func (pr *Printer) sayRooms(job jobs.Run, ck *model.Checkpoint) {
	memory, err := search.ParseSize(job.Memory)
	if job.Memory == "" || err != nil || job.Deployable != jobs.DeployableGGUF {
		return
	}
	var rooms []string
	c := jobs.Cache{Context: job.ContextTokens(ck.Config().MaxPositions), Batch: 128} // the smallest that a run chooses
	for _, t := range []string{"f16", "q8_0", "q4_0"} {
		c.Keys, c.Values = t, t
		if m, err := price.MemoryAt(ck, &c); err == nil && m.Total()-m.Weights < memory {
			rooms = append(rooms, fmt.Sprintf("%s with the KV cache in %s", ui.Megabytes(memory-m.Total()+m.Weights), t))
		}
	}
	if len(rooms) > 0 {
		pr.Printf("# memory  at %d tokens of context, the weights can take up to %s\n", c.Context, strings.Join(rooms, ", "))
	}
}

// DryRunTraining prints the job of a training and the weights that it will train.
func (pr *Printer) DryRunTraining(ctx context.Context, p resolve.TrainingPlan) error {
	plan, err := training.NewPlan(ctx, p.Job, pr.Resolver.Hub())
	if err != nil {
		return err
	}
	if pr.JSON {
		return pr.PrintJSON(struct {
			Training string        `json:"training"`
			Folder   string        `json:"folder"`
			Job      jobs.Training `json:"job"`
			Plan     training.Plan `json:"plan"`
		}{p.ID, p.Folder, p.Job, plan})
	}
	if err := pr.printJob(catalog.Training, p.Location, p.Job); err != nil {
		return err
	}
	pr.Printf("# trains  %s parameters in %d matrices, %s, learning rate %.3g\n", ui.Count(plan.Trainable), plan.Targets, plan.Method, plan.LearningRate)
	pr.Printf("# learns  %d steps, %s training tokens, from %d examples", plan.Steps, ui.Count(plan.Tokens), plan.Examples)
	if plan.Cut > 0 || plan.Left > 0 {
		pr.Printf(", %d of them truncated, %d others skipped", plan.Cut, plan.Left)
	}
	pr.Printf("; %d held out\n", plan.HeldOut)
	if plan.Note != "" {
		pr.Printf("# note    %s\n", plan.Note)
	}
	if plan.NoPEFT != "" {
		pr.Printf("# note    no PEFT adapter will be written, because %s\n", plan.NoPEFT)
	}
	where := "merged into"
	if plan.Beside > 0 {
		where = ui.Megabytes(plan.Beside) + " of it stored separately from"
	}
	pr.Printf("# delta   %s, %s the %s model\n", ui.Megabytes(plan.DeltaBytes), where, ui.Megabytes(plan.Bytes))
	if plan.Regrow > 0 {
		pr.Printf("# size    %s pruned weights may be restored without exceeding %s\n", ui.Count(plan.Regrow), p.Job.Size)
	}
	return nil
}

// runCost is the estimated cost of a run.
type runCost struct {
	Units        int     `json:"units"`
	Levels       *int    `json:"levels,omitzero"` // of all units, as far as a bank must hold them
	BankBytes    int64   `json:"bank_bytes"`      // that are stored for the first answer, by the forecast
	SearchTokens int64   `json:"search_tokens"`   // on which candidates are evaluated
	SearchMACs   float64 `json:"search_macs"`     // multiply-adds for these tokens, with the dense head for the KL

	Forecast map[string]int64   `json:"forecast"` // durations in nanoseconds, and disk space in bytes
	Seconds  map[string]float64 `json:"seconds"`  // the same durations
}

// timesOf returns the known durations of a run's steps in some unit. The first file is there after
// "text" and "levels". A step that the run does not need takes 0.
func timesOf[T any](e resolve.Estimate, in func(time.Duration) T) map[string]T {
	times := map[string]T{"text": in(e.Text), "levels": in(e.Levels)}
	if e.Model != nil { // The later steps cannot be estimated before the download.
		times["search"], times["refine"], times["held_out"] = in(e.Search), in(e.Refine), in(e.HeldOut)
	}
	return times
}

// bankLevels returns how many levels of a space a bank must hold.
func bankLevels(job jobs.Run, searched *search.Space) (n int, err error) {
	parsed, err := space.Levels(searched)
	if err != nil {
		return 0, err
	}
	for i, u := range searched.Units {
		for _, l := range parsed[i] {
			if space.FromBank(job, l) {
				n += len(u.Parts())
			}
		}
	}
	return n, nil
}

// searchMACs returns the multiply-adds for the tokens of a search.
func searchMACs(job jobs.Run, c model.Config) float64 {
	var weights int64
	for _, m := range c.Modules() {
		weights += int64(m.Rows) * int64(m.Cols)
	}
	head := int64(c.Vocab) * int64(c.Hidden)
	return float64(job.Budget) * float64(weights+2*head)
}
