package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/codec"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A run with a store is handed to the workers by making its folder a hosted one: the workflow names
// its journal, and any worker that stays does the steps that need the folder.

// stayingServer connects to a server that goes on when this command ends.
func (s *session) stayingServer(ctx context.Context) (*backend, error) {
	b, err := s.connect(ctx)
	if err == nil && b.stays() {
		return b, nil
	}
	if err == nil {
		b.close(s)
	} else if !errors.Is(err, errNoServer) {
		return nil, err
	}
	return nil, fault.Usage("--detach needs a server that stays: start one with paretopress server%s, or name one with --address", s.dataFlag())
}

// detachEarly hands a new job with a store over, and reports whether the job is one. A model of the
// hub is not downloaded here.
func (s *session) detachEarly(ctx context.Context, r runRequest) (bool, error) {
	if err := s.team.check(); err != nil || s.remote == nil || r.out != "" && s.hasBegun(r.out) {
		return false, err
	}
	if r.out != "" {
		return false, fault.BadSetting("out", "with --detach and --store the folder of a new run lies in the store; paretopress export brings its file")
	}
	b, err := s.stayingServer(ctx)
	if err != nil {
		return false, err
	}
	defer b.close(s)
	job, err := s.jobForWorkers(ctx, r)
	if err != nil {
		return false, err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	key, err := job.Key()
	contents, e := w.Link().Contents(ctx, job)
	if err = cmp.Or(err, e); err != nil {
		return false, err
	}
	id, _, err := s.known(runName(job), append(key, contents...)) // a changed file makes another job
	if err != nil {
		return false, err
	}
	if folder, running, err := b.running(ctx, id); err != nil || running && !payload.Hosted(folder) {
		return false, cmp.Or(err, fault.Usage("%s is at work in %s; that machine hands it over with: paretopress run --resume --detach --out %[2]s", id, jobs.ShellWord(folder)))
	}
	journal, err := w.Link().Submit(ctx, id, "", job, s.tuning())
	if err != nil {
		return false, err
	}
	in := s.hostedInput(ctx, b, journal, id, job)
	in.Quick = r.isQuick()
	if err := s.startHosted(ctx, b, in); err != nil {
		return false, err
	}
	return true, s.printDetached(ctx, b, id, in.Folder, job.Files())
}

// startHosted starts a hosted run, unless it is at work or done.
func (s *session) startHosted(ctx context.Context, b *backend, in payload.RunInput) error {
	last, err := workflows.Describe(ctx, b.client, in.ID)
	if err != nil && !errors.As(err, new(*serviceerror.NotFound)) {
		return err
	}
	h, err := s.remote.Header(ctx, strings.TrimPrefix(in.Folder, payload.HostedPrefix))
	switch same := last.Run.Folder == in.Folder; {
	case err != nil:
		return err
	case last.Status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING:
		s.say("this job is at work already")
		return nil
	case last.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && same && h.Began.Before(last.Ended) && (in.Quick || !last.Run.Quick):
		s.say("this job was done before (--seed N searches again)")
		return nil
	}
	_, err = workflows.Start(ctx, b.client, in)
	return err
}

// jobForWorkers builds and checks a job that other machines will carry out, as far as that needs no
// download.
func (s *session) jobForWorkers(ctx context.Context, r runRequest) (jobs.Run, error) {
	r.resume = false
	job, err := s.buildJob(ctx, r)
	if err != nil {
		return job, r.asTyped(err)
	}
	if job.SpeedCommand != "" {
		return job, errNoCommands
	}
	if _, err = s.spaceOf(ctx, job); errors.As(err, new(*undownloaded)) {
		return job, nil
	}
	return job, r.asTyped(err)
}

// errNoCommands keeps whoever can start a workflow from running programs on the workers.
var errNoCommands = fault.BadSetting("speed-command", "a job that is handed over runs no commands on the workers")

// detachFolder hands over a run that has a folder here.
func (s *session) detachFolder(ctx context.Context, p plan) error {
	if p.job.SpeedCommand != "" {
		return errNoCommands
	}
	if err := s.useJobServer(p.folder); err != nil {
		return err
	}
	b, err := s.stayingServer(ctx)
	if err != nil {
		return err
	}
	defer b.close(s)
	if p.relimited {
		err = jobs.Limit(p.folder, p.job.Budget, p.job.Time)
	}
	if err = errors.Join(err, s.recordPlace(ctx, b, p.jobLocation), s.keepStore(p.folder)); err != nil {
		return err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	journal, err := w.Link().Keep(ctx, p.folder)
	if err != nil {
		return err
	}
	in := s.hostedInput(ctx, b, journal, p.id, p.job)
	in.Quick = p.quick
	if _, err := workflows.StartAnew(ctx, b.client, in); err != nil {
		return err
	}
	return errors.Join(markStopped(p.folder, stateDetached), s.printDetached(ctx, b, p.id, in.Folder, p.job.Files()))
}

// hostedInput returns the input of the workflow of a run whose folder is a journal in the store.
func (s *session) hostedInput(ctx context.Context, b *backend, journal, id string, job jobs.Run) payload.RunInput {
	in := evalworker.RunInput(payload.HostedPrefix+journal, id, job)
	in.Target = targetOf(job)
	in.Store, in.Attributes, in.Tuning = s.storeAddress(), s.attributes(ctx, b), s.tuning()
	in.Tuning.Queues = payload.Queues{Home: workflows.HostQueue(s.remote.Store.ID()), Pool: workflows.PoolQueue(s.remote.Store.ID())}
	return in
}

// printDetached prints the id of a job that was handed over, and how to get its files.
func (s *session) printDetached(ctx context.Context, b *backend, id, folder string, files []jobs.File) error {
	s.warnWithoutWorkers(ctx, b, payload.Hosted(folder))
	if !payload.Hosted(folder) {
		s.say("folder  %s: without --store, the workers need this machine's disk, and the files come there", folder)
	}
	s.say("watch   paretopress jobs watch %s%s", id, s.serverFlags())
	for _, f := range files {
		point := "best"
		if f.Bytes > 0 {
			point = "size=" + f.Size
		}
		s.say("file    paretopress export %s %s --out %s%s%s", id, point, jobs.ShellWord(f.Name), s.serverFlags(), s.storeFlags())
	}
	if s.json {
		return s.printJSON(map[string]string{"run": id, "folder": folder})
	}
	s.printf("%s\n", id)
	return nil
}

// errNotStored means that the store does not have the folder of a run.
var errNotStored = errors.New("the store has no folder of this run")

// journalOf returns the name of the journal of a job, which the server may not know.
func (s *session) journalOf(ctx context.Context, j workflows.Job) (string, error) {
	if name, ok := strings.CutPrefix(j.Run.Folder, payload.HostedPrefix); ok {
		return name, nil
	}
	all, err := s.remote.Journals(ctx, j.ID)
	if err != nil || len(all) == 0 {
		return "", cmp.Or(err, errNotStored)
	}
	return all[len(all)-1].Name, nil
}

// takeOver starts a run anew from its folder in the store, with the key and the team that it had.
func (s *session) takeOver(ctx context.Context, b *backend, j workflows.Job) (in payload.RunInput, err error) {
	journal, err := s.journalOf(ctx, j)
	if err != nil {
		return in, err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	job, err := w.Link().Job(ctx, journal)
	if err != nil {
		return in, err
	}
	if job.SpeedCommand != "" {
		return in, errNoCommands
	}
	in = s.hostedInput(ctx, b, journal, j.ID, job)
	in.Quick = j.Run.Quick && j.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED
	if t := j.Run.Tuning; j.Run.Folder != "" { // the server knows it
		in.Tuning.Key, in.Tuning.Team, in.Tuning.Weight = t.Key, t.Team, t.Weight
	} else if h, err := s.remote.Header(ctx, journal); err == nil {
		in.Tuning.Team, in.Tuning.Weight = h.Team, h.Weight
	}
	_, err = workflows.StartAnew(codec.WithKey(ctx, in.Tuning.Key), b.client, in)
	return in, err
}

// leftFor returns how long a run has been waiting for the one machine that has its folder, or 0. If
// the run has said where the store keeps that folder, that becomes the folder of j.
func (b *backend) leftFor(ctx context.Context, j *workflows.Job) (longest time.Duration) {
	if j.Workflow != workflows.WorkflowCompress || j.Run.Store == "" || payload.Hosted(j.Run.Folder) {
		return 0
	}
	st, err := b.status(ctx, j.ID)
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

// resumeStored goes on with a run whose folder is not on this machine, unless it is at work. It
// reports whether it has.
func (s *session) resumeStored(ctx context.Context, b *backend, id string) (bool, error) {
	j, err := workflows.Describe(ctx, b.client, id)
	if j.ID = id; errors.As(err, new(*serviceerror.NotFound)) {
		err = nil
	}
	if err != nil || j.Status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING && b.leftFor(ctx, &j) == 0 || !b.stays() {
		return false, err
	}
	var result payload.RunResult
	if j.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED && !j.Run.Quick && payload.Hosted(j.Run.Folder) &&
		b.client.GetWorkflow(ctx, id, "").Get(ctx, &result) == nil && !result.Stopped {
		return true, s.printUpdate(id, "is done", payload.Control{Budget: cmp.Or(result.Budget, j.Run.Budget)}, nil)
	}
	if s.store = cmp.Or(s.store, j.Run.Store); s.store == "" {
		return false, nil
	}
	if err := s.openStore(ctx, ""); err != nil {
		return false, err
	}
	in, err := s.takeOver(ctx, b, j)
	if err != nil {
		return false, fmt.Errorf("%s: %w", id, err)
	}
	return true, s.printDetached(ctx, b, id, in.Folder, nil)
}
