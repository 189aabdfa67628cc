package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/temporal"

	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

const (
	pollInterval = 500 * time.Millisecond
	// statusTimeout limits a question about a job, so that one that no worker answers does not keep
	// follow from what has happened meanwhile.
	statusTimeout = 10 * time.Second
)

// errOutOfSight means that a job goes on without this command.
var errOutOfSight = errors.New("the job continues, but its progress cannot be read")

// follow shows the progress of a job until it ends, and returns the error that ended it. The end of
// the server, or a connection that fails, does not end a job: follow waits for the server to come
// back. If the server was embedded in another command, which has ended, again returns the one that
// takes its place. It returns errEmptied if the job waits because somebody has emptied its store.
func (s *session) follow(ctx context.Context, b *backend, id string, again func(context.Context) (*backend, error)) error {
	p := s.newProgress()
	defer p.close()
	ended, forget := b.await(ctx, id)
	defer func() { forget() }()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	silence := silence{since: time.Now()}
	waiting := false
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-ended:
			if ctx.Err() != nil {
				return ctx.Err()
			}
			var refused *serviceerror.FailedPrecondition // as for a history that cannot be decrypted
			if cause := b.unreadable.cause(); cause != nil && errors.As(err, &refused) {
				return fmt.Errorf("%w: %w", errOutOfSight, cause)
			}
			if err == nil {
				if status, err := b.status(ctx, id); err == nil {
					p.show(status)
				}
				p.finishAll()
			}
			return runError(err)
		case <-tick.C:
		}
		if s.moved(b) {
			forget()
			next, err := again(ctx)
			if ctx.Err() != nil {
				if err == nil { // the job is interrupted on the server that has it now
					b.replace(next)
				}
				return ctx.Err()
			}
			if err != nil {
				return err
			}
			b.replace(next)
			if b.embedded() {
				p.say("the command that ran the server has ended; this one runs it now, at %s", b.address)
			}
			ended, forget = b.await(ctx, id)
			silence.since = time.Now()
		}
		status, err := b.status(ctx, id)
		if err == nil {
			silence.since = time.Now()
		}
		if why := s.trouble(ctx, b, &silence); why != "" {
			p.say("%s", why)
		}
		if err != nil {
			continue
		}
		was := waiting
		if waiting = status.Waiting(time.Now()); waiting && !was {
			p.behind = ""
			if ids := slices.DeleteFunc(b.others(ctx, id), func(other string) bool { return !b.busy(ctx, other) }); len(ids) > 0 {
				p.behind = ", behind " + strings.Join(ids, ", ")
			}
		}
		p.home = b.workers != nil
		p.show(status)
		if waiting && s.emptied(ctx, b) {
			return errEmptied
		}
	}
}

// await returns a channel that receives the error that ends a job, or nil, and a function that
// gives up waiting.
func (b *backend) await(ctx context.Context, id string) (ended <-chan error, forget func()) {
	ctx, forget = context.WithCancel(ctx)
	c, result := b.client, make(chan error, 1)
	go func() { result <- workflows.Await(ctx, c, id) }()
	return result, forget
}

// status returns the status of a job.
func (b *backend) status(ctx context.Context, id string) (payload.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return workflows.GetStatus(ctx, b.client, id)
}

// busy reports whether workers are busy with a job.
func (b *backend) busy(ctx context.Context, id string) bool {
	st, err := b.status(ctx, id)
	return err == nil && slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return a.Running })
}

// show displays a status.
func (p *progress) show(st payload.Status) {
	defer p.guard()
	if !p.broken.Load() {
		p.draw(st)
	}
}

// draw displays a status.
func (p *progress) draw(st payload.Status) {
	trouble := p.failureNote(st.Pending)
	switch {
	case st.Paused:
		trouble = "paused"
	case st.Aside != "" && !slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return a.Running }):
		trouble = joinNotes(waitingNote, st.Aside)
	case st.Waiting(p.now()) && p.home:
		trouble = joinNotes(waitingNote+p.behind, trouble)
	case st.Waiting(p.now()):
		trouble = joinNotes(cmp.Or(homeNote(st), waitingNote+p.behind), trouble)
	}
	note := cmp.Or(trouble, progressNote(st.Pending))
	if st.Training != nil {
		p.showTraining(st, note)
		return
	}
	if st.Subnets != nil {
		p.showSubnets(st, note)
		return
	}
	p.drawRun(st, trouble)
}

// sayFiles names each file that the run has written, as soon as it is there.
func (p *progress) sayFiles(st payload.Status) {
	if st.Phase == payload.PhaseReport || st.Phase == payload.PhaseDone { // the result names them
		return
	}
	for _, f := range st.Files {
		was, known := p.files[f.Path]
		now := fmt.Sprint(f.ID, " ", f.Refined)
		switch p.files[f.Path] = now; {
		case was == now:
		case !known:
			p.say("file    %s (%s) is ready; a better one will replace it", shown(f), megabytes(f.Bytes))
		case f.Refined > 0:
			p.say("file    %s has the refined weights now", shown(f))
		default:
			p.say("file    %s is a better mix now", shown(f))
		}
	}
}

// shown returns the path of a run's file, or its name if it lies in the store.
func shown(f payload.File) string {
	if payload.Hosted(f.Path) {
		return filepath.Base(f.Path)
	}
	return f.Path
}

// sayMachines names the machines that work on a run with a store whenever others join or leave.
func (p *progress) sayMachines(all []payload.Machine) {
	var hosts []string
	for from := 0; from < len(all); { // which are in the order of their hosts
		slots, host := 0, all[from].Host
		for ; from < len(all) && all[from].Host == host; from++ {
			slots += all[from].Slots
		}
		hosts = append(hosts, fmt.Sprintf("%s (%d at once)", host, slots))
	}
	if text := strings.Join(hosts, ", "); text != p.workers {
		p.workers = text
		p.say("workers %s", cmp.Or(text, "none"))
	}
}

// sayExperts says once how much of the text the experts of a model were calibrated on.
func (p *progress) sayExperts(e payload.Experts) {
	if e.All == 0 || p.experts {
		return
	}
	p.experts = true
	text := fmt.Sprintf("experts %d, calibrated on %d tokens each on average", e.All, e.Tokens/int64(e.All))
	if e.Unread > 0 {
		text += fmt.Sprintf("; no token reached %d of them: a longer or more varied --text would", e.Unread)
	}
	p.say("%s", text)
}

// sayWorth says how near the models of the run's files are to the original, as soon as that is
// measured: baselines may take longer.
func (p *progress) sayWorth(st payload.Status) {
	if st.Report == nil || p.worth {
		return
	}
	p.worth = true
	for _, f := range st.Files {
		at := slices.IndexFunc(st.Report.Front, func(r payload.FrontRow) bool { return r.ID == f.ID && r.HeldOut != nil })
		if at >= 0 {
			m := st.Report.Front[at].HeldOut
			p.say("file    %s has a KL of %s ± %s; measuring the baselines", shown(f), small(m.KL), small(m.KLErr))
		}
	}
}

// notHealed returns which points could not be healed, and why.
func notHealed(h *payload.Healing) string {
	if h == nil || len(h.Failed) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d points not healed: %s", len(h.Failed), h.Total, strings.Join(h.Failed, "; "))
}

// showTraining displays the status of a training.
func (p *progress) showTraining(st payload.Status, note string) {
	done, total, unit := pendingProgress(st.Pending)
	t := st.Training
	switch st.Phase {
	case payload.PhasePrepare:
		p.report("prepare", unit, done, total, note)
	case payload.PhaseTrain:
		p.finish("prepare", trainingPrepared(t))
		if t.Prepared == nil {
			return
		}
		p.report("train", "steps", int64(t.Step), int64(t.Steps), note)
	case payload.PhaseFinish:
		p.finish("train", "")
		p.report("held-out", unit, done, total, note)
	case payload.PhaseDone:
		p.finish("held-out", "")
	}
}

// showSubnets displays the status of a search for subnetworks: the status of its present step,
// under a heading. A step that began and ended between two statuses gets its heading too.
func (p *progress) showSubnets(st payload.Status, note string) {
	n := st.Subnets
	for ; p.steps < min(n.At+1, len(n.Steps)); p.steps++ {
		if step := n.Steps[p.steps]; step.Begun || p.steps == n.At {
			p.section(fmt.Sprintf("%d/%d %s: %s", p.steps+1, len(n.Steps), step.Name, step.Does))
		}
	}
	if n.At >= len(n.Steps) {
		return
	}
	step := n.Steps[n.At]
	if n.Current != nil {
		p.draw(*n.Current)
	} else if step.Flow() == "" {
		done, total, unit := pendingProgress(st.Pending)
		p.report("write", unit, done, total, note)
	}
}

// trainingPrepared summarises what was prepared for a training.
func trainingPrepared(t *payload.Training) string {
	if t.Prepared == nil {
		return ""
	}
	text := fmt.Sprintf("%s; %s trainable weights, %d examples, KL %.4f", t.Prepared.Model, count(t.Prepared.Trainable), t.Prepared.Examples, t.Prepared.Before.KL)
	if t.Prepared.Note != "" {
		text += "; " + t.Prepared.Note
	}
	return text
}

// finishAll ends every task.
func (p *progress) finishAll() {
	defer p.guard()
	for _, label := range []string{toFile, toEnd, "train", "held-out", "write"} {
		p.finish(label, "")
	}
}

// pendingProgress adds up the progress of all running activities.
func pendingProgress(list []payload.Pending) (done, total int64, unit string) {
	unit = "steps"
	for _, a := range list {
		if a.Progress.Unit != "" {
			unit = a.Progress.Unit
		}
		done += a.Progress.Done
		total += a.Progress.Total
	}
	return done, total, unit
}

// againNote is for an activity whose worker has died or was cut off from the server, which is no
// failure of the job.
const againNote = "again after a silence of its worker"

// againTime is how long againNote is displayed: in plain lines at most once.
const againTime = plainInterval

// failureNote returns why a run makes no progress: an activity that failed and is being retried.
func (p *progress) failureNote(list []payload.Pending) string {
	for _, a := range list {
		switch {
		case a.Attempt <= 1 || a.Failure == "":
		case !a.Silent && (!a.Running || p.again(a)): // later on it is over
			return fmt.Sprintf("%s, attempt %d: %s", a.Activity, a.Attempt, a.Failure)
		case a.Silent && p.again(a):
			return againNote
		}
	}
	return ""
}

// progressNote returns what the running activities say of their work.
func progressNote(list []payload.Pending) string {
	for _, a := range list {
		if a.Progress.Note != "" {
			return a.Progress.Note
		}
	}
	return ""
}

// again reports whether it is to be displayed that an activity was begun again.
func (p *progress) again(a payload.Pending) bool {
	attempt := fmt.Sprint(a.Activity, " ", a.Attempt)
	since, known := p.deaths[attempt]
	if !known {
		if p.deaths == nil {
			p.deaths = map[string]time.Time{}
		}
		since = p.now()
		p.deaths[attempt] = since
	}
	return p.now().Sub(since) < againTime
}

// homeNote says so where a run with a store waits for this machine, which has its folder, and not
// for any worker.
func homeNote(st payload.Status) string {
	if _, err := os.Stat(filepath.Join(st.Folder, jobdir.Store)); err != nil {
		return ""
	}
	for _, a := range st.Pending {
		if a.Running || workflows.InPool(a.Activity) {
			return ""
		}
	}
	k, err := kindAt(st.Folder)
	if err != nil {
		return ""
	}
	return "waits for this machine, which has its folder: paretopress " + k.command + " --resume --out " + jobs.ShellWord(st.Folder)
}

// waitingNote is the note for a job for which no worker is free.
const waitingNote = "waits for a worker"

// joinNotes joins two notes.
func joinNotes(a, b string) string {
	if b == "" {
		return a
	}
	return a + "; " + b
}

// errCancelled is the error of a job that somebody has cancelled.
var errCancelled = errors.New("the run was cancelled")

// runError turns the error of a workflow into one for the user.
func runError(err error) error {
	if err == nil {
		return nil
	}
	var canceled *temporal.CanceledError
	if errors.As(err, &canceled) {
		return errCancelled
	}
	var terminated *temporal.TerminatedError
	if errors.As(err, &terminated) {
		return errors.New("the run was terminated in Temporal")
	}
	return workflows.Cause(err)
}

// running reports whether the workflow with this id is running, and in which folder.
func (b *backend) running(ctx context.Context, id string) (folder string, ok bool, err error) {
	folder, status, err := b.execution(ctx, id)
	return folder, status == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING, err
}

// errOtherKey is for a job whose data cannot be decrypted here.
var errOtherKey = errors.New("encrypted with another key")

// execution returns the status that the server has of the workflow with this id, none if it does
// not know it, and its folder.
func (b *backend) execution(ctx context.Context, id string) (folder string, status enumspb.WorkflowExecutionStatus, err error) {
	d, err := b.client.DescribeWorkflowExecution(ctx, id, "")
	var missing *serviceerror.NotFound
	if errors.As(err, &missing) {
		return "", status, nil
	}
	if err != nil {
		return "", status, err
	}
	info := d.GetWorkflowExecutionInfo()
	if memo := info.GetMemo().GetFields()["folder"]; memo != nil {
		if err := b.payloads.FromPayload(memo, &folder); err != nil {
			return "", status, fmt.Errorf("job %s is %w: %w", id, errOtherKey, err)
		}
	}
	return folder, info.GetStatus(), nil
}

// others returns the ids of the other jobs that run, or none if the server does not say.
func (b *backend) others(ctx context.Context, id string) []string {
	ids, err := workflows.Running(ctx, b.client, b.namespace)
	if err != nil { // only a help
		return nil
	}
	return slices.DeleteFunc(ids, func(other string) bool { return related(other, id) })
}

// related reports whether two ids name one job, or a job and a part of it.
func related(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// workerPatience is how long a server that has just started is given to get a worker.
const workerPatience = 3 * time.Second

// warnWithoutWorkers prints a warning if there is no worker to carry out the run. A hosted one
// needs a home among them.
func (s *session) warnWithoutWorkers(ctx context.Context, b *backend, hosted bool) {
	queue, key := workflows.EvalQueue, s.tuning().Key
	if hosted {
		queue = workflows.HostQueue(s.remote.Store.ID())
	} else if s.remote != nil {
		queue = workflows.PoolQueue(s.remote.Store.ID())
	}
	queue = workflows.Keyed(queue, key)
	ok, err := workflows.PolledQueue(ctx, b.client, b.namespace, queue)
	for began := time.Now(); err == nil && !ok && ctx.Err() == nil && time.Since(began) < workerPatience; ok, err = workflows.PolledQueue(ctx, b.client, b.namespace, queue) {
		time.Sleep(pollInterval)
	}
	if err == nil && !ok {
		s.say("no worker %s is connected to %s yet; start one with: paretopress worker%s%s", s.whichJobs()+keyText(key), b.address, s.serverFlags(), s.storeFlags())
	}
}
