package engine

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

// WindowScore is the score of a model on one window.
type WindowScore struct {
	Tokens int // scored positions: all but the first, unless only a continuation is scored

	objective.Scores[float64] // sums over them, in nats
}

// Outcome is the result of one candidate.
type Outcome struct {
	Windows []WindowScore
	// With a teacher, for each window: the KL divergence at each scored position, and the number of
	// positions at which the teacher has the same most probable token.
	KL      [][]float32
	SameTop []int
	Routing Routing // of all windows; zero unless the teacher has the same experts
	// Err is set if there are no scores because a weight of the candidate or its output is NaN or
	// infinite. It then matches model.ErrNotFinite.
	Err error
}

// Score runs candidates over windows of tokens and returns an outcome for each, in order, with a
// score for each window. t may be nil; otherwise it must hold all of the windows, computed by a
// model of the same width, vocabulary and numerics. progress may be nil; otherwise it is called now and
// then with the number of (candidate, window) pairs done.
//
// Candidates share the computation of their common first sub-blocks and the teacher's part of the
// head. With a cache they also share it with candidates of earlier calls. No score depends on the
// other candidates or windows of the call. KL is exactly 0 if the candidate equals the teacher's
// model. Score returns ctx's error soon after ctx is done. It fails on windows that are shorter
// than 2 tokens, longer than Config.MaxPositions or contain a token outside the vocabulary, and on
// candidates that do not fit the model.
func (m *Model) Score(ctx context.Context, windows [][]int32, t *Teacher, candidates []model.Variant, progress func(done int)) ([]Outcome, error) {
	return m.score(ctx, windows, slices.Repeat([]int{1}, len(windows)), t, candidates, progress)
}

// ScoreContinuations is like [Model.Score] without a teacher, but the score of each window covers
// only its tokens from an index on, given those before it. The indices are at least 1 and less than
// the window's length.
func (m *Model) ScoreContinuations(ctx context.Context, windows [][]int32, starts []int, candidates []model.Variant, progress func(done int)) ([]Outcome, error) {
	return m.score(ctx, windows, starts, nil, candidates, progress)
}

// score scores the tokens of each window from the index in starts on.
func (m *Model) score(ctx context.Context, windows [][]int32, starts []int, t *Teacher, candidates []model.Variant, progress func(done int)) ([]Outcome, error) {
	plans := make([]plan, len(candidates))
	for i, c := range candidates {
		var err error
		if plans[i], err = m.plan(c); err != nil {
			return nil, err
		}
	}
	var teacher *teaching
	if t != nil {
		var err error
		if teacher, err = m.taught(t, windows); err != nil {
			return nil, err
		}
	}
	outcomes := make([]Outcome, len(candidates))
	for i := range outcomes {
		outcomes[i].Windows = make([]WindowScore, len(windows))
		if t != nil {
			outcomes[i].KL, outcomes[i].SameTop = make([][]float32, len(windows)), make([]int, len(windows))
		}
	}
	done := 0
	failed, err := m.evaluate(ctx, windows, teacher, plans, func(b *batch, f *output) error {
		for i, w := range b.windows {
			start := starts[b.first+i]
			score := WindowScore{Tokens: len(w) - start}
			for _, p := range f.out[b.start[i]:][start-1 : len(w)-1] {
				score.NLL += p.nll()
				score.KL += p.gap
			}
			var kl []float32
			var same int
			var routing Routing
			if teacher != nil {
				taught, blocks := teacher.windows[b.first+i], m.carries.routes.n
				kl, same = compare(f.out[b.start[i]:][start-1:len(w)-1], taught.top[start-1:])
				if t.mixture == (mixture{m.config.Experts, blocks}) {
					routing.add(f.routes[b.start[i]*blocks:], taught.routes)
				}
			}
			for _, c := range f.members {
				if teacher != nil {
					outcomes[c].KL[b.first+i], outcomes[c].SameTop[b.first+i] = kl, same
					outcomes[c].Routing.Choices += routing.Choices
					outcomes[c].Routing.Other += routing.Other
				}
				outcomes[c].Windows[b.first+i] = score
				if outcomes[c].Err == nil && (!finite(score.NLL) || !finite(score.KL)) {
					outcomes[c].Err = fault.NotFinite("engine: window %d: the model's output is not finite", b.first+i)
				}
			}
		}
		if done += len(f.members) * len(b.windows); progress != nil {
			progress(done)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, err := range failed {
		if err := cmp.Or(err, outcomes[i].Err); err != nil {
			outcomes[i] = Outcome{Err: err}
		}
	}
	return outcomes, nil
}

// compare returns the KL divergence at each position, and how many have the teacher's most probable
// token, which top holds.
func compare(out []prediction, top []int32) (kl []float32, same int) {
	kl = make([]float32, len(out))
	for i, p := range out {
		kl[i] = float32(p.gap)
		if p.top == top[i] {
			same++
		}
	}
	return kl, same
}

// LogProbs returns the log-probability under a candidate of each token of a window after the first,
// given the tokens before it: len(window)-1 numbers.
func (m *Model) LogProbs(ctx context.Context, window []int32, c model.Variant) ([]float32, error) {
	p, err := m.plan(c)
	if err != nil {
		return nil, err
	}
	probs := make([]float32, 0, len(window))
	failed, err := m.evaluate(ctx, [][]int32{window}, nil, []plan{p}, func(_ *batch, f *output) error {
		for i, p := range f.out[:len(window)-1] {
			if !finite(p.nll()) {
				return fault.NotFinite("engine: position %d: the model's output is not finite", i+1)
			}
			probs = append(probs, float32(-p.nll()))
		}
		return nil
	})
	if err == nil {
		err = failed[0]
	}
	if err != nil {
		return nil, err
	}
	return probs, nil
}

// finite reports whether x is neither NaN nor infinite.
func finite(x float64) bool { return !math.IsNaN(x) && !math.IsInf(x, 0) }
