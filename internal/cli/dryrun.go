package cli

import (
	"context"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/space"
)

// measuredParameters is the size of the largest model that a dry run reads and times. Beyond it
// that takes more than some seconds, and the shapes say as much.
const measuredParameters = 500e6

// dryRun prints the job and its cost.
func (s *session) dryRun(ctx context.Context, p plan, force bool, beside besideJob) error {
	var ck *model.Checkpoint
	var err error
	if s.ahead == nil {
		ck, err = s.openAny(ctx, p.job.Model)
	}
	if s.ahead != nil { // also of a run that has begun, whose model has left the cache
		return s.dryRunAhead(p, force, beside)
	}
	if err != nil {
		return err
	}
	if err := s.checkLlama(ck); err != nil {
		return err
	}
	var on sizeCheck
	if !p.exists {
		on = checkSizes(p.job, ck, p.space)
	} else if p.space, _, err = space.Of(ck, p.job); err != nil {
		return err
	}
	cost, err := estimate(p.job, ck, p.space)
	if err != nil {
		return err
	}
	var shapes forecast.Outlook
	if c := ck.Config(); c.Parameters() > measuredParameters && evaluator.InEngine(c) && p.job.Evaluator != jobs.EvaluatorLlama {
		shapes = s.outlook(p.job, c)
	}
	if shapes.Levels > 0 {
		cost.Forecast = shapes.Forecast(p.job, p.space)
		on.note("note    estimated from the shapes of the model, with %s of memory, as if no other size had been made; the run itself begins by measuring", megabytes(shapes.Memory))
	} else if cost.Forecast, err = s.forecast(ctx, p.job); err != nil {
		return err
	}
	cost.BankBytes, cost.Seconds = cost.Forecast.Disk, secondsOf(cost.Forecast)
	unfit := ""
	if err := checkDisks(p.job.Bank, cost.BankBytes, p.folder, on.files); err != nil {
		unfit = err.Error()
	}
	if on.pointless != nil && !force {
		unfit = on.pointless.Error()
	}
	if note := timeNote(p.job.Time, cost.Forecast); note != "" {
		on.note("note    %s", note)
	}
	s.sayTemplate(p.job, ck)
	s.sayImportance(p.job, ck)
	if s.json {
		return s.printJSON(struct {
			Run    string   `json:"run"`
			Folder string   `json:"folder"`
			Job    jobs.Run `json:"job"`
			Cost   runCost  `json:"cost"`
			Notes  []string `json:"notes,omitempty"`
			Unfit  string   `json:"unfit,omitempty"` // why the run would stop before any work
			besideJob
		}{p.id, p.folder, p.job, cost, on.remarks, unfit, beside})
	}
	b, err := yaml.Marshal(p.job)
	if err != nil {
		return err
	}
	s.printf("# run %s in %s\n%s", p.id, p.folder, string(b)+beside.lines())
	s.printRemarks(on)
	if unfit != "" {
		s.printf("# stops   %s\n", unfit)
	}
	s.printf("# levels  %d of %d units\n", cost.Levels, cost.Units)
	s.printf("# disk    %s\n", diskText(cost.Forecast))
	s.sayRooms(p.job, ck)
	if p.job.Budget < jobs.NoBudget { // otherwise --time ends it
		s.printf("# search  %s tokens of candidates, about %.3g multiply-adds\n", count(cost.SearchTokens), cost.SearchMACs)
	}
	s.printf("# expect  %s, on this machine\n", forecastText(cost.Forecast, p.quick || !evaluator.InEngine(ck.Config()))) // which has no steps
	if note := textNote(cost.Forecast.Text); note != "" {
		s.printf("# note    %s\n", note)
	}
	if p.job.Heal != "" {
		point, others := p.job.HealTokens()
		fmt.Fprintf(s.Stdout, "# heal    %s tokens forward and backward for each point", count(point))
		if others > 0 {
			fmt.Fprintf(s.Stdout, ", and up to %s to choose it among %d mixes", count(others), jobs.HealMixes)
		}
		fmt.Fprintln(s.Stdout)
	}
	return nil
}

// besideJob is what a submission says beside its job. A dry run prints it, so that its output is
// one.
type besideJob struct {
	Quick  bool    `json:"quick,omitempty" yaml:"quick,omitempty"`
	Team   string  `json:"team,omitempty" yaml:"team,omitempty"`
	Weight float32 `json:"weight,omitempty" yaml:"weight,omitempty"`
}

// lines returns it as lines of a job's file.
func (b besideJob) lines() string {
	data, err := yaml.Marshal(b)
	if err != nil || b == (besideJob{}) {
		return ""
	}
	return string(data)
}

// printRemarks prints remarks as comments of a job.
func (s *session) printRemarks(on sizeCheck) {
	for _, remark := range on.remarks {
		s.printf("# %s\n", remark)
	}
}

// sayRooms prints what caches leave to the weights of a job with a budget of memory.
func (s *session) sayRooms(job jobs.Run, ck *model.Checkpoint) {
	memory, err := search.ParseSize(job.Memory)
	if job.Memory == "" || err != nil || job.Deployable == jobs.DeployableVLLM {
		return
	}
	var rooms []string
	c := jobs.Cache{Context: job.ContextTokens(ck.Config().MaxPositions), Batch: 128} // the smallest that a run chooses
	for _, t := range []string{"f16", "q8_0", "q4_0"} {
		c.Keys, c.Values = t, t
		if m, err := price.MemoryAt(ck, &c); err == nil && m.Total()-m.Weights < memory {
			rooms = append(rooms, fmt.Sprintf("%s beside a cache in %s", megabytes(memory-m.Total()+m.Weights), t))
		}
	}
	if len(rooms) > 0 {
		s.printf("# memory  at %d tokens of context, weights have up to %s\n", c.Context, strings.Join(rooms, ", "))
	}
}

// dryRunTraining prints the job of a training and the weights that it will train.
func (s *session) dryRunTraining(ctx context.Context, p trainingPlan) error {
	plan, err := training.NewPlan(ctx, p.job, s.hub())
	if err != nil {
		return err
	}
	if s.json {
		return s.printJSON(struct {
			Training string        `json:"training"`
			Folder   string        `json:"folder"`
			Job      jobs.Training `json:"job"`
			Plan     training.Plan `json:"plan"`
		}{p.id, p.folder, p.job, plan})
	}
	b, err := yaml.Marshal(p.job)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "# training %s in %s\n%s", p.id, p.folder, b)
	fmt.Fprintf(s.Stdout, "# trains  %s weights of %d matrices, %s, learning rate %.3g\n", count(plan.Trainable), plan.Targets, plan.Method, plan.LearningRate)
	fmt.Fprintf(s.Stdout, "# learns  %d steps, %s tokens forward and backward, from %d examples", plan.Steps, count(plan.Tokens), plan.Examples)
	if plan.Cut > 0 || plan.Left > 0 {
		fmt.Fprintf(s.Stdout, ", %d of them cut, %d others left out", plan.Cut, plan.Left)
	}
	fmt.Fprintf(s.Stdout, "; %d held out\n", plan.HeldOut)
	if plan.Note != "" {
		s.printf("# note    %s\n", plan.Note)
	}
	where := "merged into"
	if plan.Beside > 0 {
		where = megabytes(plan.Beside) + " of it beside"
	}
	fmt.Fprintf(s.Stdout, "# delta   %s, %s the model of %s\n", megabytes(plan.DeltaBytes), where, megabytes(plan.Bytes))
	if plan.Regrow > 0 {
		fmt.Fprintf(s.Stdout, "# size    %s weights that were pruned may come back, within %s\n", count(plan.Regrow), p.job.Size)
	}
	return nil
}

// runCost is the estimated cost of a run.
type runCost struct {
	Units        int     `json:"units"`
	Levels       int     `json:"levels"`        // of all units, as far as a bank must hold them
	BankBytes    int64   `json:"bank_bytes"`    // that are stored for the first answer, by the forecast
	SearchTokens int64   `json:"search_tokens"` // on which candidates are evaluated
	SearchMACs   float64 `json:"search_macs"`   // multiply-adds for these tokens, with the dense head for the KL

	Forecast forecast.Forecast `json:"forecast"` // durations in nanoseconds, on this machine
	Seconds  forecastSeconds   `json:"seconds"`  // the same durations
}

// estimate returns the cost of a job on a model.
func estimate(job jobs.Run, ck *model.Checkpoint, searched *search.Space) (runCost, error) {
	cost := runCost{SearchTokens: job.Budget}
	cost.Units = len(searched.Units)
	parsed, err := space.Levels(searched)
	if err != nil {
		return cost, err
	}
	for i, u := range searched.Units {
		for _, l := range parsed[i] {
			if space.FromBank(job, l) {
				cost.Levels += len(u.Parts())
			}
		}
	}
	cost.SearchMACs = searchMACs(job, ck.Config())
	return cost, nil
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
