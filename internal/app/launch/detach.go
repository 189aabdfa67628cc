package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/codec"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A run with a store is handed to the workers by making its folder a hosted one: the workflow names
// its journal, and any worker that stays does the steps that need the folder.

// stayingServer connects to a server that goes on when this command ends.
func (ln *Launcher) stayingServer(ctx context.Context) (*Backend, error) {
	b, err := ln.Connect(ctx)
	if err == nil && b.stays() {
		return b, nil
	}
	if err == nil {
		b.Close()
	} else if !errors.Is(err, ErrNoServer) {
		return nil, err
	}
	return nil, fault.Usage("--detach needs a server that keeps running: start one with paretopress server%s, "+
		"or name one with --address", ln.Catalog.DataFlag())
}

// detachEarly hands a new job with a store over, and reports whether the job is one. A model of the
// hub is not downloaded here.
func (ln *Launcher) detachEarly(ctx context.Context, r resolve.RunRequest) (bool, error) {
	if err := ln.Team.check(); err != nil || ln.Remote == nil || r.Out != "" && ln.Catalog.HasBegun(r.Out) {
		return false, err
	}
	if r.Out != "" {
		return false, fault.BadSetting("out", "with --detach and --store, the run directory is kept in the "+
			"store; fetch the file with paretopress export")
	}
	b, err := ln.stayingServer(ctx)
	if err != nil {
		return false, err
	}
	defer b.Close()
	job, err := ln.jobForWorkers(ctx, r)
	if err != nil {
		return false, err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	key, err := job.Key()
	contents, e := w.Link().Contents(ctx, job)
	if err = cmp.Or(err, e); err != nil {
		return false, err
	}
	id, _, err := ln.Catalog.Known(resolve.RunName(job), append(key, contents...)) // a changed file makes another job
	if err != nil {
		return false, err
	}
	if folder, running, err := b.Running(ctx, id); err != nil || running && !payload.Hosted(folder) {
		return false, cmp.Or(err, fault.Usage("%s is running in %s; to submit it to the workers, "+
			"run this on that machine: paretopress run --resume --detach --out %[2]s", id, jobs.ShellWord(folder)))
	}
	journal, err := w.Link().Submit(ctx, id, "", job, ln.Tuning())
	if err != nil {
		return false, err
	}
	in := ln.hostedInput(ctx, b, journal, r.PlanOf(id, job))
	if err := ln.startHosted(ctx, b, in); err != nil {
		return false, err
	}
	return true, ln.printDetached(ctx, b, id, in.Folder, job.Files())
}

// startHosted starts a hosted run, unless it is at work or done.
func (ln *Launcher) startHosted(ctx context.Context, b *Backend, in payload.RunInput) error {
	last, err := workflows.Describe(ctx, b.Client, in.ID)
	if err != nil && !errors.As(err, new(*serviceerror.NotFound)) {
		return err
	}
	h, err := ln.Remote.Header(ctx, strings.TrimPrefix(in.Folder, payload.HostedPrefix))
	switch same := last.Run.Folder == in.Folder; {
	case err != nil:
		return err
	case last.Status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING:
		ln.Say("this job is already running")
		return nil
	case last.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && same && h.Began.Before(last.Ended) && (in.Quick || !last.Run.Quick):
		ln.Say("this job has already finished (use a different --seed to search again)")
		return nil
	}
	_, err = workflows.Start(ctx, b.Client, in)
	return err
}

// jobForWorkers builds and checks a job that other machines will carry out, as far as that needs no
// download.
func (ln *Launcher) jobForWorkers(ctx context.Context, r resolve.RunRequest) (jobs.Run, error) {
	r.Resume = false
	job, err := ln.Resolver.BuildJob(ctx, r)
	if err != nil {
		return job, r.AsTyped(err)
	}
	if err := noCommands(job); err != nil {
		return job, err
	}
	ln.Resolver.SayFitness(job)
	ln.Resolver.SayTask(job.Task)
	if _, err = ln.Resolver.SpaceOf(ctx, job); errors.As(err, new(*resolve.Undownloaded)) {
		return job, nil
	}
	return job, r.AsTyped(err)
}

// noCommands keeps whoever can start a workflow from running programs on the workers.
func noCommands(job jobs.Run) error {
	const why = "a submitted job cannot run commands on the workers"
	switch {
	case job.SpeedCommand != "":
		return fault.BadSetting("speed-command", why)
	case job.BringsCommand():
		return fault.BadSetting("fitness-command", why+" unless they allow them by name: "+
			"start worker --allow-command 'NAME=COMMAND', then use --fitness-command NAME")
	}
	return nil
}

// detachFolder hands over a run that has a folder here.
func (ln *Launcher) detachFolder(ctx context.Context, p resolve.RunPlan) error {
	if err := noCommands(p.Job); err != nil {
		return err
	}
	if err := ln.UseJobServer(p.Folder); err != nil {
		return err
	}
	b, err := ln.stayingServer(ctx)
	if err != nil {
		return err
	}
	defer b.Close()
	if p.Relimited {
		err = jobs.Limit(p.Folder, p.Job.Limits())
	}
	if err = errors.Join(err, ln.recordPlace(ctx, b, p.Location), ln.keepStore(p.Folder)); err != nil {
		return err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	journal, err := w.Link().Keep(ctx, p.Folder)
	if err != nil {
		return err
	}
	in := ln.hostedInput(ctx, b, journal, p)
	if _, err := workflows.StartAnew(ctx, b.Client, in); err != nil {
		return err
	}
	return errors.Join(catalog.MarkStopped(p.Folder, catalog.StateDetached), ln.printDetached(ctx, b, p.ID, in.Folder, p.Job.Files()))
}

// hostedInput returns the input of the workflow of a run whose folder is a journal in the store.
func (ln *Launcher) hostedInput(ctx context.Context, b *Backend, journal string, p resolve.RunPlan) payload.RunInput {
	in := p.Input()
	in.Folder, in.Target = payload.HostedPrefix+journal, catalog.TargetOf(p.Job)
	in.Store, in.Attributes, in.Tuning = ln.storeAddress(), ln.attributes(ctx, b), ln.Tuning()
	in.Tuning.Queues = payload.Queues{Home: workflows.HostQueue(ln.Remote.Store.ID()), Pool: workflows.PoolQueue(ln.Remote.Store.ID())}
	return in
}

// printDetached prints the id of a job that was handed over, and how to get its files.
func (ln *Launcher) printDetached(ctx context.Context, b *Backend, id, folder string, files []jobs.File) error {
	ln.warnWithoutWorkers(ctx, b, payload.Hosted(folder))
	if !payload.Hosted(folder) {
		ln.Say("folder  %s: without --store, the workers need access to this directory and write the files there", folder)
	}
	ln.Say("watch   paretopress jobs watch %s%s", id, ln.ServerFlags())
	for _, f := range files {
		point := "best"
		if f.Bytes > 0 {
			point = "size=" + f.Size
		}
		ln.Say("file    paretopress export %s %s --out %s%s%s", id, point, jobs.ShellWord(f.Name), ln.ServerFlags(), ln.StoreFlags())
	}
	if ln.JSON {
		return ln.PrintJSON(map[string]string{"run": id, "folder": folder})
	}
	ln.Printf("%s\n", id)
	return nil
}

// errNotStored means that the store does not have the folder of a run.
var errNotStored = errors.New("the store has no directory for this run")

// journalOf returns the name of the journal of a job, which the server may not know.
func (ln *Launcher) journalOf(ctx context.Context, j workflows.Job) (string, error) {
	if name, ok := strings.CutPrefix(j.Run.Folder, payload.HostedPrefix); ok {
		return name, nil
	}
	all, err := ln.Remote.Journals(ctx, j.ID)
	if err != nil || len(all) == 0 {
		return "", cmp.Or(err, errNotStored)
	}
	return all[len(all)-1].Name, nil
}

// takeOver starts a run anew from its folder in the store, with the key and the team that it had.
func (ln *Launcher) takeOver(ctx context.Context, b *Backend, j workflows.Job) (in payload.RunInput, err error) {
	journal, err := ln.journalOf(ctx, j)
	if err != nil {
		return in, err
	}
	w := ln.Workbench()
	defer func() { _ = w.Close() }()
	job, err := w.Link().Job(ctx, journal)
	if err != nil {
		return in, err
	}
	if err := noCommands(job); err != nil {
		return in, err
	}
	quick := j.Run.Quick && j.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	in = ln.hostedInput(ctx, b, journal, resolve.RunRequest{Quick: &quick}.PlanOf(j.ID, job))
	if t := j.Run.Tuning; j.Run.Folder != "" { // the server knows it
		in.Tuning.Key, in.Tuning.Team, in.Tuning.Weight = t.Key, t.Team, t.Weight
	} else if h, err := ln.Remote.Header(ctx, journal); err == nil {
		in.Tuning.Team, in.Tuning.Weight = h.Team, h.Weight
	}
	_, err = workflows.StartAnew(codec.WithKey(ctx, in.Tuning.Key), b.Client, in)
	return in, err
}

// leftFor returns how long a run has been waiting for the one machine that has its folder, or 0. If
// the run has said where the store keeps that folder, that becomes the folder of j.
func (b *Backend) leftFor(ctx context.Context, j *workflows.Job) (longest time.Duration) {
	if j.Workflow != workflows.WorkflowCompress || j.Run.Store == "" || payload.Hosted(j.Run.Folder) {
		return 0
	}
	st, err := b.Status(ctx, j.ID)
	if err != nil || !st.Waiting(time.Now()) || st.Stopping || b.cancelling(ctx, j.ID) {
		return 0
	}
	for _, a := range st.Pending {
		if a.Home && !a.Queued.IsZero() {
			longest = max(longest, time.Since(a.Queued))
		}
	}
	if st.Prepared != nil && st.Prepared.Journal != "" {
		j.Run.Folder = payload.HostedPrefix + st.Prepared.Journal
	}
	return longest
}

// ResumeStored goes on with a run whose folder is not on this machine, unless it is at work. It
// reports whether it has.
func (ln *Launcher) ResumeStored(ctx context.Context, b *Backend, id string) (bool, error) {
	j, err := workflows.Describe(ctx, b.Client, id)
	if j.ID = id; errors.As(err, new(*serviceerror.NotFound)) {
		err = nil
	}
	if err != nil || j.Status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING && b.leftFor(ctx, &j) == 0 || !b.stays() {
		return false, err
	}
	var result payload.RunResult
	if j.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && !j.Run.Quick && payload.Hosted(j.Run.Folder) &&
		b.Client.GetWorkflow(ctx, id, "").Get(ctx, &result) == nil && !result.Stopped {
		return true, ln.PrintUpdate(id, "is done", payload.Control{Budget: cmp.Or(result.Budget, j.Run.Budget)}, nil)
	}
	if ln.Store = cmp.Or(ln.Store, j.Run.Store); ln.Store == "" {
		return false, nil
	}
	if err := ln.OpenStore(ctx, ""); err != nil {
		return false, err
	}
	in, err := ln.takeOver(ctx, b, j)
	if err != nil {
		return false, fmt.Errorf("%s: %w", id, err)
	}
	return true, ln.printDetached(ctx, b, id, in.Folder, nil)
}
