package paretopress

import (
	"context"
	"slices"
	"sync"

	"gonum.org/v1/gonum/floats"

	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/space"
	"github.com/paretopress/paretopress/workflows"
)

// Progress reports what a call is working on and how far it has come.
type Progress struct {
	// Step is usually one of the Step constants. A step can occur several times, and can end before
	// Done reaches Total. Minor steps have other names, and later versions may add more.
	Step string
	// Done and Total count the work of this step. Total is 0 if it is not known.
	Done, Total int64
	// Unit is what Done and Total count, such as "bytes" or "blocks".
	Unit string
	// Note describes the current work for people. It may be empty.
	Note string
	// Overall is the completed fraction of a call of [Compress]. It never decreases, and it is 1 only
	// in the last report of a successful call. It weights the steps as [Forecast] does, but some
	// end early or have no forecast, so it suits a progress bar only. Other functions leave it 0.
	Overall float64
}

// The values of [Progress.Step].
const (
	StepDownload     = "download"                     // downloading the model
	StepPrepare      = workflows.ActivityPrepare      // reading the model and the data
	StepBuildLevels  = workflows.ActivityBuildLevels  // calibrating, and compressing matrices
	StepMeasureCosts = workflows.ActivityMeasureCosts // estimating the KL cost of each choice
	StepPick         = workflows.ActivityPick         // choosing the initial configuration
	StepWriteFiles   = workflows.ActivityWriteFiles   // writing the output files
	StepSearch       = "search"                       // the whole search, in tokens or seconds
	StepEvaluate     = workflows.ActivityEvaluate     // scoring candidates or results
	StepRefine       = workflows.ActivityRefine       // refining the selected model
	StepTrain        = workflows.ActivityTrain        // fine-tuning the compressed model
	StepReport       = workflows.ActivityReport       // writing the report
	StepCheckFiles   = workflows.ActivityCheckFiles   // timing the files and checking their answers
	StepScore        = "eval"                         // the work of the function Evaluate
	StepPaused       = "paused"                       // somebody has paused the workflow
	StepDisconnected = "disconnected"                 // seconds without the Temporal server
)

// stages has the step of each stage of a run, in order. Unlike a step, a stage occurs only once.
var stages = []string{
	StepDownload, StepPrepare, StepBuildLevels, StepMeasureCosts, StepBuildLevels, StepWriteFiles,
	StepSearch, StepRefine, StepEvaluate, StepTrain, StepCheckFiles,
}

// overallProgress adds [Progress.Overall] to the reports of one call.
type overallProgress struct {
	mu     sync.Mutex
	report func(Progress) // may be nil
	work   []float64      // of each stage that the job has
	stage  int
	began  float64 // the overall progress when the stage began
	last   Progress
}

// newOverallProgress returns a progress whose stages are equal until they are counted.
func newOverallProgress(report func(Progress), quick bool) *overallProgress {
	n := len(stages)
	if quick {
		n = slices.Index(stages, StepSearch)
	}
	return &overallProgress{report: report, work: slices.Repeat([]float64{1}, n)}
}

// count finds the work of the stages of a run.
func (o *overallProgress) count(ctx context.Context, rs *resolve.Resolver, p resolve.RunPlan) {
	job, searched := p.Job, p.Searched.Space
	ck, err := rs.OpenAny(ctx, job.Model)
	if err == nil && searched == nil { // The run is being resumed.
		searched, _, err = space.Of(ck, job)
	}
	if err != nil { // The run reports this itself.
		return
	}
	planned, refinement := forecast.WorkOf(job, ck.Config()), 0.0
	calibration, costs, quantization, writing := planned.Stages(ck.Config()).Initial(max(1, len(job.Files())))
	if job.Refines() {
		refinement = workload.Refinement(ck.Config(), job, int(job.RefineTokens()))
	}
	measuring := float64(results.TokenBudget(job, searched, int(planned.Tokens)/job.SeqLen, 0))
	u := workload.UncountedShare * (calibration + costs + quantization + writing)
	copy(o.work, []float64{u, u, calibration, costs, quantization, writing, u, refinement, measuring, u, u})
}

// stageOf returns the stage that a step belongs to at this point of the run, or -1 for none.
func (o *overallProgress) stageOf(step string) int {
	if step == workflows.ActivityFinalists {
		step = StepEvaluate
	} else if step == StepEvaluate && o.stage < slices.Index(stages, StepRefine) { // The search evaluates too.
		return -1
	}
	if ahead := slices.Index(stages[o.stage:len(o.work)], step); ahead >= 0 {
		return o.stage + ahead
	}
	return -1
}

// partOfStage returns the completed fraction of a stage.
func partOfStage(p Progress) float64 {
	if p.Total <= 0 {
		return 0
	}
	part := min(1, float64(p.Done)/float64(p.Total))
	if p.Step == StepRefine {
		part, _ = ui.PartOfRefining(p.Note, part)
	}
	return part
}

func (o *overallProgress) update(p Progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	p.Overall = o.last.Overall
	if stage := o.stageOf(p.Step); stage > o.stage {
		o.stage, o.began = stage, p.Overall
	}
	if p.Step == stages[o.stage] { // A stage takes its share of what the earlier ones have left.
		share := (1 - o.began) * o.work[o.stage] / floats.Sum(o.work[o.stage:])
		p.Overall = max(p.Overall, min(0.99, o.began+share*partOfStage(p)))
	}
	o.send(p)
}

// finish reports that the call has succeeded.
func (o *overallProgress) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.send(Progress{Step: StepWriteFiles, Overall: 1})
}

func (o *overallProgress) send(p Progress) {
	o.last = p
	if o.report != nil {
		o.report(p)
	}
}
