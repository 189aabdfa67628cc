package evalworker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// heartbeatEvery is the time between two heartbeats of an activity, which carry its progress.
const heartbeatEvery = 2 * time.Second

// Activities wraps the methods of a [Workbench] as Temporal activities: it adds heartbeats and
// marks errors that must not be retried.
type Activities struct {
	bench   *Workbench
	every   time.Duration                 // between heartbeats
	beat    func(context.Context, ...any) // records a heartbeat
	stop    func()
	stopped context.Context
	running sync.WaitGroup
	signals atomic.Bool // The activities run on a worker, whose client can signal workflows.
	service *service    // nil unless the worker stays and has a store
}

// errHeartbeatFailed replaces the error of an activity whose heartbeat failed. Temporal's client
// cancels the activity's context then, although nobody asked for that; on a busy machine a
// heartbeat can be a little late.
var errHeartbeatFailed = errors.New("evalworker: the server did not answer a heartbeat")

// errStopped replaces the error of activities that are interrupted because their worker stops.
// Another worker continues them.
var errStopped = errors.New("evalworker: the worker was stopped")

// NewActivities returns the activities of a workbench, which must outlive them.
func NewActivities(w *Workbench) *Activities {
	a := &Activities{bench: w, every: heartbeatEvery, beat: heartbeat}
	a.stopped, a.stop = context.WithCancel(context.Background())
	return a
}

// Stop interrupts the running activities and all that start later.
func (a *Activities) Stop() { a.stop() }

// Wait waits until no activity is running.
func (a *Activities) Wait() { a.running.Wait() }

// Register registers the activities under the names of package workflows.
func (a *Activities) Register(r worker.ActivityRegistry) {
	// The client of Temporal's test environments ends the process when it is used.
	if _, ok := r.(worker.Worker); ok {
		a.signals.Store(true)
	}
	for name, f := range map[string]any{
		workflows.ActivityPrepare: a.Prepare, workflows.ActivityBuildLevels: a.BuildLevels, workflows.ActivityAdvance: a.Advance, workflows.ActivityMeasureCosts: a.MeasureCosts, workflows.ActivityPick: a.Pick,
		workflows.ActivityEvaluate: a.Evaluate, workflows.ActivityFinalists: a.Finalists, workflows.ActivityReport: a.Report, workflows.ActivityWriteFiles: a.WriteFiles,
		workflows.ActivityCheckFiles: a.CheckFiles, workflows.ActivityPlanRefining: a.PlanRefining, workflows.ActivityRefine: a.Refine,
		workflows.ActivityPrepareFinetune: a.PrepareFinetune, workflows.ActivityTrain: a.Train, workflows.ActivityFinishFinetune: a.FinishFinetune,
		workflows.ActivityShareTraining: a.ShareTraining, workflows.ActivityCollectTraining: a.CollectTraining,
		workflows.ActivityHeal: a.Heal, workflows.ActivityScoreHealed: a.ScoreHealed, workflows.ActivityShareHealed: a.ShareHealed, workflows.ActivityMeasureHealed: a.MeasureHealed,
		workflows.ActivityIntake: a.Intake, workflows.ActivityPrepareSubnets: a.PrepareSubnets, workflows.ActivityMakeModel: a.MakeModel,
		workflows.ActivityRunPart: a.RunPart,
	} {
		r.RegisterActivityWithOptions(f, activity.RegisterOptions{Name: name})
	}
}

// sender returns the link by which an activity offers its run to other machines. A run without a
// store is offered to none, even by a worker that has one: the run's other workers may not.
func (a *Activities) sender(ctx context.Context) *remote.Link {
	if activity.IsActivity(ctx) && strings.HasPrefix(activity.GetInfo(ctx).TaskQueue, workflows.EvalQueue) {
		return &remote.Link{}
	}
	return a.bench.link
}

// Prepare is [Workbench.Prepare].
func (a *Activities) Prepare(ctx context.Context, in payload.PrepareInput) (payload.PrepareResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.PrepareInput, report Reporter) (payload.PrepareResult, error) {
		out, err := a.bench.Prepare(ctx, in, report)
		if err == nil {
			out.Shared, err = a.sender(ctx).Send(ctx, in.Folder, "")
		}
		return out, err
	})
}

// BuildLevels is [Workbench.BuildLevels].
func (a *Activities) BuildLevels(ctx context.Context, in payload.BuildLevelsInput) (payload.BuildLevelsResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.BuildLevelsInput, report Reporter) (out payload.BuildLevelsResult, err error) {
		if in.Reports && a.signals.Load() && activity.IsActivity(ctx) {
			var stop func()
			report, stop = reportingRange(ctx, in, report)
			defer stop()
		}
		if in.Folder, err = a.bench.link.Visit(ctx, in.Folder, in.Shared); err != nil {
			return out, err
		}
		out, err = a.bench.BuildLevels(ctx, in, report)
		out.Worker = workerName()
		return out, errors.Join(err, a.bench.link.FlushBanks())
	})
}

// MeasureCosts is [Workbench.MeasureCosts].
func (a *Activities) MeasureCosts(ctx context.Context, in payload.MeasureCostsInput) (payload.MeasureCostsResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.MeasureCostsInput, report Reporter) (out payload.MeasureCostsResult, err error) {
		if in.Folder, err = a.bench.link.Visit(ctx, in.Folder, in.Shared); err != nil {
			return out, err
		}
		out, err = a.bench.MeasureCosts(ctx, in, report)
		return out, errors.Join(err, a.bench.link.FlushBanks())
	})
}

// Pick is [Workbench.Pick].
func (a *Activities) Pick(ctx context.Context, in payload.PickInput) (payload.PickResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.PickInput, report Reporter) (payload.PickResult, error) {
		out, err := a.bench.Pick(ctx, in, report)
		if err == nil {
			out.Shared, err = a.sender(ctx).Send(ctx, in.Folder, out.Ask)
		}
		return out, err
	})
}

// Advance is [Workbench.Advance].
func (a *Activities) Advance(ctx context.Context, in payload.AdvanceInput) (payload.AdvanceResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.AdvanceInput, report Reporter) (out payload.AdvanceResult, err error) {
		if err := a.bench.link.Collect(in.Folder, rundir.StepFile(in.Step)); err != nil {
			return out, err
		}
		if out, err = a.bench.Advance(ctx, in, report); err == nil && !out.Done {
			out.Shared, err = a.sender(ctx).Send(ctx, in.Folder, out.Ask)
		}
		return out, err
	})
}

// Evaluate is [Workbench.Evaluate].
func (a *Activities) Evaluate(ctx context.Context, in payload.EvaluateInput) (payload.EvaluateResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.EvaluateInput, report Reporter) (out payload.EvaluateResult, err error) {
		if in.Folder, err = a.bench.link.Visit(ctx, in.Folder, in.Shared); err != nil {
			return out, err
		}
		if in.Ask != jobdir.Final { // whose answers come after its windows
			report = endingSoon(ctx, report)
		}
		return a.bench.Evaluate(ctx, in, report)
	})
}

// endingSoon returns a reporter that also tells the worker when an activity is about to end, which
// it judges by the time that the progress so far has taken.
func endingSoon(ctx context.Context, report Reporter) Reporter {
	began := time.Now()
	return func(p payload.Progress) {
		report(p)
		if left := time.Since(began).Seconds() * float64(p.Total-p.Done) / float64(p.Done); p.Done > 0 && left < workflows.Lead.Seconds() {
			workflows.EndsSoon(ctx)
		}
	}
}

// PlanRefining is [Workbench.PlanRefining].
func (a *Activities) PlanRefining(ctx context.Context, in payload.PlanRefiningInput) (payload.PlanRefiningResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.PlanRefiningInput, report Reporter) (out payload.PlanRefiningResult, err error) {
		if err := a.collect(in.Folder); err != nil {
			return out, err
		}
		if out, err = a.bench.PlanRefining(ctx, in, report); err == nil && out.Next != nil {
			out.Shared, err = a.sender(ctx).SendRefining(ctx, in.Folder, out.Next.Number)
		}
		return out, err
	})
}

// Refine is [Workbench.Refine].
func (a *Activities) Refine(ctx context.Context, in payload.RefineInput) (payload.RefineResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.RefineInput, report Reporter) (out payload.RefineResult, err error) {
		if in.Folder, err = a.bench.link.Visit(ctx, in.Folder, in.Shared); err != nil {
			return out, err
		}
		out, err = a.bench.Refine(ctx, in, report)
		return out, errors.Join(err, a.bench.link.FlushBanks())
	})
}

// collect copies the scores that a report needs from other machines.
func (a *Activities) collect(folder string) error {
	last, err := rundir.LastStep(folder)
	if err != nil {
		return err
	}
	return a.bench.link.Collect(folder, rundir.StepFile(last), jobdir.Final)
}

// Finalists is [Workbench.Finalists].
func (a *Activities) Finalists(ctx context.Context, in payload.FinalistsInput) (payload.FinalistsResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.FinalistsInput, report Reporter) (out payload.FinalistsResult, err error) {
		if err := a.bench.link.Collect(in.Folder, rundir.StepFile(in.Step)); err != nil {
			return out, err
		}
		if out, err = a.bench.Finalists(ctx, in, report); err == nil {
			out.Shared, err = a.sender(ctx).Send(ctx, in.Folder, out.Ask)
		}
		return out, err
	})
}

// Report is [Workbench.Report].
func (a *Activities) Report(ctx context.Context, in payload.ReportInput) (payload.ReportResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.ReportInput, report Reporter) (payload.ReportResult, error) {
		if err := a.collect(in.Folder); err != nil {
			return payload.ReportResult{}, err
		}
		return a.bench.Report(ctx, in, report)
	})
}

// WriteFiles is [Workbench.WriteFiles].
func (a *Activities) WriteFiles(ctx context.Context, in payload.WriteFilesInput) (payload.WriteFilesResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.WriteFiles)
}

// CheckFiles is [Workbench.CheckFiles].
func (a *Activities) CheckFiles(ctx context.Context, in payload.CheckFilesInput) (payload.Checked, error) {
	return withHeartbeat(ctx, a, in, a.bench.CheckFiles)
}

// PrepareFinetune is [Workbench.PrepareFinetune].
func (a *Activities) PrepareFinetune(ctx context.Context, in payload.PrepareFinetuneInput) (payload.PrepareFinetuneResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.PrepareFinetune)
}

// Train is [Workbench.Train].
func (a *Activities) Train(ctx context.Context, in payload.TrainInput) (payload.TrainResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.Train)
}

// FinishFinetune is [Workbench.FinishFinetune].
func (a *Activities) FinishFinetune(ctx context.Context, in payload.FinishFinetuneInput) (payload.FinishFinetuneResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.FinishFinetune)
}

// ShareTraining is [Workbench.ShareTraining].
func (a *Activities) ShareTraining(ctx context.Context, in payload.ShareTrainingInput) (payload.ShareTrainingResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.ShareTraining)
}

// CollectTraining is [Workbench.CollectTraining].
func (a *Activities) CollectTraining(ctx context.Context, in payload.CollectTrainingInput) (payload.FinishFinetuneResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.CollectTraining)
}

// Heal is [Workbench.Heal].
func (a *Activities) Heal(ctx context.Context, in payload.HealInput) (payload.HealResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.Heal)
}

// ScoreHealed is [Workbench.ScoreHealed].
func (a *Activities) ScoreHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.ScoreHealedResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.ScoreHealed)
}

// ShareHealed is [Workbench.ShareHealed].
func (a *Activities) ShareHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.ShareTrainingResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.ShareHealed)
}

// MeasureHealed is [Workbench.MeasureHealed].
func (a *Activities) MeasureHealed(ctx context.Context, in payload.ScoreHealedInput) (payload.HealedScore, error) {
	return withHeartbeat(ctx, a, in, a.bench.MeasureHealed)
}

// PrepareSubnets is [Workbench.PrepareSubnets].
func (a *Activities) PrepareSubnets(ctx context.Context, in payload.PrepareSubnetsInput) (payload.PrepareSubnetsResult, error) {
	return withHeartbeat(ctx, a, in, func(ctx context.Context, in payload.PrepareSubnetsInput, _ Reporter) (payload.PrepareSubnetsResult, error) {
		return a.bench.prepareSubnets(ctx, in, a.sender(ctx))
	})
}

// RunPart is [Workbench.RunPart].
func (a *Activities) RunPart(ctx context.Context, in payload.SubnetsPart) (struct{}, error) {
	return withHeartbeat(ctx, a, in, a.bench.RunPart)
}

// MakeModel is [Workbench.MakeModel].
func (a *Activities) MakeModel(ctx context.Context, in payload.MakeModelInput) (payload.MakeModelResult, error) {
	return withHeartbeat(ctx, a, in, a.bench.MakeModel)
}

// withHeartbeat runs an activity and records heartbeats with its latest progress, however long the
// activity goes without a report.
func withHeartbeat[I, O any](ctx context.Context, a *Activities, in I, do func(context.Context, I, Reporter) (O, error)) (O, error) {
	a.running.Add(1)
	defer a.running.Done()
	a.bench.link.RefreshBanks()
	work, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.stopped, cancel)()
	if a.stopped.Err() != nil { // immediately, since a quick activity could end before AfterFunc's goroutine runs
		cancel()
	}
	var meter paceMeter
	var heartbeats sync.WaitGroup
	heartbeats.Go(func() {
		tick := time.NewTicker(a.every)
		defer tick.Stop()
		for {
			select {
			case <-work.Done():
				return
			case <-tick.C:
				p, unitSeconds := meter.read(time.Now())
				a.beat(work, p, unitSeconds)
			}
		}
	})
	out, err := inFolder(work, a, in, do, func(p payload.Progress) { meter.record(p, time.Now()) })
	switch {
	case err == nil || work.Err() == nil:
	case ctx.Err() == nil:
		err = workflows.Stopped(errStopped)
	case heartbeatFailed(context.Cause(ctx)):
		err = workflows.Stopped(fmt.Errorf("%w: %w", errHeartbeatFailed, context.Cause(ctx)))
	}
	err = a.service.judge(work, err)
	cancel()
	heartbeats.Wait()
	return out, err
}

// heartbeatFailed reports whether an activity's context was cancelled because a heartbeat failed,
// given the cause of the cancellation.
func heartbeatFailed(cause error) bool {
	return !errors.Is(cause, context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) && !temporal.IsCanceledError(cause)
}
