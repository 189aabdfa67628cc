package ui

import (
	"math"
	"strings"
	"time"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TimeLeft estimates how many seconds a job still needs. A field is 0 if it is not known.
type TimeLeft struct {
	Step float64 `json:"step_seconds_left,omitempty"` // for the current step
	File float64 `json:"file_seconds_left,omitempty"` // until a run has its initial file
	Job  float64 `json:"seconds_left,omitempty"`      // until the job has its result, without the final check
}

// String returns the most far-reaching estimate in words, or "" if there is none.
func (t TimeLeft) String() string {
	switch {
	case t.Job > 0:
		return ShortDuration(seconds(t.Job))
	case t.File > 0:
		return ShortDuration(seconds(t.File)) + " until the initial file"
	case t.Step > 0:
		return ShortDuration(seconds(t.Step)) + " for this step"
	}
	return ""
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// TimeLeftOf estimates the time left from a single status, so that every command agrees on it. The
// workers measure the pace of the current step, and the later steps are scaled from that.
func TimeLeftOf(st payload.Status, now time.Time) (left TimeLeft) {
	step, ok := stepOf(st.Pending)
	if st.Blocks.Total > 0 {
		step, ok = stepOfBlocks(st)
	}
	if !ok || st.Paused || st.Stopping {
		return left
	}
	left.Step = math.Ceil(step.left * step.unitSeconds)
	switch {
	case st.Training != nil && st.Phase != payload.PhasePrepare:
		left.Job = left.Step
	case st.Healing != nil && st.Healing.Mixes <= 1 && step.Activity == workflows.ActivityTrain:
		h := st.Healing
		left.Job = step.seconds(1, float64(max(0, h.Total-h.Done-len(h.Failed)-1)*h.Steps))
	case st.Prepared == nil || st.Prepared.Work.Window == 0:
	case st.Phase == payload.PhaseBank:
		left.File = timeToFile(st, step)
		if st.Quick {
			left.Job = left.File
		}
	case st.Phase == payload.PhaseRefine && len(st.Refinings) > 0:
		left.Job = timeFromRefining(st, step, now)
	case st.Phase == payload.PhaseFinalists && !st.Heals && st.Group < len(st.GroupWork):
		left.Job = timeFromFinalists(st, step)
	}
	return left
}

// step is the work of all pending activities together.
type step struct {
	payload.Pending         // one whose pace is known
	total, left     float64 // units of its progress
	unitSeconds     float64 // with all running activities at work
}

// stepOf returns the current step, unless its pace is not known. Activities that have not begun
// are assumed to be as long as one that has.
func stepOf(pending []payload.Pending) (s step, ok bool) {
	running := 0.0
	for _, a := range pending {
		if a.Running {
			running++
		}
		if a.Running && a.UnitSeconds > 0 {
			s.Pending, ok = a, true
		}
	}
	if !ok {
		return s, false
	}
	for _, a := range pending {
		if a.Progress.Total == 0 {
			a.Progress.Total = s.Progress.Total
		}
		s.total += float64(a.Progress.Total)
		s.left += float64(max(0, a.Progress.Total-a.Progress.Done))
	}
	s.left = max(0, s.left-running/2) // On average, half of each current unit is done.
	s.unitSeconds = s.UnitSeconds / running
	return s, true
}

// stepOfBlocks is [stepOf] for a step with one activity for each block.
func stepOfBlocks(st payload.Status) (s step, ok bool) {
	running, b := 0.0, st.Blocks
	for _, a := range st.Pending {
		if a.Running {
			s.Pending = a
			running++
		}
	}
	if running == 0 || b.Seconds == 0 {
		return s, false
	}
	s.total, s.unitSeconds = float64(b.Total), b.Seconds/running
	s.left = max(0, float64(b.Total-b.Done)-running/2)
	return s, true
}

// seconds returns the time for the rest of the step and some later work, given the work of a unit.
// Work is counted as in [payload.Work].
func (s step) seconds(unit, later float64) float64 {
	return math.Ceil(s.unitSeconds * (s.left + later/unit))
}

// timeToFile returns the seconds until a run has its initial files.
func timeToFile(st payload.Status, s step) float64 {
	w, blocks := st.Prepared.Work, float64(st.Prepared.Blocks)
	models := float64(max(1, st.Prepared.Files))
	calibration, costs, build, write := w.Initial(st.Prepared.Files)
	switch {
	case st.Picked > 0:
		block := models * float64(w.Blocks) / blocks
		head := max(0, models*float64(w.Head)-block) // The progress counts it as one block.
		return s.seconds(block, head+write)
	case calibration == 0:
		return 0
	case s.Activity == workflows.ActivityMeasureCosts:
		return s.seconds(costs/s.total, build+write)
	}
	return s.seconds(calibration/blocks, costs+build+write)
}

// timeFromRefining returns the seconds until a run that is being refined has its result. Refinement
// counts its progress in the units of [payload.Work].
func timeFromRefining(st payload.Status, s step, now time.Time) float64 {
	onTrial := strings.HasPrefix(s.Progress.Note, payload.NoteTrial) // It may stop after the trial.
	if onTrial || s.Progress.Unit != payload.UnitWork {              // Older workers count each pass by itself.
		return 0
	}
	w, current := st.Prepared.Work, st.Refinings[len(st.Refinings)-1]
	others := max(0, len(st.Files)-1) // that are not yet refined on as much text
	for _, f := range st.Files {
		if f.ID != current.ID && f.Refined >= current.Tokens {
			others--
		}
	}
	_, _, _, write := w.Initial(1)
	round := s.seconds(1, write+float64(max(0, others))*(s.total+write))
	finalists := math.Ceil(float64(w.Finalists) * s.unitSeconds)
	if st.Time == 0 || current.Fits || st.Search == nil {
		return round + finalists
	}
	// The time limit cuts this round short, or leaves room for another one on at least twice the text.
	limit := max(0, (st.Time - now.Sub(st.Search.Started)).Seconds())
	if limit > round+2*s.total*s.unitSeconds {
		return 0 // That round is not planned yet.
	}
	return math.Ceil(min(round, limit)) + finalists
}

// timeFromFinalists returns the seconds until a run has measured its result and its baselines.
func timeFromFinalists(st payload.Status, s step) float64 {
	w, current := st.Prepared.Work, st.GroupWork[st.Group]
	window, later := float64(w.Window), 0.0
	for _, g := range st.GroupWork[st.Group+1:] {
		later += float64(g.Windows)*window + g.Models*float64(w.Blocks+w.Head)
	}
	const fewMatrices = 0.25 // of a model; below that, the time goes into reading their inputs
	switch {
	case s.Activity == workflows.ActivityEvaluate:
		return s.seconds(window, later)
	case current.Models < fewMatrices:
		return 0
	}
	later += current.Models*float64(w.Head) + float64(current.Windows)*window
	return s.seconds(current.Models*float64(w.Blocks)/s.total, later)
}

// countdown is the time left on the bar of a run.
type countdown struct {
	end, expires time.Time
	step         float64 // as in [TimeLeft]
}

// update takes a new estimate. Between two steps there is none, so the last one counts down until
// half of it has passed.
func (c *countdown) update(left TimeLeft, now time.Time) {
	c.step = left.Step
	if d := seconds(max(left.File, left.Job)); d > 0 {
		c.end, c.expires = now.Add(d), now.Add(d/2)
	}
}

// text returns the time left after a space, or "" if it is not known.
func (c countdown) text(now time.Time) string {
	switch {
	case now.Before(c.expires):
		return " " + ShortDuration(c.end.Sub(now)) + " left"
	case c.step > 0:
		return " " + TimeLeft{Step: c.step}.String()
	}
	return ""
}
