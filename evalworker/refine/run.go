package refine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/selftext"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Do goes on with the refining of a run that has a number, and returns its verdict. After a time
// it ends at the next point from which nothing is lost, without a verdict; 0 is no limit. The run's
// bank must have the levels of the mix.
//
// A refinement that is on trial ends with a verdict that holds only the prediction.
// A mix whose refined form cannot be stored, or is not finite, gets a verdict that says so.
func Do(ctx context.Context, h *host.Host, r *rundir.Run, number int, limit time.Duration, report payload.Reporter) (*payload.Verdict, error) {
	all, err := r.ReadRefinings()
	if err != nil {
		return nil, err
	}
	if number < 0 || number >= len(all) {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("refine: %s has no entry %d", jobdir.Refinings, number))
	}
	if err := r.Space.Check(all[number].Candidate); err != nil {
		return nil, fault.Mark(fault.ErrCandidate, err)
	}
	held, err := h.Slot(ctx, r)
	if err != nil {
		return nil, err
	}
	defer h.Pool.Release(held)
	of := all[number]
	w := Work{Levels: r.Assignment(of.Candidate), Scratch: filepath.Join(r.Folder, jobdir.Refining), Memory: 2 * h.Options.Cache / int64(h.Options.Slots)}
	w.head, w.trialBlocks, w.onTrial = of.Head, of.TrialBlocks, of.OnTrial()
	if w.Slot, err = h.Pool.Differentiable(held); err != nil {
		return nil, err
	}
	if w.From, err = h.Bank(r); err != nil {
		return nil, err
	}
	if w.Into, err = h.OpenBank(r.RefinedDir(of.Bank), of.Bank); err != nil {
		return nil, err
	}
	v, err := w.verdict(ctx, h, r, all[:number+1], limit, report)
	switch {
	case errors.Is(err, fault.ErrJob), errors.Is(err, fault.ErrNotFinite): // the run has its file all the same
		v = &payload.Verdict{Failed: err.Error()}
	case err != nil || v == nil:
		return nil, err
	}
	continues := v.Trial != nil && !v.Trial.Stopped
	if number == len(all)-1 && !continues { // no other mix waits for the gradients
		_ = durable.RemoveAll(w.Scratch) // Plan tries again, if the run's own folder is this one
	}
	return v, nil
}

// verdict works on the last of some refinements and judges it. It returns nil if the time is up.
func (w Work) verdict(ctx context.Context, h *host.Host, run *rundir.Run, all rundir.Refinings, limit time.Duration, report payload.Reporter) (*payload.Verdict, error) {
	number, seqLen := len(all)-1, run.Prepared.SeqLen
	of := all[number]
	took := startClock(filepath.Join(w.Scratch, fmt.Sprintf("%06d", number)))
	r, err := w.begin(of.Windows(), seqLen, report)
	if err != nil {
		return nil, err
	}
	// The held-out windows are left for figures that no choice depends on.
	unseen, err := run.Windows(rundir.PartSearch)
	if err != nil {
		return nil, err
	}
	unseen = unseen.Pick(unseen.Spread(jobs.MinWindows))
	r.meter.total[stepWriting] = float64(workload.WritingPasses * of.Written * seqLen)
	r.meter.total[stepJudging] = float64(workload.JudgePasses * tokensOf(unseen.Tokens))
	if w.onTrial {
		r.meter.total[stepJudging] *= float64(r.end) / float64(r.config.Layers)
	}
	if r.Windows, err = windowsOf(ctx, run, of, w, took, r.meter); err != nil {
		return nil, err
	}
	r.meter.done[stepWriting] = r.meter.total[stepWriting]
	complete, err := r.run(ctx, func() bool { return took.save() > limit && limit > 0 })
	if err != nil || !complete {
		return nil, err
	}
	if w.onTrial {
		trial, err := r.predict(ctx, run, unseen.Tokens, of.FixedShare)
		return &payload.Verdict{Trial: trial}, err
	}
	v := &payload.Verdict{Seconds: took.seconds()}
	return v, r.judge(ctx, h, run, unseen, v, all)
}

// windowsOf returns the windows of a refining, some of which the model may have to write now.
func windowsOf(ctx context.Context, r *rundir.Run, of rundir.Refining, w Work, took *clock, m *meter) ([][]int32, error) {
	windows, err := givenWindows(r)
	if err != nil {
		return nil, err
	}
	if len(windows) < of.Given {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("refine: %s has too few windows", furtherFile(r)))
	}
	if windows = slices.Clip(windows[:of.Given]); of.Written == 0 {
		return windows, nil
	}
	path, seqLen := filepath.Join(w.Scratch, fmt.Sprint(of.Written), jobdir.Text), r.Prepared.SeqLen
	if _, err := os.Stat(path); err != nil {
		// A run that searched on the model's own text wrote it with the job's seed.
		o := selftext.Options{Texts: of.Written, Tokens: seqLen, Seed: ^r.Job.Seed, Like: &windows}
		err := selftext.Write(ctx, w.Slot, path, o, func(done int) {
			if done%(8*seqLen) == 0 {
				took.save()
			}
			m.at(stepWriting, float64(done)/float64(of.Written*seqLen), payload.NoteWriting)
		})
		if err != nil {
			return nil, err
		}
	}
	text, err := corpus.Read(path, "")
	if err != nil {
		return nil, err
	}
	written, err := text.Cut(w.Slot.Checkpoint, seqLen, of.Written)
	return append(windows, written.Tokens...), err
}

// judge sets the KL divergences in the verdict of the last of some refinements.
func (r *refiner) judge(ctx context.Context, h *host.Host, run *rundir.Run, unseen corpus.Windows, v *payload.Verdict, all rundir.Refinings) (err error) {
	kl := func(b *bank.Bank, pass float64) (float64, error) {
		variants, err := host.Variants(run, r.Slot, []level.Assignment{r.Levels}, b)
		if err != nil {
			return 0, err
		}
		s, err := score.Windows(ctx, h, r.Slot, unseen, variants[0], true, func(p payload.Progress) {
			r.meter.at(stepJudging, (pass+float64(p.Done)/float64(p.Total))/2, payload.NoteJudging)
		})
		if err != nil {
			return 0, err
		}
		return s.Means().KL.Value, nil
	}
	earlier, levels := all[:len(all)-1], all[len(all)-1].Levels
	if at := slices.IndexFunc(earlier, func(e rundir.Refining) bool { return e.Levels == levels && e.Verdict != nil && e.Verdict.Failed == "" }); at >= 0 {
		v.Before = earlier[at].Verdict.Before
	} else if v.Before, err = kl(r.From, 0); err != nil {
		return err
	}
	v.After, err = kl(r.Into, 1)
	return err
}

// clock adds up the time of a piece of work over its attempts, in a file.
type clock struct {
	path   string
	before float64 // seconds
	began  time.Time
}

func startClock(path string) *clock {
	c := &clock{path: path, began: time.Now()}
	_ = durable.ReadJSON(path, &c.before) // the first attempt has none
	return c
}

func (c *clock) seconds() float64 { return c.before + time.Since(c.began).Seconds() }

// save stores the time so far, and returns the part of this attempt.
func (c *clock) save() time.Duration {
	_ = durable.Write(c.path, durable.EncodeJSON(c.seconds())) // if the disk is full, the work says so
	return time.Since(c.began)
}

// stateBytes returns the disk space for the hidden states of so many tokens: those in use, the
// saved ones and their replacement.
func stateBytes(c model.Config, tokens int64) int64 { return 3 * evaluator.StreamBytes(c, tokens) }

// DiskBytes returns the disk space that refining on so many tokens takes while it lasts: for hidden
// states, and for half of each Gram matrix of gradients in 16 bits.
func DiskBytes(c model.Config, tokens int64) int64 {
	n := stateBytes(c, tokens)
	for _, m := range c.BranchModules() {
		n += int64(m.Rows/m.Count) * int64(runOf(m))
	}
	return n
}
