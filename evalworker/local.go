package evalworker

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"reflect"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskjob"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// RunLocal does a run in this process, without Temporal, up to its report; [Workbench.WriteFiles]
// then writes the job's files. It resumes the run if the folder has one. budget is in tokens; 0
// means the job's budget. report may be nil.
//
// A job.yaml that is written by hand has the defaults of the first version, such as rounding by
// gptq. New programs should call Compress in the root of this module.
func RunLocal(ctx context.Context, folder string, budget int64, o Options, report func(activity string, p payload.Progress)) (payload.ReportResult, error) {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return payload.ReportResult{}, err
	}
	if job.BringsCommand() {
		o.Commands = job.OwnCommand()
	}
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }() // all results are stored already
	l := &local{bench: w, folder: folder, report: report}
	in := RunInput(folder, "", job)
	in.Budget, in.Time = cmp.Or(budget, in.Budget), 0
	res, err := l.run(ctx, in, l.doWithoutFiles)
	return res.Report, err
}

// lastWriteLimit is how long a canceled run may take to bring its files up to date.
const lastWriteLimit = 20 * time.Second

// Run runs the workflow [workflows.Compress] in this process, without a Temporal server and without
// retries. It resumes the run if the directory has one. report is told the progress of each
// activity, from any goroutine; it may be nil. Warnings are added to the result's Checked.Notes.
//
// If ctx is canceled, Run takes up to 20 seconds more to write the best models that it has found.
func (w *Workbench) Run(ctx context.Context, in payload.RunInput, report func(activity string, p payload.Progress)) (payload.RunResult, error) {
	l := &local{bench: w, folder: in.Folder, report: report}
	res, err := l.run(ctx, in, l.doClassified)
	if ctx.Err() != nil && res.Report.Partial {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWriteLimit)
		defer cancel()
		if _, err := l.do(last, workflows.ActivityWriteFiles, payload.WriteFilesInput{Folder: l.folder}); err != nil {
			l.warn("the files may be older than the best models so far, because writing those failed", err)
		}
	}
	res.Checked.Notes = append(l.warnings, res.Checked.Notes...)
	return res, err
}

// RunSubnets runs the workflow [workflows.Subnets] in this process, as [Workbench.Run] does for a
// run. folder is the absolute path of the job's directory.
func (w *Workbench) RunSubnets(ctx context.Context, folder string, report func(activity string, p payload.Progress)) error {
	id, err := jobs.ReadID(folder)
	if err != nil {
		return err
	}
	l := &local{bench: w, folder: folder, report: report}
	in := payload.SubnetsInput{Folder: folder, ID: id, Examples: taskjob.IsAt(folder)}
	_, err = runFlow(ctx, l, workflows.Subnets, in, l.doClassified)
	return err
}

// local does the activities of a run without Temporal.
type local struct {
	bench    *Workbench
	folder   string
	report   func(activity string, p payload.Progress)
	warnings []string
}

// run runs the workflow, whose activities go to do. Its error has none of Temporal's types.
func (l *local) run(ctx context.Context, in payload.RunInput, do func(context.Context, string, any) (any, error)) (res payload.RunResult, err error) {
	if l.folder, err = filepath.Abs(l.folder); err != nil {
		return res, err
	}
	in.Folder = l.folder
	in.Job, in.Attributes, in.Tuning = "", false, payload.Tuning{} // These need a server.
	return runFlow(ctx, l, workflows.Compress, in, do)
}

// runFlow runs any workflow as [local.run] does.
func runFlow[I, O any](ctx context.Context, l *local, f func(workflow.Context, I) (O, error), in I,
	do func(context.Context, string, any) (any, error)) (O, error) {
	host := flow.Host{Slots: l.bench.host.Options.Slots, Do: do, Warn: l.warn, Searched: l.reporter(payload.PhaseSearch)}
	res, err := flow.Run(ctx, host, f, in)
	if workflows.Judged(err) {
		err = cmp.Or(errors.Unwrap(err), err)
	}
	return res, cmp.Or(ctx.Err(), err)
}

// do runs an activity. Each one has the name of the workbench's method that implements it.
func (l *local) do(ctx context.Context, activity string, in any) (any, error) {
	args := []reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(in), reflect.ValueOf(l.reporter(activity))}
	out := reflect.ValueOf(l.bench).MethodByName(activity).Call(args)
	err, _ := out[1].Interface().(error)
	return out[0].Interface(), err
}

// doClassified is like do, but marks the errors as a worker would.
func (l *local) doClassified(ctx context.Context, activity string, in any) (any, error) {
	out, err := l.do(ctx, activity, in)
	return out, classify(err)
}

// doWithoutFiles is like do for a run that writes neither models nor interim reports, and does not
// say why its search ended. Its directory then does not depend on interruptions.
func (l *local) doWithoutFiles(ctx context.Context, activity string, in any) (any, error) {
	if report, ok := in.(payload.ReportInput); ok {
		if report.Partial {
			return payload.ReportResult{}, nil
		}
		report.Ended = ""
		in = report
	}
	out, err := l.do(ctx, activity, in)
	if prepared, ok := out.(payload.PrepareResult); ok {
		prepared.Files = 0
		out = prepared
	}
	return out, err
}

func (l *local) warn(message string, err error) {
	l.warnings = append(l.warnings, "warning "+message+": "+fault.OneLine(workflows.Cause(err)))
}

// reporter returns the Reporter for an activity.
func (l *local) reporter(name string) Reporter {
	return func(p payload.Progress) {
		if l.report != nil {
			l.report(name, p)
		}
	}
}

// measure evaluates the trials [from,to) of an ask that belongs to no step of the run.
func (l *local) measure(ctx context.Context, r *rundir.Run, ask string, trials []search.Trial, from, to int) error {
	g, err := l.bench.group(r, trials, from, to, 0)
	if err != nil {
		return err
	}
	slots := l.bench.host.Options.Slots
	err = evaluator.Parallel(ctx, slots, len(g.Build), func(i int) error {
		in := payload.BuildLevelsInput{Folder: l.folder, Ask: ask, Candidates: g.Candidates, From: g.Build[i][0], To: g.Build[i][1]}
		_, err := l.do(ctx, workflows.ActivityBuildLevels, in)
		return err
	})
	if err != nil {
		return err
	}
	return evaluator.Parallel(ctx, slots, len(g.Batches), func(i int) error {
		in := payload.EvaluateInput{Folder: l.folder, Ask: ask, From: g.Batches[i][0], To: g.Batches[i][1]}
		_, err := l.do(ctx, workflows.ActivityEvaluate, in)
		return err
	})
}
