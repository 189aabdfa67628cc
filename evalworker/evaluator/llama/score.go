package llama

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// teacher says what a variant was asked to predict. The predictions themselves, a number a word and
// position, are in the child; if they have gone, they are computed again.
type teacher struct {
	of      model.Variant
	key     string
	words   int
	windows map[string]int // length by key
}

// Bytes implements [evaluator.Teacher].
func (t *teacher) Bytes() (n int64) {
	for _, length := range t.windows {
		n += int64(4*t.words) * int64(length-1)
	}
	return n
}

// Only implements [evaluator.Teacher].
func (t *teacher) Only(window []int32) evaluator.Teacher {
	one := *t
	one.windows = map[string]int{evaluator.WindowKey(window): len(window)}
	return &one
}

// TeacherBytes implements [evaluator.Evaluator].
func (m *Model) TeacherBytes(n int) int64 { return int64(4*m.config.Vocab) * int64(n-1) }

// Join implements [evaluator.Evaluator].
func (m *Model) Join(teachers ...evaluator.Teacher) evaluator.Teacher {
	all := &teacher{words: m.config.Vocab, windows: map[string]int{}}
	for _, t := range teachers {
		maps.Copy(all.windows, t.(*teacher).windows)
	}
	return all
}

// Teach implements [evaluator.Evaluator].
func (m *Model) Teach(ctx context.Context, windows [][]int32, v model.Variant, progress func(done int)) (evaluator.Teacher, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	t := &teacher{of: v, words: m.config.Vocab, windows: map[string]int{}}
	for _, unit := range slices.Sorted(maps.Keys(v)) {
		t.key += unit + " " + v[unit].Key() + "\n"
	}
	for i, w := range windows {
		t.windows[evaluator.WindowKey(w)] = len(w)
		if err := m.teach(ctx, t, w); err != nil {
			return nil, err
		}
		if progress != nil {
			progress(i + 1)
		}
	}
	return t, nil
}

// teach has the child keep the predictions for a window.
func (m *Model) teach(ctx context.Context, t *teacher, window []int32) error {
	if err := m.apply(ctx, t.of); err != nil {
		return err
	}
	return m.child.Call(ctx, llama.MethodTeach, llama.TeachArgs{Key: t.key + evaluator.WindowKey(window), Window: window}, &llama.None{})
}

// Score implements [evaluator.Evaluator].
func (m *Model) Score(ctx context.Context, windows [][]int32, t evaluator.Teacher, variants []model.Variant, progress func(done int)) ([]evaluator.Outcome, error) {
	starts := slices.Repeat([]int{1}, len(windows))
	var from *teacher
	if t != nil {
		from = t.(*teacher)
		for i, w := range windows {
			if from.windows[evaluator.WindowKey(w)] == 0 {
				return nil, fmt.Errorf("window %d is not one that the teacher was taught", i)
			}
		}
	}
	return m.score(ctx, windows, starts, from, variants, progress)
}

// ScoreContinuations implements [evaluator.Evaluator].
func (m *Model) ScoreContinuations(ctx context.Context, windows [][]int32, starts []int, variants []model.Variant, progress func(done int)) ([]evaluator.Outcome, error) {
	return m.score(ctx, windows, starts, nil, variants, progress)
}

// score scores the tokens of each window from the index in starts on.
func (m *Model) score(ctx context.Context, windows [][]int32, starts []int, t *teacher, variants []model.Variant, progress func(done int)) ([]evaluator.Outcome, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	outcomes := make([]evaluator.Outcome, len(variants))
	for i, v := range variants {
		for j := range windows {
			s, err := m.scoreWindow(ctx, windows[j:], t, v)
			if died(err) { // for another reason than this candidate, perhaps
				s, err = m.scoreWindow(ctx, windows[j:], t, v)
			}
			if err == nil {
				err = add(&outcomes[i], s, starts[j])
			}
			if died(err) || errors.Is(err, fault.ErrNotFinite) {
				outcomes[i] = evaluator.Outcome{Err: fmt.Errorf("window %d: %w", j, err)}
				break
			}
			if err != nil {
				return nil, err
			}
			if progress != nil {
				progress(i*len(windows) + j + 1)
			}
		}
	}
	return outcomes, nil
}

// scoreWindow scores a variant on the first of some windows. If the child no longer has the teacher's
// predictions for it, they are computed again for all, those that are due next at last, which so stay
// the longest.
func (m *Model) scoreWindow(ctx context.Context, windows [][]int32, t *teacher, v model.Variant) (s llama.Scored, err error) {
	a := llama.ScoreArgs{Window: windows[0], Rows: m.counted, TaughtRows: m.counted}
	if t != nil {
		a.Key = t.key + evaluator.WindowKey(a.Window)
	}
	for range 2 {
		if err := m.apply(ctx, v); err != nil {
			return s, err
		}
		s = llama.Scored{}
		if err := m.child.Call(ctx, llama.MethodScore, a, &s); err != nil || !s.Untaught {
			return s, err
		}
		for _, w := range slices.Backward(windows) {
			if err := m.teach(ctx, t, w); err != nil {
				return s, err
			}
		}
	}
	return s, errors.New("there is not enough memory for the original model's predictions on even one window")
}

// add adds the scores of a window, from a token on, to an outcome.
func add(o *evaluator.Outcome, s llama.Scored, start int) error {
	w := evaluator.WindowScore{Tokens: len(s.NLL) - (start - 1)}
	for _, x := range s.NLL[start-1:] {
		w.NLL += x
	}
	if s.KL != nil {
		kl := make([]float32, len(s.KL))
		for i, x := range s.KL {
			w.KL += x
			kl[i] = float32(x)
		}
		o.KL, o.SameTop = append(o.KL, kl), append(o.SameTop, s.SameTop)
	}
	if math.IsNaN(w.NLL+w.KL) || math.IsInf(w.NLL+w.KL, 0) {
		return fault.NotFinite("the model's output is not finite")
	}
	o.Windows = append(o.Windows, w)
	return nil
}
