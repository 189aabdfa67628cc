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
func Plan(ctx context.Context, h *host.Host, in payload.PlanRefiningInput) (out payload.PlanRefiningResult, err error) {
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return out, err
	}
	p := planner{run: r}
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
	all     rundir.Refinings
	answers []search.Candidate
}

// note stores a verdict, and removes the levels of the forms that have lost.
func (p *planner) note(number int, v *payload.Verdict) error {
	if number < 0 || number >= len(p.all) {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("refine: %s has no entry %d", jobdir.Refinings, number))
	}
	judged := &p.all[number]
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

// of returns the refinings of a mix.
func (p *planner) of(c search.Candidate) rundir.Refinings {
	levels := p.run.Phenotype(c)
	return slices.DeleteFunc(slices.Clone(p.all), func(r rundir.Refining) bool { return r.Levels != levels })
}

// next returns the first refining of an answer that has no verdict yet, or nil.
func (p *planner) next() *payload.Refining {
	for i, r := range p.all {
		if r.Verdict == nil && slices.ContainsFunc(p.answers, func(c search.Candidate) bool { return p.run.Phenotype(c) == r.Levels }) {
			return &payload.Refining{Number: i, ID: front.PointID(r.Levels), Tokens: int64(r.Windows() * p.run.Prepared.SeqLen), Fits: len(p.of(r.Candidate)) > 1}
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
	case r.Prepared.Evaluator != "" && r.Job.Refine == jobs.RefineAuto && left == 0:
		return 0, "refinement runs on the CPU, which is slow compared with llama.cpp on a GPU; request it with --time or --refine 16k"
	}
	most, seconds := 0, 0.0 // windows so far, and the time for a window of all answers
	for _, answer := range p.answers {
		done := p.of(answer)
		if len(done) == 0 {
			if n = int(r.Job.RefineTokens()) / r.Prepared.SeqLen; r.Job.Refine == jobs.RefineAuto {
				n = len(r.Prepared.Calibration)
			}
			return n, ""
		}
		last := done[len(done)-1]
		if last.Verdict.Failed != "" {
			return 0, ""
		}
		if left > 0 && len(done) > 1 && p.all.Best(last.Levels) != nil && p.all.Best(last.Levels).Bank != last.Bank {
			return 0, "more calibration data did not improve the file, so the remaining time is not used"
		}
		most, seconds = max(most, last.Windows()), seconds+last.Verdict.Seconds/float64(last.Windows())
	}
	n = int(min(left.Seconds()/(writingCost*seconds), float64(jobs.MostRefineTokens/r.Prepared.SeqLen)))
	if left > 0 && !spent && 2*most*r.Prepared.SeqLen <= jobs.MostRefineTokens {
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
		if slices.ContainsFunc(p.of(c), func(done rundir.Refining) bool { return done.Windows() >= windows }) {
			continue
		}
		next := rundir.Refining{Candidate: c, Levels: r.Phenotype(c), Given: len(given), Written: windows - len(given)}
		about := fmt.Appendf(nil, "%s %s %s %d %d", r.Prepared.BankID(), r.Prepared.Numerics, next.Levels, next.Written, r.Job.Seed)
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
