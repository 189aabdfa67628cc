package evalworker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// score scores trials on a slot and stores their scores.
func (w *Workbench) score(ctx context.Context, r *rundir.Run, part corpus.Windows, todo []*pendingTrial, out *payload.EvaluateResult, report Reporter) error {
	s, err := w.host.Slot(ctx, r)
	if err != nil {
		return err
	}
	defer w.host.Pool.Release(s)
	b, err := w.host.Bank(r)
	if err != nil {
		return err
	}
	g := scorer{w: w, run: r, slot: s, bank: b, part: part, out: out, report: report}
	g.progress.Unit = "windows"
	for _, t := range todo {
		g.progress.Total += int64(len(t.windows) - t.done())
	}
	// Sort candidates that share their first levels next to each other, so that they share
	// computation.
	todo = slices.Clone(todo)
	slices.SortStableFunc(todo, func(a, b *pendingTrial) int {
		return cmp.Or(slices.Compare(a.windows, b.windows), cmp.Compare(a.done(), b.done()), slices.Compare(a.candidate, b.candidate))
	})
	for len(todo) > 0 {
		if todo[0].slope {
			if err := g.differentiate(ctx, todo[0]); err != nil {
				return err
			}
			todo = todo[1:]
			continue
		}
		n := g.group(todo)
		if err := g.score(ctx, todo[:n]); err != nil {
			return err
		}
		todo = todo[n:]
	}
	return nil
}

// scorer scores the trials of one call of Evaluate.
type scorer struct {
	w        *Workbench
	run      *rundir.Run
	slot     *evaluator.Slot
	bank     *bank.Bank
	part     corpus.Windows
	out      *payload.EvaluateResult
	report   Reporter
	progress payload.Progress
}

const (
	// groupSeconds is the approximate time between two writes of scores, and so the most work that
	// an interruption can lose.
	groupSeconds = 10
	// groupSize is the maximum number of trials to score together. Larger groups would share little
	// more computation.
	groupSize = 16
)

// group returns how many trials, from the first on, to score together. They have the same windows
// and bank, and have been scored on the same number of them.
func (g *scorer) group(todo []*pendingTrial) int {
	most := min(g.affordable(1), groupSize, len(todo))
	n := 1
	for n < most && slices.Equal(todo[n].windows, todo[0].windows) && todo[n].done() == todo[0].done() && todo[n].refined == todo[0].refined {
		n++
	}
	return n
}

// affordable returns how many times the given number of windows can be evaluated in groupSeconds,
// at least 1.
func (g *scorer) affordable(windows int) int {
	return max(1, int(groupSeconds*g.slot.Speed/float64(windows*g.run.Prepared.SeqLen)))
}

// score scores a group of trials, some windows at a time, and stores them.
func (g *scorer) score(ctx context.Context, group []*pendingTrial) error {
	levels := make([]level.Assignment, len(group))
	for i, t := range group {
		levels[i] = t.levels
	}
	candidates, err := host.Variants(g.run, g.slot, levels, cmp.Or(group[0].refined, g.bank))
	if err != nil {
		return err
	}
	if g.out.Scored > 0 {
		g.progress.Note = fmt.Sprintf("%d candidates stored", g.out.Scored)
	}
	stored := time.Now()
	for windows := group[0].windows[group[0].done():]; len(windows) > 0; {
		chunk := windows[:min(g.affordable(len(group)), g.slot.MaxTeacherWindows(g.run.Prepared.SeqLen), len(windows))]
		if err := g.scoreChunk(ctx, group, candidates, chunk); err != nil {
			return err
		}
		if windows = windows[len(chunk):]; len(windows) == 0 || time.Since(stored).Seconds() < groupSeconds {
			continue
		}
		stored = time.Now()
		for _, t := range group {
			if err := writePartial(g.run, t.score); err != nil {
				return err
			}
		}
	}
	for i, t := range group {
		if t.score.Failed == "" {
			if err := g.measure(ctx, t, candidates[i]); err != nil {
				return err
			}
		}
		if err := storeTrial(g.run, t, g.out); err != nil {
			return err
		}
	}
	return nil
}

// scoreChunk scores the trials of a group that have not failed on a chunk of windows and adds these
// scores.
func (g *scorer) scoreChunk(ctx context.Context, group []*pendingTrial, candidates []model.Variant, chunk []int) error {
	var live []*pendingTrial
	var scored []model.Variant
	for i, t := range group {
		if t.score.Failed == "" {
			live, scored = append(live, t), append(scored, candidates[i])
		}
	}
	windows := g.part.Pick(chunk).Tokens
	teacher, err := g.slot.Teacher(ctx, windows, func() { g.report(g.progress) })
	if err != nil {
		return err
	}
	elapsed, first := machine.Stopwatch(), g.progress.Done
	outcomes, err := g.slot.Score(ctx, windows, teacher, scored, func(done int) {
		g.progress.Done = first + int64(done)
		g.report(g.progress)
	})
	if err != nil {
		return err
	}
	took := elapsed().Seconds()
	for i, o := range outcomes {
		live[i].add(o, took/float64(len(live)))
	}
	if tokens := len(live) * len(windows) * g.run.Prepared.SeqLen; tokens > 0 {
		g.out.Tokens += int64(tokens)
		g.slot.Speed = float64(tokens) / took
		g.w.link.SetSpeed(g.slot.Speed)
	}
	return nil
}

// done returns the number of windows that have scores.
func (t *pendingTrial) done() int { return len(t.score.Tokens) }

// add adds the outcome on further windows.
func (t *pendingTrial) add(o evaluator.Outcome, seconds float64) {
	if o.Err != nil {
		t.score = rundir.Score{Digest: t.score.Digest, Windows: t.score.Windows, Failed: o.Err.Error()}
		return
	}
	score.AddWindows(&t.score, o.Windows)
	if t.final {
		score.AddPositions(&t.score, o)
	}
	t.score.Seconds += seconds
}
