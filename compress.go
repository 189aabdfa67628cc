package paretopress

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Compress carries a job out, in this process or, with [Options.Client], as a workflow.
//
// All work is stored as it is done. The same call, or the command with --resume, goes on after ctx
// was cancelled or the process was killed; a job that is done returns at once. A job that was Quick
// goes on to a better file when it is given again without that. Without a client, a call waits for
// another call, or a command, that works on the same run. A call is refused while another job
// writes to its [Options.Out]. Files are checked against their checksums before they are returned.
//
// With an error, the result still has the run's ID and Folder once its work has begun, and the
// best files so far if there are any. Errors in the job match [ErrUsage]; see also [SettingOf].
func Compress(ctx context.Context, job Job, o Options) (_ Result, err error) {
	defer classify(&err)
	rs, err := o.resolver()
	if err != nil {
		return Result{}, err
	}
	defer rs.CloseModels()
	p, sizes, err := plan(ctx, rs, job, o.Out)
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
	err = carryOut(ctx, rs, p, done, o.Client)
	result, unread := resultOf(p, sizes)
	for _, note := range result.Notes {
		rs.Say("note    %s", note)
	}
	return result, cmp.Or(err, unread)
}

// plan completes a job. sizes maps each size, as the run names it, to the ways in which the job has
// asked for it: two presets can have the same size.
func plan(ctx context.Context, rs *resolve.Resolver, job Job, out string) (p resolve.RunPlan, sizes map[string][]string, err error) {
	r, err := job.request(out)
	if err != nil {
		return p, nil, err
	}
	asked := strings.Split(r.Size, ",")
	if err := rs.CompleteSize(ctx, &r); err != nil {
		return p, nil, err
	}
	sizes = map[string][]string{}
	for i, size := range strings.Split(strings.ReplaceAll(r.Size, " ", ""), ",") {
		sizes[size] = append(sizes[size], strings.TrimSpace(asked[i]))
	}
	rs.Catalog.OnlyData = r.Out == ""
	p, err = rs.PlanRun(ctx, r)
	return p, sizes, err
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
		end, err = inProcess(ctx, rs, p, w)
	}
	for _, note := range end.Checked.Notes {
		rs.Say("%s", note)
	}
	return err
}

// inProcess carries a run out without a server. Its folder tells the command jobs how it has
// ended.
func inProcess(ctx context.Context, rs *resolve.Resolver, p resolve.RunPlan, w *evalworker.Workbench) (end payload.RunResult, err error) {
	if err = errors.Join(p.NoteLimits(), catalog.MarkStopped(p.Folder, catalog.StateKilled)); err == nil { // if this process dies
		end, err = w.Run(ctx, p.Input(), rs.Watch)
	}
	switch {
	case err == nil:
		return end, catalog.MarkStopped(p.Folder, "")
	case ctx.Err() != nil:
		return end, errors.Join(ctx.Err(), catalog.MarkStopped(p.Folder, catalog.StateInterrupted))
	}
	return end, errors.Join(err, catalog.MarkFailed(p.Folder, err))
}
