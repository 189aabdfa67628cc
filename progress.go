package paretopress

import (
	"sync"

	"github.com/paretopress/paretopress/internal/app/ui"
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
	// in the last report of a successful call. It assumes typical proportions between the steps, so
	// it suits a progress bar but does not predict the remaining time. Other functions leave it 0.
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

// The stages of a run, in order. Unlike a step, a stage occurs only once.
const (
	stageDownload = iota
	stagePrepare
	stageCalibrate
	stageCosts
	stageQuantize
	stageWrite // A quick job ends here.
	stageSearch
	stageRefine
	stageMeasure
	stageHeal
	stageCheck
)

// stageStarts says where each stage begins on an arbitrary scale, and where the last one ends.
var stageStarts = [...]float64{0, 10, 15, 65, 85, 110, 116, 146, 246, 280, 295, 315}

// overallProgress adds [Progress.Overall] to the reports of one call.
type overallProgress struct {
	mu     sync.Mutex
	report func(Progress) // may be nil
	quick  bool
	stage  int
	last   Progress
}

// stageOf returns the stage that a step belongs to at this point of the run, or -1 for none.
func (o *overallProgress) stageOf(step string) int {
	switch step {
	case StepDownload:
		return stageDownload
	case StepPrepare:
		return stagePrepare
	case StepBuildLevels:
		if o.stage < stageCosts {
			return stageCalibrate
		}
		return stageQuantize
	case StepMeasureCosts:
		return stageCosts
	case StepWriteFiles:
		return stageWrite
	case StepSearch:
		return stageSearch
	case StepRefine:
		return stageRefine
	case workflows.ActivityFinalists:
		return stageMeasure
	case StepEvaluate:
		if o.stage >= stageRefine {
			return stageMeasure
		}
	case StepTrain:
		return stageHeal
	case StepCheckFiles:
		return stageCheck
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
	if stage := o.stageOf(p.Step); stage >= o.stage {
		o.stage = stage
		from, to, end := stageStarts[stage], stageStarts[stage+1], stageStarts[stageCheck+1]
		if o.quick {
			end = stageStarts[stageWrite+1]
		}
		p.Overall = max(p.Overall, min(0.99, (from+(to-from)*partOfStage(p))/end))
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
