// Package flowtest has fake activities that only pretend to compress a model, for tests of the
// workflows and of the server that runs them.
//
//	acts := &flowtest.Activities{Steps: 5}
//	acts.Register(worker)
//
// They keep in memory what the real activities keep in the run directory and follow the same rules:
// the optimizer receives a step only when all its candidates are scored, and no candidate is scored
// twice. Their results depend on nothing but the step.
package flowtest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Sizes of the fake work.
const (
	StepTokens = 100 // tokens that each step spends
	Candidates = 4   // of each step
	BatchSize  = 2   // candidates of a batch
	Finalists  = 3   // candidates of the final scoring, one a batch
)

// Activities is one fake run folder. The zero value is ready to use.
type Activities struct {
	Ranges [][2]int // ranges of blocks that Prepare returns to be built
	Relay  int      // workers that build them as a pipeline
	Costs  [][2]int // ranges of text that Prepare returns for the costs of levels
	Picks  bool     // whether Prepare returns that costs pick the first answer
	Build  [][2]int // ranges of blocks with levels that the candidates of every ask lack
	Step   int      // last step of the log that Prepare finds; the zero value stands for -1
	Files  int      // that the run ends with
	Groups bool     // whether Finalists returns a group for each candidate, if the workflow knows groups
	Share  int      // candidates that a worker takes of a batch at a time; 0: all
	Mixes  []string // ids of the mixes that healing chooses among; empty: it heals two points
	// Hook, if not nil, is called before each activity does anything; its error is returned.
	Hook func(ctx context.Context, name string, in any) error

	mu     sync.Mutex
	trains map[string]int  // steps of a training folder's last checkpoint
	scored map[string]bool // "ask/candidate"
	failed map[string]bool
	judged int // refinings
	turns  int // of Refine
	calls  []string
}

// Register registers the activities under the names that the workflows call.
func (a *Activities) Register(r worker.ActivityRegistry) {
	for name, f := range map[string]any{
		workflows.ActivityPrepare:      a.Prepare,
		workflows.ActivityBuildLevels:  a.BuildLevels,
		workflows.ActivityMeasureCosts: a.MeasureCosts,
		workflows.ActivityPick:         a.Pick,
		workflows.ActivityAdvance:      a.Advance,
		workflows.ActivityEvaluate:     a.Evaluate,
		workflows.ActivityPlanRefining: a.PlanRefining,
		workflows.ActivityRefine:       a.Refine,
		workflows.ActivityFinalists:    a.Finalists,
		workflows.ActivityReport:       a.Report,
		workflows.ActivityWriteFiles:   a.WriteFiles,
		workflows.ActivityCheckFiles:   a.CheckFiles,

		workflows.ActivityPrepareFinetune: a.PrepareFinetune,
		workflows.ActivityTrain:           a.Train,
		workflows.ActivityFinishFinetune:  a.FinishFinetune,
		workflows.ActivityHeal:            a.Heal,
		workflows.ActivityShareTraining:   a.ShareTraining,
		workflows.ActivityCollectTraining: a.CollectTraining,
		workflows.ActivityScoreHealed:     a.ScoreHealed,
		workflows.ActivityShareHealed:     a.ShareHealed,
		workflows.ActivityMeasureHealed:   a.MeasureHealed,
		workflows.ActivityPrepareSubnets:  a.PrepareSubnets,
		workflows.ActivityRunPart:         a.runPart,
		workflows.ActivityMakeModel:       a.MakeModel,
	} {
		r.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name})
	}
}

// Calls returns the activities that succeeded, with their inputs, sorted.
func (a *Activities) Calls() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(slices.Values(a.calls))
}

// Failed returns the candidates that were recorded as failed, sorted.
func (a *Activities) Failed() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.failed))
}

// enter runs the hook and, if it returns no error, records the call.
func (a *Activities) enter(ctx context.Context, name string, in any) error {
	if a.Hook != nil {
		if err := a.Hook(ctx, name, in); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls = append(a.calls, fmt.Sprintf("%s %+v", name, in))
	return nil
}

// Prepare pretends to look at the folder.
func (a *Activities) Prepare(ctx context.Context, in payload.PrepareInput) (payload.PrepareResult, error) {
	err := a.enter(ctx, workflows.ActivityPrepare, in)
	a.Fill()
	return payload.PrepareResult{
		ModelDigest: "m0", BankID: "b0", BankDir: in.Folder + "/bank", Blocks: 8, Ranges: a.Ranges, Costs: a.Costs, Picks: a.Picks, Step: cmp.Or(a.Step, -1),
		Model: "pretended", SpaceText: "4 units x 2 levels", DenseBytes: 8e6, Files: a.Files,
		RelayWorkers: a.Relay,
	}, err
}

// Fill records the scores of a folder whose log ends with step Step: all steps but the last are
// scored.
func (a *Activities) Fill() {
	for s := range a.Step {
		for c := range Candidates {
			a.score(logName(s), c, false)
		}
	}
}

// BuildLevels pretends to build one level of one unit a block.
func (a *Activities) BuildLevels(ctx context.Context, in payload.BuildLevelsInput) (payload.BuildLevelsResult, error) {
	err := a.enter(ctx, workflows.ActivityBuildLevels, in)
	n := in.To - in.From
	return payload.BuildLevelsResult{Units: n, Levels: n, Bytes: int64(n) * 1000}, err
}

// MeasureCosts pretends to measure one level for each batch.
func (a *Activities) MeasureCosts(ctx context.Context, in payload.MeasureCostsInput) (payload.MeasureCostsResult, error) {
	return payload.MeasureCostsResult{Levels: in.To - in.From}, a.enter(ctx, workflows.ActivityMeasureCosts, in)
}

// Pick pretends to pick a candidate.
func (a *Activities) Pick(ctx context.Context, in payload.PickInput) (payload.PickResult, error) {
	return payload.PickResult{Ask: "first.json", Answers: front(0, false), Build: a.Build}, a.enter(ctx, workflows.ActivityPick, in)
}

// Advance asks for the next step if the last one is scored and the budget not spent.
func (a *Activities) Advance(ctx context.Context, in payload.AdvanceInput) (payload.AdvanceResult, error) {
	if err := a.enter(ctx, workflows.ActivityAdvance, in); err != nil {
		return payload.AdvanceResult{}, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for c := range Candidates {
		if in.Step >= 0 && !a.scored[key(logName(in.Step), c)] {
			return payload.AdvanceResult{}, workflows.Permanent(workflows.ErrCorrupt, fmt.Errorf("step %d, candidate %d has no score", in.Step, c))
		}
	}
	out := payload.AdvanceResult{
		Step: in.Step, Tokens: int64(in.Step+1) * StepTokens, Generation: (in.Step + 1) / 2, Stage: fmt.Sprintf("stage %d", (in.Step+1)%2),
		Front: front(in.Step, false),
	}
	if len(out.Front) > 0 {
		out.Best = out.Front[0].KL
	}
	out.Asked = int64(in.Step+1) * Candidates
	if out.Done = out.Tokens >= in.Budget; out.Done {
		return out, nil
	}
	out.Step++
	out.Asked += Candidates
	out.Ask, out.Candidates, out.Build = logName(out.Step), Candidates, a.Build
	for c := 0; c < Candidates; c += BatchSize {
		out.Batches = append(out.Batches, [2]int{c, c + BatchSize})
	}
	return out, nil
}

// Evaluate scores candidates one by one and stops between two when it is cancelled.
func (a *Activities) Evaluate(ctx context.Context, in payload.EvaluateInput) (payload.EvaluateResult, error) {
	var out payload.EvaluateResult
	if err := a.enter(ctx, workflows.ActivityEvaluate, in); err != nil {
		return out, err
	}
	for c := in.From; c < in.To; c++ {
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		if a.Share > 0 && out.Scored == a.Share {
			out.Next = c
			return out, nil
		}
		switch {
		case !a.score(in.Ask, c, in.MarkFailed):
			out.Reused++
		case in.MarkFailed:
			out.Failed++
		default:
			out.Scored++
			out.Tokens += StepTokens / Candidates
		}
		if activity.IsActivity(ctx) {
			activity.RecordHeartbeat(ctx, payload.Progress{Done: int64(c - in.From + 1), Total: int64(in.To - in.From), Unit: "candidates"})
		}
	}
	return out, nil
}

// score records a score and reports whether it is new.
func (a *Activities) score(ask string, c int, failed bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.scored == nil {
		a.scored, a.failed = map[string]bool{}, map[string]bool{}
	}
	k := key(ask, c)
	if a.scored[k] {
		return false
	}
	a.scored[k] = true
	if failed {
		a.failed[k] = true
	}
	return true
}

// Finalists asks for the final scoring.
func (a *Activities) Finalists(ctx context.Context, in payload.FinalistsInput) (payload.FinalistsResult, error) {
	err := a.enter(ctx, workflows.ActivityFinalists, in)
	out := payload.FinalistsResult{Ask: "final.json", Candidates: Finalists, Build: a.Build}
	for c := range Finalists {
		one := [2]int{c, c + 1}
		if c > 0 && a.Groups && in.Groups {
			out.Later = append(out.Later, payload.FinalistsGroup{Candidates: one, Batches: [][2]int{one}, Build: a.Build})
		} else {
			out.Batches = append(out.Batches, one)
		}
	}
	return out, err
}

// Report returns the front.
func (a *Activities) Report(ctx context.Context, in payload.ReportInput) (payload.ReportResult, error) {
	err := a.enter(ctx, workflows.ActivityReport, in)
	rows := front(in.Step, !in.Partial)
	return payload.ReportResult{Front: rows, Points: len(rows), FrontPath: in.Folder + "/front.json", Partial: in.Partial}, err
}

// WriteFiles pretends to write the files.
func (a *Activities) WriteFiles(ctx context.Context, in payload.WriteFilesInput) (out payload.WriteFilesResult, err error) {
	for i := range a.Files {
		out.Files = append(out.Files, payload.File{Path: fmt.Sprintf("%s/%d.gguf", in.Folder, i), ID: "c000000", Bytes: 1e6})
	}
	return out, a.enter(ctx, workflows.ActivityWriteFiles, in)
}

// CheckFiles pretends that a file passes, if its answers are asked for.
func (a *Activities) CheckFiles(ctx context.Context, in payload.CheckFilesInput) (out payload.Checked, err error) {
	if in.Answers {
		out.Files = []payload.CheckedFile{{Name: "0.gguf", Passed: true, Verdict: "answers"}}
	}
	return out, a.enter(ctx, workflows.ActivityCheckFiles, in)
}

// front returns a fake front after a step, with a point for each of the last five steps.
func front(step int, held bool) []payload.FrontRow {
	var rows []payload.FrontRow
	for s := max(0, step-4); s <= step; s++ {
		r := payload.FrontRow{ID: fmt.Sprintf("c%06d", s), Bytes: 1e6 + int64(s)*1e4, Bits: 3, Scores: objective.Scores[float64]{KL: 1 / float64(s+1), NLL: 3 + 1/float64(s+1)}}
		if held {
			r.HeldOut = &payload.HeldOut{Scores: objective.Scores[float64]{NLL: r.NLL + 0.1}, StdErrors: objective.StdErrors{NLLErr: 0.01}}
			r.Uniform = &payload.HeldOut{Scores: objective.Scores[float64]{NLL: r.NLL + 0.3}, StdErrors: objective.StdErrors{NLLErr: 0.01}}
			r.Gain, r.GainErr = 0.2, 0.02
		}
		rows = append(rows, r)
	}
	return rows
}

func logName(step int) string      { return fmt.Sprintf("log/%06d.json", step) }
func key(ask string, c int) string { return fmt.Sprintf("%s/%d", ask, c) }
