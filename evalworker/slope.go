package evalworker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
)

// differentiate scores a trial and computes the slope of the KL divergence towards every level of
// the space or, if levels are built only when they are asked for, towards the dense weights of
// every unit. All windows are differentiated together: sums over parts would depend on the parts.
func (g *scorer) differentiate(ctx context.Context, t *pendingTrial) error {
	by, err := g.w.host.Pool.Differentiable(g.slot)
	if err != nil {
		return err
	}
	variants, err := host.Variants(g.run, by, []level.Assignment{t.levels}, g.bank)
	if err != nil {
		return err
	}
	units := map[string]int{} // by module
	slope := make([][]float64, len(g.run.Space.Units))
	for u := range g.run.Space.Units {
		slope[u] = make([]float64, len(g.toward(u)))
		for _, module := range g.run.Space.Units[u].Parts() {
			units[module] = u
		}
	}
	began := time.Now()
	t.score = rundir.Score{Digest: t.score.Digest, Windows: t.score.Windows}
	windows := g.part.Pick(t.windows).Tokens
	teacher, err := by.Teacher(ctx, windows, func() { g.report(g.progress) })
	if err != nil {
		return err
	}
	want := func(module string) bool { _, ok := units[module]; return ok }
	value, err := by.Gradient(ctx, windows, variants[0], evaluator.Loss{Teacher: teacher}, want, func(module string, d evaluator.Gradient) error {
		g.progress.Note = module
		g.report(g.progress)
		return g.addSlope(slope[units[module]], t.candidate[units[module]], units[module], module, d)
	})
	if errors.Is(err, fault.ErrNotFinite) {
		return failTrial(g.run, t, err.Error(), g.out)
	}
	if err != nil {
		return err
	}
	t.score.Seconds = time.Since(began).Seconds()
	if by == g.slot {
		score.AddWindows(&t.score, value.Windows)
		g.progress.Done += int64(len(windows))
	} else if err := g.scoreAll(ctx, t); err != nil || t.score.Failed != "" { // by has others
		return err
	}
	g.out.Tokens += int64(len(windows) * g.run.Prepared.SeqLen)
	for _, row := range slope {
		t.score.Slope = append(t.score.Slope, make([]float32, len(row)))
		for i, x := range row {
			t.score.Slope[len(t.score.Slope)-1][i] = float32(x)
		}
	}
	return storeTrial(g.run, t, g.out)
}

// scoreAll adds the scores of a trial on all its windows. Only a failure is stored.
func (g *scorer) scoreAll(ctx context.Context, t *pendingTrial) error {
	variants, err := host.Variants(g.run, g.slot, []level.Assignment{t.levels}, g.bank)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(t.windows, g.slot.MaxTeacherWindows(g.run.Prepared.SeqLen)) {
		if err := g.scoreChunk(ctx, []*pendingTrial{t}, variants, chunk); err != nil {
			return err
		}
	}
	if t.score.Failed != "" {
		return storeTrial(g.run, t, g.out)
	}
	return nil
}

// toward returns the levels of a unit that a slope leads to.
func (g *scorer) toward(unit int) []level.Level {
	if g.run.Prepared.OnDemand() {
		return []level.Level{{}} // dense
	}
	return slices.Clone(g.run.Levels[unit])
}

// addSlope adds the slopes towards the levels of a module, which has the level at index now, to
// its unit's slopes.
func (g *scorer) addSlope(slope []float64, now, unit int, module string, d evaluator.Gradient) error {
	levels, err := price.LevelWeights(g.slot, g.bank, module, append(g.toward(unit), g.run.Levels[unit][now]))
	if err != nil {
		return err
	}
	last := len(levels) - 1
	changes, err := d.Inner(levels[last], levels[:last])
	if err != nil {
		return err
	}
	for i, x := range changes {
		slope[i] += x
	}
	return nil
}
