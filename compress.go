package paretopress

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Compress runs a job and returns the compressed models. The work is done in this process or, with
// [Options.Client], as a Temporal workflow.
//
// Work is saved as it is done. If ctx is canceled or the process is killed, repeating the call
// resumes the job. Repeating a finished job verifies its files and returns them. Repeating a Quick
// job without Quick improves its files. If another call or command is working on the same run, a
// call without a client waits for it.
//
// If an error occurs after the work has begun, the result still has the run's ID and Folder, and
// the files that were written so far. A canceled call without a client first takes up to 20 seconds
// to write the best models so far. See [ErrUsage] and [ErrModelNotFound] for the kinds of errors.
func Compress(ctx context.Context, job Job, o Options) (_ Result, err error) {
	defer classify(&err, job.fieldNames())
	progress := newOverallProgress(o.Progress, job.Quick)
	o.Progress = progress.update
	rs, err := o.resolver(job.fieldNames())
	if err != nil {
		return Result{}, err
	}
	defer rs.CloseModels()
	p, sizes, err := plan(ctx, rs, job, o.Out, false)
	if err != nil {
		return Result{}, err
	}
	releaseOut, err := p.ClaimOut()
	if err != nil {
		return Result{}, err
	}
	defer releaseOut()
	if !p.Exists { // Check a new run before it gets a directory.
		if _, err := rs.Begin(ctx, &p); err != nil {
			return Result{}, err
		}
	}
	release, err := rs.Catalog.Enter(ctx, catalog.Run, p.Location, o.Client == nil, p.Write)
	if err != nil {
		return Result{}, err
	}
	defer release()
	p.Exists = true
	if err := p.Update(); err != nil {
		return Result{}, err
	}
	done, err := rs.Begin(ctx, &p) // only now, since whoever had the run may have finished it
	if err != nil {
		return Result{}, err
	}
	if !done && progress.report != nil {
		progress.count(ctx, rs, p)
	}
	err = carryOut(ctx, rs, p, done, o.Client)
	result, unread := resultOf(p, sizes)
	remarks := p.Notes() // The other notes say that llama.cpp could not run a file, or ran it badly.
	for _, note := range result.Notes {
		if slices.Contains(remarks, note) {
			rs.Say("note    %s", note)
		} else {
			rs.Say("warning %s", note)
		}
	}
	if err := cmp.Or(err, unread); err != nil {
		return result, err
	}
	progress.finish()
	return result, nil
}

// plan completes a job. sizes maps each size, as the run names it, to the ways in which the job has
// asked for it: two presets can have the same size.
func plan(ctx context.Context, rs *resolve.Resolver, job Job, out string, dry bool) (p resolve.RunPlan, sizes map[string][]string, err error) {
	r, err := job.request(out)
	if err != nil {
		return p, nil, err
	}
	r.Dry = dry
	if job.Model == "" && job.Settings["model"] == "" {
		rs.Say("warning Job.Model is empty, so the built-in toy model is used")
	}
	asked := strings.Split(r.Size, ",")
	if err := rs.CompleteSize(ctx, &r); err != nil {
		return p, nil, err
	}
	rs.Catalog.OnlyData = r.Out == ""
	rs.Catalog.StartAgain = true
	if p, err = rs.PlanRun(ctx, r); err != nil {
		return p, nil, err
	}
	sizes = map[string][]string{}
	for i, size := range strings.Split(strings.ReplaceAll(p.Size, " ", ""), ",") {
		sizes[size] = append(sizes[size], strings.TrimSpace(asked[i]))
	}
	return p, sizes, nil
}

// carryOut does what is left of a run, on the server of c unless that is nil.
func carryOut(ctx context.Context, rs *resolve.Resolver, p resolve.RunPlan, done bool, c client.Client) (err error) {
	rs.CloseModels() // the work loads its own
	rs.Commands = p.Job.OwnCommand()
	work := rs.Options()
	work.Slots = p.Job.Workers
	w := evalworker.NewWorkbench(work)
	defer func() { _ = w.Close() }() // all results are stored already
	var end payload.RunResult
	switch {
	case done: // but a user may have moved a file
		_, err = w.WriteFiles(ctx, payload.WriteFilesInput{Folder: p.Folder}, func(now payload.Progress) { rs.Watch(workflows.ActivityWriteFiles, now) })
	case c != nil:
		// Its workflow goes on without this call, so the folder must not say that it stands still.
		if err = catalog.MarkStopped(p.Folder, ""); err == nil {
			end, err = onServer(ctx, rs, p, c, work)
		}
	default:
		err = inProcess(ctx, p.Folder, func() (err error) {
			if err := p.NoteLimits(); err != nil {
				return err
			}
			end, err = w.Run(ctx, p.Input(), rs.Watch)
			return err
		})
	}
	for _, note := range end.Checked.Notes {
		rs.Say("%s", note)
	}
	return err
}

// inProcess does the work of a job without a server. The job's directory tells the command jobs how
// it has ended.
func inProcess(ctx context.Context, folder string, work func() error) error {
	err := catalog.MarkStopped(folder, catalog.StateKilled) // in case this process dies
	if err == nil {
		err = work()
	}
	switch {
	case err == nil:
		return catalog.MarkStopped(folder, "")
	case ctx.Err() != nil:
		return errors.Join(ctx.Err(), catalog.MarkStopped(folder, catalog.StateInterrupted))
	}
	return errors.Join(err, catalog.MarkFailed(folder, err))
}
