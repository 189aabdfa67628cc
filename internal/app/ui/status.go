package ui

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/workflows/payload"
)

// Show displays a status.
func (p *Progress) Show(st payload.Status) {
	defer p.guard()
	if !p.broken.Load() {
		p.draw(st)
	}
}

// draw displays a status.
func (p *Progress) draw(st payload.Status) {
	trouble := p.failureNote(st.Pending)
	switch {
	case st.Paused:
		trouble = "paused"
	case st.Aside != "" && !slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return a.Running }):
		trouble = JoinNotes(WaitingNote, st.Aside)
	case st.Waiting(p.now()):
		trouble = JoinNotes(cmp.Or(p.Home, WaitingNote+p.Behind), trouble)
	}
	switch note := cmp.Or(trouble, progressNote(st.Pending)); {
	case st.Training != nil:
		p.showTraining(st, note)
	case st.Subnets != nil:
		p.showSubnets(st, note)
	default:
		p.drawRun(st, trouble)
	}
}

// sayFiles names each file that the run has written, as soon as it is there.
func (p *Progress) sayFiles(st payload.Status) {
	if st.Phase == payload.PhaseReport || st.Phase == payload.PhaseCheck || st.Phase == payload.PhaseDone { // the result names them
		return
	}
	for _, f := range st.Files {
		was, known := p.files[f.Path]
		now := fmt.Sprint(f.ID, " ", f.Refined)
		switch p.files[f.Path] = now; {
		case was == now:
		case !known:
			p.Say("file    %s (%s) is ready to use; the run will replace it if it finds a better one", shown(f), Megabytes(f.Bytes))
		case f.Refined > 0:
			p.Say("file    %s was updated with the refined weights", shown(f))
		default:
			p.Say("file    %s was updated with a better configuration", shown(f))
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
func (p *Progress) sayMachines(all []payload.Machine) {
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
		p.Say("workers %s", cmp.Or(text, "none"))
	}
}

// sayExperts says once how much of the text the experts of a model were calibrated on.
func (p *Progress) sayExperts(e payload.Experts) {
	if e.All == 0 || p.experts {
		return
	}
	p.experts = true
	text := fmt.Sprintf("experts %d, calibrated on %d tokens each on average", e.All, e.Tokens/int64(e.All))
	if e.Unread > 0 {
		text += fmt.Sprintf("; %d of them received no tokens, so use a longer or more varied --text", e.Unread)
	}
	p.Say("%s", text)
}

// sayWorth says how near the models of the run's files are to the original, as soon as that is
// measured: baselines may take longer.
func (p *Progress) sayWorth(st payload.Status) {
	if st.Report == nil || p.worth {
		return
	}
	p.worth = true
	for _, f := range st.Files {
		at := slices.IndexFunc(st.Report.Front, func(r payload.FrontRow) bool { return r.ID == f.ID && r.HeldOut != nil })
		if at >= 0 {
			m := st.Report.Front[at].HeldOut
			kl := Small(m.KL)
			if m.KLErr > 0 {
				kl += " ± " + Small(m.KLErr)
			}
			p.Say("file    %s has a KL divergence of %s; measuring the baselines", shown(f), kl)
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
func (p *Progress) showTraining(st payload.Status, note string) {
	done, total, unit := pendingProgress(st.Pending)
	t := st.Training
	switch st.Phase {
	case payload.PhasePrepare:
		p.Report("prepare", unit, done, total, note)
	case payload.PhaseTrain:
		p.Finish("prepare", trainingPrepared(t))
		if t.Prepared == nil {
			return
		}
		p.Report("train", "steps", int64(t.Step), int64(t.Steps), note)
	case payload.PhaseFinish:
		p.Finish("train", "")
		p.Report("held-out", unit, done, total, note)
	case payload.PhaseDone:
		p.Finish("held-out", "")
	}
}

// showSubnets displays the status of a search for subnetworks: the status of its present step,
// under a heading. A step that began and ended between two statuses gets its heading too.
func (p *Progress) showSubnets(st payload.Status, note string) {
	n := st.Subnets
	for _, f := range n.Files {
		p.sayOnce([]string{"file    " + f.String()})
	}
	for ; p.steps < min(n.At+1, len(n.Steps)); p.steps++ {
		if step := n.Steps[p.steps]; step.Begun || p.steps == n.At {
			p.section(fmt.Sprintf("%d/%d %s: %s", p.steps+1, len(n.Steps), step.Name, step.Does))
		}
	}
	if n.At >= len(n.Steps) || st.Phase == payload.PhaseDone {
		return
	}
	step := n.Steps[n.At]
	if n.Examples {
		p.showTaskStep(st, note)
	} else if n.Current != nil {
		p.draw(*n.Current)
	} else if step.Flow() == "" {
		done, total, unit := pendingProgress(st.Pending)
		p.Report("write", unit, done, total, note)
	}
}

// taskStep labels the present step of a job with examples.
const taskStep = "step"

// showTaskStep displays the present step of a job with examples, and the time of the later ones.
func (p *Progress) showTaskStep(st payload.Status, note string) {
	n := st.Subnets
	var later time.Duration
	for _, step := range n.Steps[n.At+1:] {
		later += step.Takes
	}
	if later > 0 {
		note = JoinNotes("then about "+About(later)+" more", note)
	}
	step := n.Steps[n.At]
	if step.Parts == 0 {
		p.Report(taskStep, "", 0, 0, JoinNotes("takes about "+About(step.Takes), note))
		return
	}
	done := int64(step.PartsDone) * courseTotal
	for _, a := range st.Pending {
		done += courseTotal * a.Progress.Done / max(1, a.Progress.Total)
	}
	p.Report(taskStep, "", min(done/int64(step.Parts), courseTotal), courseTotal, note)
}

// trainingPrepared summarises what was prepared for a training.
func trainingPrepared(t *payload.Training) string {
	if t.Prepared == nil {
		return ""
	}
	text := fmt.Sprintf("%s; %s trainable parameters, %d examples, KL %.4f", t.Prepared.Model, Count(t.Prepared.Trainable), t.Prepared.Examples, t.Prepared.Before.KL)
	if t.Prepared.Note != "" {
		text += "; " + t.Prepared.Note
	}
	return text
}

// FinishAll ends every task.
func (p *Progress) FinishAll() {
	defer p.guard()
	for _, label := range []string{toFile, searching, toEnd, checking, "train", "held-out", "write", taskStep} {
		p.Finish(label, "")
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

// AgainNote is for an activity whose worker has died or was cut off from the server, which is no
// failure of the job.
const AgainNote = "repeating a step whose worker stopped"

// againTime is how long AgainNote is displayed: in plain lines at most once.
const againTime = plainInterval

// failureNote returns why a run makes no progress: an activity that failed and is being retried.
func (p *Progress) failureNote(list []payload.Pending) string {
	for _, a := range list {
		switch {
		case a.Attempt <= 1 || a.Failure == "":
		case !a.Silent && (!a.Running || p.again(a)): // later on it is over
			return fmt.Sprintf("%s, attempt %d: %s", a.Activity, a.Attempt, a.Failure)
		case a.Silent && p.again(a):
			return AgainNote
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
func (p *Progress) again(a payload.Pending) bool {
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

// WaitingNote is the note for a job for which no worker is free.
const WaitingNote = "waits for a worker"
