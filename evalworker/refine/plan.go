package refine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Plan notes a verdict in the run's folder and returns the next refining, which it writes there
// too. Every answer is first refined on the tokens that the job names. While there is time left,
// all are refined again on as many as fit, if that is at least twice as many. Calling it again
// changes nothing.
//
// Unless the job has a time limit or names a number of tokens, a refinement begins with a trial. It
// continues only if the trial predicts enough gain, or if the run is later resumed with one of these.
func Plan(ctx context.Context, h *host.Host, in payload.PlanRefiningInput) (out payload.PlanRefiningResult, err error) {
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return out, err
	}
	p := planner{run: r, timed: in.Left > 0}
	if p.job, err = r.Job.Limited(r.Folder); err != nil {
		return out, err
	}
	if p.all, err = r.ReadRefinings(); err != nil {
		return out, err
	}
	if in.Verdict != nil {
		if err := p.note(in.Judged, in.Verdict); err != nil {
			return out, err
		}
	}
	if p.answers, err = results.Answers(r); err != nil {
		return out, err
	}
	p.answers = slices.DeleteFunc(p.answers, func(c search.Candidate) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(r.Assignment(c))), Improves)
	})
	if err := p.overrule(); err != nil {
		return out, err
	}
	if out.Next = p.next(); out.Next != nil || len(p.answers) == 0 {
		return out, nil
	}
	if err := durable.RemoveAll(filepath.Join(r.Folder, jobdir.Refining)); err != nil {
		return out, fmt.Errorf("refine: %w", err)
	}
	s, err := h.Slot(ctx, r)
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	windows := 0
	if windows, out.Note = p.windows(s, in.Left, in.Verdict != nil && in.Judged >= len(p.answers)); windows == 0 {
		return out, nil
	}
	if err := p.add(s, windows); err != nil {
		return out, err
	}
	out.Next = p.next()
	return out, nil
}

// planner is a call of [Plan].
type planner struct {
	run     *rundir.Run
	job     jobs.Run // with the settings that the run was resumed with
	timed   bool     // The run has a time limit.
	all     rundir.Refinings
	answers []search.Candidate
}

// forced reports whether the user wants refinement whatever it gains.
func (p *planner) forced() bool { return p.timed || p.job.ForcesRefinement() }

// firstWindows returns the number of windows for the first round. A request for about as many tokens
// as a trial has used gets exactly those, so that --refine 16k continues a trial on 16,384 tokens.
func (p *planner) firstWindows() int {
	if !p.job.ForcesRefinement() {
		return len(p.run.Prepared.Calibration)
	}
	n := int(p.job.RefineTokens()) / p.run.Prepared.SeqLen
	for _, r := range p.all {
		if w := r.Windows(); r.TrialBlocks > 0 && max(n-w, w-n) <= max(1, w/10) {
			return w
		}
	}
	return n
}

// overrule lets the refinements continue that their trials have stopped, if the user forces that.
func (p *planner) overrule() error {
	changed := false
	for _, r := range p.all {
		if r.Stopped() && p.forced() && r.Windows() == p.firstWindows() {
			r.Trial.Stopped, changed = false, true
		}
	}
	if !changed {
		return nil
	}
	return p.run.WriteRefinings(p.all)
}

// stopNote says which answers their trials have left unrefined.
func (p *planner) stopNote() string {
	var best *payload.RefinementTrial
	stopped := 0
	for _, c := range p.answers {
		t := p.all.Trial(p.run.Phenotype(c))
		if t == nil || !t.Stopped {
			continue
		}
		stopped++
		if best == nil || t.Gain > best.Gain {
			best = t
		}
	}
	switch {
	case best == nil:
		return ""
	case len(p.answers) == 1:
		return best.String()
	}
	return fmt.Sprintf("%d of %d sizes would gain too little; at best, %v", stopped, len(p.answers), best)
}

// note stores a verdict, and removes the levels of the forms that have lost.
func (p *planner) note(number int, v *payload.Verdict) error {
	if number < 0 || number >= len(p.all) {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("refine: %s has no entry %d", jobdir.Refinings, number))
	}
	judged := &p.all[number]
	if v.Trial != nil {
		judged.Trial = new(*v.Trial)
		return p.run.WriteRefinings(p.all)
	}
	judged.Verdict = v
	best := p.all.Best(judged.Levels)
	if best == judged { // what is known of the point's answers is about other weights
		if err := results.RemoveCheck(p.run.Folder, front.PointID(judged.Levels)); err != nil {
			return err
		}
	}
	if err := p.run.WriteRefinings(p.all); err != nil {
		return err
	}
	for i, r := range p.all {
		if r.Levels == judged.Levels && r.Verdict != nil && best != &p.all[i] {
			_ = durable.RemoveAll(p.run.RefinedDir(r.Bank)) // Windows keeps files that are mapped
		}
	}
	return nil
}

// of returns the refinings of a mix. A stopped one does not count if the user forces refinement.
func (p *planner) of(c search.Candidate) rundir.Refinings {
	levels := p.run.Phenotype(c)
	return slices.DeleteFunc(slices.Clone(p.all), func(r rundir.Refining) bool {
		return r.Levels != levels || r.Stopped() && p.forced()
	})
}

// next returns the first refining of an answer that has work left, or nil.
func (p *planner) next() *payload.Refining {
	for i, r := range p.all {
		if r.Verdict == nil && !r.Stopped() && slices.ContainsFunc(p.answers, func(c search.Candidate) bool { return p.run.Phenotype(c) == r.Levels }) {
			return &payload.Refining{
				Number: i, ID: front.PointID(r.Levels), Tokens: int64(r.Windows() * p.run.Prepared.SeqLen),
				Fits: p.timed && len(p.of(r.Candidate)) > 1, Trial: r.Trial,
			}
		}
	}
	return nil
}

// writingCost is the time for a token that the model has to write first, relative to the time for
// one that is there. The first refining also has work that more text does not add to, which leaves
// a margin.
const writingCost = 1.25

// windows returns the number of windows to refine the answers on next. If it is 0, a note may say
// why. spent says that the time has just gone into more text.
func (p *planner) windows(s *evaluator.Slot, left time.Duration, spent bool) (n int, note string) {
	r, c := p.run, s.Config()
	switch {
	case !evaluator.InEngine(c):
		return 0, "refinement needs the built-in engine, which does not support this model"
	case r.Prepared.Evaluator != "" && !p.forced():
		return 0, "refinement runs on the CPU, which is slow compared with llama.cpp on a GPU; request it with --time or --refine 16k"
	}
	first := p.firstWindows()
	if slices.ContainsFunc(p.answers, func(c search.Candidate) bool { return p.lacks(c, first) }) {
		return first, ""
	}
	if !p.timed {
		return 0, p.stopNote()
	}
	most, seconds := 0, 0.0 // windows so far, and the time for a window of all answers
	for _, answer := range p.answers {
		done := p.of(answer)
		last := done[len(done)-1]
		if last.Verdict.Failed != "" {
			return 0, ""
		}
		if len(done) > 1 && p.all.Best(last.Levels) != nil && p.all.Best(last.Levels).Bank != last.Bank {
			return 0, "more calibration data did not improve the file, so the remaining time is not used"
		}
		most, seconds = max(most, last.Windows()), seconds+last.Verdict.Seconds/float64(last.Windows())
	}
	n = int(min(left.Seconds()/(writingCost*seconds), float64(jobs.MostRefineTokens/r.Prepared.SeqLen)))
	if !spent && 2*most*r.Prepared.SeqLen <= jobs.MostRefineTokens {
		note = fmt.Sprintf("refining on twice as much text would take about %v, more than is left of --time", time.Duration(2*float64(most)*writingCost*seconds+1)*time.Second)
	}
	if _, free, known := machine.DiskOf(r.Folder); known && int64(n) > free/2/stateBytes(c, int64(r.Prepared.SeqLen)) {
		n = int(free / 2 / stateBytes(c, int64(r.Prepared.SeqLen)))
		note = "the disk has no room for the hidden states of more text"
	}
	if n < 2*most {
		return 0, note
	}
	return n, ""
}

// lacks reports whether no refinement of a mix on at least so many windows is planned.
func (p *planner) lacks(c search.Candidate, windows int) bool {
	return !slices.ContainsFunc(p.of(c), func(r rundir.Refining) bool { return r.Windows() >= windows })
}

// add plans a refining on so many windows for each answer that lacks one.
func (p *planner) add(s *evaluator.Slot, windows int) error {
	r := p.run
	if windows > len(r.Prepared.Calibration) {
		if err := keepFurther(r, s); err != nil {
			return err
		}
	}
	given, err := givenWindows(r)
	if err != nil {
		return err
	}
	given = given[:min(windows, len(given))]
	for _, c := range p.answers {
		if !p.lacks(c, windows) {
			continue
		}
		next := rundir.Refining{Candidate: c, Levels: r.Phenotype(c), Given: len(given), Written: windows - len(given), Head: true}
		if !p.forced() {
			next.TrialBlocks = trialBlocks(s.Config(), r.Assignment(c))
		}
		if next.TrialBlocks > 0 && r.Costs != nil {
			next.FixedShare = fixedShare(r.Space.Units, r.Costs.Costs(), c, slices.Concat(rebuilt(s.Config(), r.Assignment(c))...))
		}
		about := fmt.Appendf(nil, "%s %s %s %d %d", r.Prepared.BankID(), r.Prepared.Numerics, next.Levels, next.Written, r.Job.Seed)
		about = fmt.Appendf(about, " head %d", next.TrialBlocks)
		next.Bank = *r.Prepared.Bank
		next.Bank.Calibration = durable.Digest(about, corpus.Windows{Tokens: given}.Encode())
		next.Bank.Operators += " " + Version
		p.all = append(p.all, next)
	}
	return r.WriteRefinings(p.all)
}

// furtherFile returns the path of the windows of a run's text that are for calibration, beyond
// those that its levels were built on.
func furtherFile(r *rundir.Run) string { return filepath.Join(r.Folder, jobdir.Tokens, "further") }

// keepFurther writes those windows, unless they are there. A text that is gone or has changed has
// none.
func keepFurther(r *rundir.Run, s *evaluator.Slot) error {
	if _, err := os.Stat(furtherFile(r)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	job := r.Job
	job.CalibrationTokens, job.TextDigest, job.HeldOutText = jobs.MostRefineTokens, r.Prepared.Text, ""
	var further corpus.Windows
	if split, _, _, err := r.Prepared.Reading.ForRun(s.Checkpoint, job); err == nil {
		further.Tokens = split.Calibration.Tokens[min(len(r.Prepared.Calibration), split.Calibration.Len()):]
	}
	return durable.Write(furtherFile(r), further.Encode())
}

// givenWindows returns all windows of a run's text that it may refine on.
func givenWindows(r *rundir.Run) ([][]int32, error) {
	first, err := r.Windows(rundir.PartCalibration)
	if err != nil {
		return nil, err
	}
	data, err := os.ReadFile(furtherFile(r))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("refine: %w", err)
	}
	further, err := corpus.Decode(data, make([]int, len(data)/4/r.Prepared.SeqLen), r.Prepared.SeqLen)
	if err != nil {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("refine: %s: %w", furtherFile(r), err))
	}
	return append(first.Tokens, further.Tokens...), nil
}
