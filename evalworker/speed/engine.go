package speed

import (
	"context"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// engine measures how fast the evaluator itself is: a window as the prompt, and the first
// prediction of a text as a generated token, since both read every weight once for a few products.
// The head counts for the generated token alone, as in a runtime.
func (s Search) engine(ctx context.Context) (loadTimer, error) {
	took := func(v model.Variant, window []int32) (time.Duration, error) {
		elapsed := machine.Stopwatch()
		err := score(ctx, s.Slot, [][]int32{window}, nil, v)
		return elapsed(), err
	}
	var head time.Duration
	none := model.Variant{}
	for _, sub := range s.Slot.Config().SubBlocks() {
		none[sub] = model.Replacement{Name: search.LevelDrop}
	}
	for range timeRounds + 1 { // the first decodes the head
		t, err := took(none, s.Window)
		if err != nil {
			return nil, err
		}
		if head == 0 || t < head {
			head = t
		}
	}
	return func(_ string, c search.Candidate) (timer, error) {
		v, err := s.variant(c)
		if err != nil {
			return nil, err
		}
		measure := func() (objective.Times, error) {
			prompt, err := took(v, s.Window)
			if err != nil {
				return objective.Times{}, err
			}
			token, err := took(v, s.Window[:2])
			return objective.Times{Prefill: max(1, (prompt-head).Nanoseconds()/int64(len(s.Window))), Decode: token.Nanoseconds()}, err
		}
		_, err = measure() // decodes the weights
		return measure, err
	}, nil
}

// score scores candidates. It fails if a candidate has no finite score.
func score(ctx context.Context, s *evaluator.Slot, windows [][]int32, t evaluator.Teacher, candidates ...model.Variant) error {
	outcomes, err := s.Score(ctx, windows, t, candidates, nil)
	if err != nil {
		return err
	}
	for _, o := range outcomes {
		if o.Err != nil {
			return o.Err
		}
	}
	return nil
}
