package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A run has a bar until its first file is there, one for its search, and one from then until
// everything is done. The search's is [payload.State.Progress], as everywhere else. The other two
// join stages of which nobody knows beforehand how long they take.

// Labels of the bars.
const (
	toFile    = "prepare"
	searching = "search"
	toEnd     = "finish"
	checking  = "check" // if the run checks its files
)

// stage is a part of the work behind a bar.
type stage struct {
	does   string
	weight float64 // its share of the time in a usual run, relative to the other stages
}

// Stages until the first file.
const (
	stageOpen = iota
	stageText
	stageInputs
	stagePrices
	stageLevels
	stageFile
)

var fileStages = []stage{
	stageOpen:   {"opening the model", 2},
	stageText:   {"generating calibration data", 60},
	stageInputs: {"calibrating", 50},
	stagePrices: {"estimating KL costs", 20},
	stageLevels: {"compressing matrices", 25},
	stageFile:   {"writing the file", 6},
}

// Stages from the end of the search to the end of the run.
const (
	stageBetter = iota
	stageRefine
	stageAnswers
	stageBaselines
	stageHeal
	stageReport
)

var endStages = []stage{
	stageBetter:    {"writing the file", 1},
	stageRefine:    {"refining", 0}, // see refineWeight
	stageAnswers:   {"measuring the result", 8},
	stageBaselines: {"measuring baselines", 25},
	stageHeal:      {"healing", 0}, // see healWeight
	stageReport:    {"writing the report", 1},
}

// The weights of stageRefine and stageHeal in runs that have them.
const (
	refineWeight = 100
	healWeight   = 100
)

// course is how far the work behind a bar has come. It never goes back, and leaves room for the
// stages that are still ahead: a stage takes its share of what the earlier ones have left, however
// far those came that ended early or had nothing to do.
type course struct {
	at         int
	base, span float64 // where the stage began, and what it takes of the bar
	reached    float64
	left       countdown
}

// advance returns how much of the work is done, from 0 to 1, once the given part of a stage is.
func (c *course) advance(stages []stage, at int, part float64) float64 {
	if at > c.at || c.span == 0 {
		ahead := 0.0
		for _, s := range stages[at:] {
			ahead += s.weight
		}
		c.at, c.base = at, c.reached
		c.span = (1 - c.base) * stages[at].weight / ahead
	}
	if at == c.at {
		c.reached = min(max(c.reached, c.base+c.span*part), c.base+c.span, almost)
	}
	return c.reached
}

// almost is how full a bar is at most before all behind it is done.
const almost = 0.99

// courseTotal is what a bar of several stages counts to.
const courseTotal = 1000

// reportStage brings the bar with a label to a part of a stage.
func (p *Progress) reportStage(st payload.Status, label string, stages []stage, at int, part float64, note string) {
	if p.courses[label] == nil {
		if p.courses == nil {
			p.courses = map[string]*course{}
		}
		p.courses[label] = &course{}
	}
	c := p.courses[label]
	c.left.update(TimeLeftOf(st, p.now()), p.now())
	if st.Paused || st.Stopping || st.Waiting(p.now()) {
		c.left = countdown{}
	}
	p.Report(label, "", int64(courseTotal*c.advance(stages, at, part)), courseTotal, cmp.Or(note, stages[at].does))
}

// drawRun displays the status of a run. trouble is a note on why it makes no progress, if it makes
// none.
func (p *Progress) drawRun(st payload.Status, trouble string) {
	p.sayModel(st)
	p.sayExperts(st.Experts)
	p.sayMachines(st.Machines())
	between := len(st.Pending) == 0 && trouble == "" // two activities
	if st.Search == nil && st.Phase != payload.PhaseDone && st.Phase != payload.PhaseCheck {
		if between {
			return
		}
		at, part, note := fileStage(st)
		if c := p.courses[toFile]; at == stageInputs && c != nil && c.at >= stagePrices { // built by the prices
			at, note = stageLevels, strings.Replace(note, fileStages[at].does, fileStages[stageLevels].does, 1)
		}
		stages := slices.Clone(fileStages)
		if st.Prepared != nil && st.Prepared.Work.Calibration > 0 { // The earlier stages are over.
			s := stages[stageInputs:]
			s[0].weight, s[1].weight, s[2].weight, s[3].weight = st.Prepared.Work.Initial(max(1, st.Prepared.Files))
		}
		p.reportStage(st, toFile, stages, at, part, cmp.Or(trouble, note))
		return
	}
	p.Finish(toFile, "")
	if st.Phase != payload.PhaseSearch {
		p.Finish(searching, "")
	}
	p.sayRefinings(st)
	p.sayFiles(st)
	if st.Search != nil { // or the first file was all that was asked for
		p.sayEnd(st)
		p.sayWorth(st)
	}
	if st.Phase == payload.PhaseCheck || st.Phase == payload.PhaseDone {
		p.Finish(toEnd, notHealed(st.Healing))
		p.drawCheck(st, trouble)
		return
	}
	if between {
		return
	}
	if st.Phase == payload.PhaseSearch {
		p.drawSearch(st, trouble)
		return
	}
	stages := slices.Clone(endStages)
	if st.Heals {
		stages[stageHeal].weight = healWeight
	}
	if st.Refines {
		stages[stageRefine].weight = refineWeight
	}
	if st.Refines && st.Time > 0 { // which takes nearly all of it
		stages[stageRefine].weight *= 4
	}
	at, part, note := endStage(st, p.now())
	p.reportStage(st, toEnd, stages, at, part, cmp.Or(trouble, note))
}

// drawSearch displays the progress of a search and its front.
func (p *Progress) drawSearch(st payload.Status, trouble string) {
	now := st.Search.Progress(st.Budget)
	if _, counted := partOf(st.Pending); st.Search.Tokens == 0 { // the first step may be the only one
		if now.Note += counted; busy(st, workflows.ActivityBuildLevels) {
			now.Note = fileStages[stageLevels].does + counted
		}
	}
	p.Report(searching, now.Unit, now.Done, now.Total, cmp.Or(trouble, now.Note))
	var places []report.Place
	for _, row := range st.Search.Front {
		places = append(places, report.Place{Bytes: row.Bytes, KL: row.KL})
	}
	p.showFront(places)
}

// busy reports whether a run has an unfinished activity of a name.
func busy(st payload.Status, activity string) bool {
	return slices.ContainsFunc(st.Pending, func(a payload.Pending) bool { return a.Activity == activity })
}

// drawCheck displays the last step of a run. Its parts count in different units, so only the note
// moves.
func (p *Progress) drawCheck(st payload.Status, trouble string) {
	if _, counted := partOf(st.Pending); trouble != "" || progressNote(st.Pending) != "" {
		p.Report(checking, "", 0, 0, cmp.Or(trouble, checkStep(progressNote(st.Pending))+counted+" (--no-check skips this)"))
	}
	if st.Phase == payload.PhaseDone {
		p.Finish(checking, "")
		p.sayOnce(st.Checked.Notes)
	}
}

// checkStep describes a step of the final check, given the note of its activity. While a model
// answers the prompts, that note is only the model's label.
func checkStep(note string) string {
	switch {
	case note == "speed":
		return "measuring speed"
	case note == "removed tokens":
		return "measuring the probability of the removed tokens"
	case note == "original":
		return "prompting the original model"
	case strings.HasPrefix(note, "check"):
		return "prompting the compressed model"
	}
	return note
}

// fileStage returns where a run is on the way to its first file: the stage, the part of it that is
// done, and a note.
func fileStage(st payload.Status) (at int, part float64, note string) {
	part, counted := partOf(st.Pending)
	switch {
	case st.Phase == payload.PhasePrepare:
		for _, a := range st.Pending {
			if a.Progress.Unit == "tokens" { // the model writes them
				return stageText, part, fileStages[stageText].does + counted
			}
			note = a.Progress.Note
		}
		return stageOpen, 0, note
	case st.Phase == payload.PhaseWrite || st.Pick != nil:
		return stageFile, part, ""
	case busy(st, workflows.ActivityMeasureCosts):
		at = stagePrices
	case st.Picked > 0 || busy(st, workflows.ActivityPick):
		at = stageLevels
	default:
		at = stageInputs
		if st.BankRanges > 0 && st.Bank == nil { // all levels, in one activity for each range
			part = (float64(st.BankDone) + part) / float64(st.BankRanges)
		}
	}
	if b := st.Blocks; b.Total > 0 { // The pending activities know only their own blocks.
		part = float64(b.Done) / float64(b.Total)
		counted = fmt.Sprintf(", %d of %d blocks", b.Done, b.Total)
	}
	note = fileStages[at].does + counted
	if detail := progressNote(st.Pending); detail != "" && detail != fileStages[stageInputs].does {
		note += ": " + detail // which changes while a block takes long
	}
	return at, part, note
}

// endStage is like [fileStage] for the stages between the search and the end of the run.
func endStage(st payload.Status, now time.Time) (at int, part float64, note string) {
	part, counted := partOf(st.Pending)
	round := roundOf(st)
	switch st.Phase {
	case payload.PhaseRefine:
		return refineStage(st, now)
	case payload.PhaseFinalists:
		if st.Group == 0 {
			return stageAnswers, round, endStages[stageAnswers].does + counted
		}
		return stageBaselines, (float64(st.Group-1) + round) / float64(st.Groups-1), endStages[stageBaselines].does + counted
	case payload.PhaseHeal:
		return healStage(st.Healing)
	case payload.PhaseWrite:
		if st.Report == nil {
			return stageBetter, part, ""
		}
	}
	return stageReport, part, ""
}

// roundOf returns which part is done of what some candidates take: their levels are built, and then
// they are scored in batches.
func roundOf(st payload.Status) float64 {
	const build = 0.4 // of the time, if there is anything to build
	if busy(st, workflows.ActivityBuildLevels) {
		part, _ := partOf(st.Pending)
		return build * part
	}
	if st.Batches == 0 {
		return 0
	}
	done := float64(st.BatchDone)
	for _, a := range st.Pending {
		done += float64(a.Progress.Done) / float64(max(1, a.Progress.Total))
	}
	return min(1, build+(1-build)*done/float64(st.Batches))
}

// refineStage is like [fileStage] for refining. With a time limit, the clock says how far it is.
func refineStage(st payload.Status, now time.Time) (at int, part float64, note string) {
	part, counted := partOf(st.Pending)
	part, does := PartOfRefining(progressNote(st.Pending), part)
	if counted == "" || len(st.Refinings) == 0 {
		return stageRefine, 0, ""
	}
	mixes := float64(max(1, len(st.Files), len(st.Refinings)))
	part = (float64(len(st.Refinings)-1) + part) / mixes
	if st.Time > 0 && !st.Search.Started.IsZero() {
		part = now.Sub(st.Search.Started).Seconds() / st.Time.Seconds()
	}
	return stageRefine, min(1, part), does
}

// PartOfRefining returns the completed fraction of one refinement and a description, given the note
// and the completed fraction of its activity. A trial counts only its own work.
func PartOfRefining(note string, part float64) (whole float64, does string) {
	const trialShare = 0.13
	does = "refining: "
	note, trial := strings.CutPrefix(note, payload.NoteTrial)
	if trial {
		part, does = trialShare*part, "trying refinement: "
	}
	switch note {
	case payload.NoteWriting:
		note = fileStages[stageText].does
	case payload.NoteGradients:
		note = "computing gradients"
	case payload.NoteJudging:
		note = "comparing with the unrefined model"
	}
	return part, does + note
}

// sayRefinings says once on how much text an answer is refined, and what has come of it.
func (p *Progress) sayRefinings(st payload.Status) {
	var lines []string
	for _, r := range st.Refinings {
		if r.Trial != nil && r.Trial.Gain >= payload.MinRefinementGain {
			lines = append(lines, fmt.Sprintf("refine  %v, so all blocks of %s are refined", r.Trial, r.ID))
		}
		if r.Verdict != nil && r.Verdict.Trial == nil {
			lines = append(lines, "refined configuration "+r.String())
		} else if r.Fits {
			lines = append(lines, fmt.Sprintf("refine  refining %s again on %s tokens, as many as the time limit allows", r.ID, Count(r.Tokens)))
		}
	}
	if st.NotRefined != "" {
		lines = append(lines, "note    refinement stopped: "+st.NotRefined)
	}
	p.sayOnce(lines)
}

// sayOnce says the lines that it has not said yet.
func (p *Progress) sayOnce(lines []string) {
	for _, line := range lines {
		if !slices.Contains(p.said, line) {
			p.said = append(p.said, line)
			p.Say("%s", line)
		}
	}
}

// healStage is like [fileStage] for healing, whose points are trained one after the other. Where
// several mixes compete, half of them go on after each comparison, with twice the steps.
func healStage(h *payload.Healing) (at int, part float64, note string) {
	if h == nil || h.Total == 0 {
		return stageHeal, 0, ""
	}
	done, total := (h.Done+len(h.Failed))*h.Steps, h.Total*h.Steps
	if h.Training != nil {
		done += h.Training.Step
	}
	part = float64(done) / float64(max(1, total))
	note = fmt.Sprintf("healing, %d of %d steps", done, total)
	if h.Mixes > 1 {
		part = (1 + part) / float64(2*h.Mixes)
		note += fmt.Sprintf(" for %d configurations", h.Mixes)
	}
	return stageHeal, part, note
}

// partOf returns which part of the running activities is done, and the same as text.
func partOf(list []payload.Pending) (part float64, text string) {
	done, total, unit := pendingProgress(list)
	if total == 0 {
		return 0, ""
	}
	return float64(done) / float64(total), fmt.Sprintf(", %s of %s %s", Count(done), Count(total), unit)
}

// sayModel names the model and the space of a run once they are known.
func (p *Progress) sayModel(st payload.Status) {
	if st.Prepared == nil || p.model {
		return
	}
	p.model = true
	p.Say("model   %s; %s", st.Prepared.Model, st.Prepared.SpaceText)
}

// sayEnd says once why a search has ended.
func (p *Progress) sayEnd(st payload.Status) {
	if st.Phase == payload.PhaseSearch || p.ended {
		return
	}
	p.ended = true
	p.Say("ended   the search finished because %s", payload.WhyEnded(st.Search.Ended))
}
