package speed

import (
	"context"
	"fmt"
	"math"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Table holds the measured times of a model and of the levels of its units: the content of a run's
// speed.json.
type Table struct {
	Dense objective.Times `json:"dense"` // of the whole model, every unit at its first level
	// Levels is what each level of each unit adds to Dense, mostly less than 0, in the order of the
	// space.
	Levels [][]objective.Times `json:"levels"`
	// Least is of the smallest model that was measured. No candidate counts as faster: where little
	// is left, the errors of the parts can be larger than the rest.
	Least objective.Times `json:"least"`
}

// Of returns the times of a candidate: the sum of its parts, but no less than Least. A nil table
// gives none.
func (t *Table) Of(c search.Candidate) objective.Times {
	return t.OfIn(&search.Space{Units: make([]search.Unit, len(c))}, c)
}

// OfIn is like Of for a space that may have shared units, which save no time in dropped layers.
func (t *Table) OfIn(s *search.Space, c search.Candidate) objective.Times {
	if t == nil {
		return objective.Times{}
	}
	sum := t.Dense
	for u, l := range c {
		part := t.Levels[u][l]
		if len(s.Units[u].Owners) > 0 {
			part = objective.Times{Prefill: s.Remaining(c, u, part.Prefill), Decode: s.Remaining(c, u, part.Decode)}
		}
		sum = plus(sum, part)
	}
	return objective.Times{Prefill: max(sum.Prefill, t.Least.Prefill), Decode: max(sum.Decode, t.Least.Decode)}
}

func plus(a, b objective.Times) objective.Times {
	return objective.Times{Prefill: a.Prefill + b.Prefill, Decode: a.Decode + b.Decode}
}

// Search is what [Levels] measures the levels of: a space of a model that is loaded.
type Search struct {
	Slot  *evaluator.Slot
	Space *search.Space
	// Levels returns the levels of a candidate, which need no bank.
	Levels func(search.Candidate) (level.Assignment, error)
	Window []int32 // tokens of the prompt that the evaluator is timed on
	// Command measures GGUF files, which are written in a temporary folder beside Path. If it is
	// empty, the evaluator itself is timed.
	Command, Path string
}

// Levels measures how long a model takes with each level of a search's space. Errors of the command
// are [fault.ErrJob].
func Levels(ctx context.Context, s Search, report payload.Reporter) (*Table, error) {
	if s.Command == "" {
		load, err := s.engine(ctx)
		if err != nil {
			return nil, err
		}
		return measureLevels(s.Space, load, report)
	}
	dir, discard, err := durable.Stage(s.Path)
	if err != nil {
		return nil, fault.Job("speed: --speed-command: %w", err)
	}
	defer discard()
	return measureLevels(s.Space, s.command(ctx, dir), report)
}

// variant returns a candidate as a variant of the model.
func (s Search) variant(c search.Candidate) (model.Variant, error) {
	levels, err := s.Levels(c)
	if err != nil {
		return nil, err
	}
	return s.Slot.Variant(levels, nil)
}

// timer measures a model once.
type timer func() (objective.Times, error)

// loadTimer makes a candidate ready to be measured. It may free the one that it loaded before under
// the same name.
type loadTimer func(name string, c search.Candidate) (timer, error)

// timeRounds is the number of times that a level is measured, in turn with the dense model. The
// shortest time counts, since other work of the machine only ever adds to it.
//
// Sums of such differences predicted llama.cpp's decoding of random mixes within 10 %, and its
// prefill within 6 % up to 1.7 times the dense model's speed; beyond that SmolLM2-135M was up to 28
// % faster than predicted and the builtin model 15 % slower. So a bonus for blocks that are left
// out as a whole would help one model and harm the other. Times of 64 generated tokens were too
// short: predictions from them were wrong by up to 28 %.
const timeRounds = 3

// measureLevels measures each level once for all units of a shape: all of them get the level, and
// each has an equal part in the difference from the dense model.
func measureLevels(s *search.Space, load loadTimer, report payload.Reporter) (*Table, error) {
	shapes := sameShapes(s)
	progress := payload.Progress{Total: 1, Unit: "measurements", Note: "measuring speed"}
	for _, units := range shapes {
		progress.Total += int64(len(s.Units[units[0]].Levels) - 1)
	}
	report(progress)
	dense, err := load("dense", make(search.Candidate, len(s.Units)))
	if err != nil {
		return nil, err
	}
	table := &Table{Levels: make([][]objective.Times, len(s.Units))}
	compare := func(c search.Candidate) (share, error) {
		changed, err := load("changed", c)
		if err != nil {
			return share{}, err
		}
		var before, after objective.Times
		for range timeRounds {
			if err := shorten(&before, dense); err != nil {
				return share{}, err
			}
			if err := shorten(&after, changed); err != nil {
				return share{}, err
			}
		}
		table.Dense = shorter(table.Dense, before)
		progress.Done++
		report(progress)
		return share{float64(after.Prefill)/float64(before.Prefill) - 1, float64(after.Decode)/float64(before.Decode) - 1}, nil
	}
	parts := make([][]share, len(shapes)) // of one unit, for each shape and level
	smallest := make(search.Candidate, len(s.Units))
	for i, units := range shapes {
		parts[i] = make([]share, len(s.Units[units[0]].Levels))
		last := len(parts[i]) - 1
		for l := 1; l <= last; l++ {
			c := make(search.Candidate, len(s.Units))
			for _, u := range units {
				c[u] = l
			}
			all, err := compare(c)
			if err != nil {
				return nil, err
			}
			parts[i][l] = share{all.prefill / float64(len(units)), all.decode / float64(len(units))}
		}
		for k, u := range units {
			if k > 0 || len(s.Units[u].Modules) > 0 { // One sub-block of each kind stays, or the first layer.
				smallest[u] = last
			}
		}
	}
	least, err := compare(smallest)
	if err != nil {
		return nil, err
	}
	table.Least = plus(table.Dense, least.of(table.Dense))
	for i, units := range shapes {
		levels := make([]objective.Times, len(parts[i]))
		for l, part := range parts[i] {
			levels[l] = part.of(table.Dense)
		}
		for _, u := range units {
			table.Levels[u] = levels
		}
	}
	return table, nil
}

// share is a difference from the times of the dense model, relative to them. Times that are
// measured in turn keep their ratio where the whole machine is slower for a while.
type share struct{ prefill, decode float64 }

// of returns the difference in nanoseconds.
func (s share) of(dense objective.Times) objective.Times {
	return objective.Times{Prefill: int64(math.Round(s.prefill * float64(dense.Prefill))), Decode: int64(math.Round(s.decode * float64(dense.Decode)))}
}

// sameShapes returns the units of each shape, in the order of their first units.
func sameShapes(s *search.Space) (shapes [][]int) {
	at := map[string]int{}
	for i, u := range s.Units {
		key := fmt.Sprint(u.Group, " ", u.Params, " ", len(u.Levels))
		n, ok := at[key]
		if !ok {
			n = len(shapes)
			at[key], shapes = n, append(shapes, nil)
		}
		shapes[n] = append(shapes[n], i)
	}
	return shapes
}

// shorten measures once and keeps the shorter times.
func shorten(best *objective.Times, measure timer) error {
	t, err := measure()
	*best = shorter(*best, t)
	return err
}

// shorter returns the shorter of two times, each for itself. 0 stands for none.
func shorter(a, b objective.Times) objective.Times {
	if a == (objective.Times{}) {
		return b
	}
	return objective.Times{Prefill: min(a.Prefill, b.Prefill), Decode: min(a.Decode, b.Decode)}
}
