package shrink

import (
	"cmp"
	"slices"
)

// Stage is one training, which may also prune. Jobs store their stages as JSON.
type Stage struct {
	Name string `json:"name"` // unique in its plan, and usable as a file name
	Does string `json:"does"` // for people
	// From names the stages that this one may start from; empty: the base model. It takes the one
	// with the lowest validation loss, after skipping Rank better ones.
	From []string `json:"from,omitempty"`
	Rank int      `json:"rank,omitempty"`

	Shape   Shape `json:"shape,omitzero"`
	Steps   int   `json:"steps"`
	Pruning int   `json:"pruning,omitempty"` // number of first steps in which the model reaches Shape
	Cooling int   `json:"cooling,omitempty"` // number of last steps in which the learning rate falls to 0

	Batch  int     `json:"batch"` // examples in a step
	Seen   int     `json:"seen"`  // examples that the stage's ancestors have trained on
	Seed   uint64  `json:"seed"`
	Rate   float64 `json:"rate"`             // highest learning rate, relative to the magnitude of a tensor
	Sparse bool    `json:"sparse,omitempty"` // Only a small share of the weights is trained, to save memory.

	Bytes  int64   `json:"bytes,omitempty"` // size to quantize the result to; 0: only later stages use it
	Work   float64 `json:"work"`            // estimated floating-point operations
	Memory int64   `json:"memory"`          // estimated bytes
}

// Result describes the model that a stage has written.
type Result struct {
	Parameters int64   `json:"parameters"`
	Layers     int     `json:"layers"`
	Hidden     int     `json:"hidden"`
	Tokens     int64   `json:"tokens"`   // that the stage trained on
	Loss       float64 `json:"loss"`     // mean negative log-likelihood of a validation answer, in nats
	Accuracy   float64 `json:"accuracy"` // share of validation answers that it writes token for token
	Seconds    float64 `json:"seconds"`
}

// Parent returns the name of the stage to start from, or "" for the base model. results must hold
// all stages in From.
func (s Stage) Parent(results map[string]Result) string {
	if len(s.From) == 0 {
		return ""
	}
	byLoss := func(a, b string) int { return cmp.Compare(results[a].Loss, results[b].Loss) }
	return slices.SortedStableFunc(slices.Values(s.From), byLoss)[s.Rank]
}

// warmSteps is the number of steps in which the learning rate rises and the first scores are taken.
const warmSteps = 16

// leastPruning is the number of steps that a stage needs to prune gradually.
const leastPruning = warmSteps + 2*fadeSteps

// rate returns the learning rate of a step, counted from 1.
func (s Stage) rate(step int) float64 {
	return s.Rate * min(1, float64(step)/warmSteps, float64(s.Steps-step+1)/float64(s.Cooling+1))
}

// shapeAt returns the shape to aim for after a step, on the way from start. The size falls fastest
// at first, when the model has most to spare and its steps cost most.
func (s Stage) shapeAt(step int, start Shape) Shape {
	last := s.Pruning - fadeSteps
	left := power(float64(last-step)/float64(last-warmSteps), 1.5)
	between := func(from, to float64) float64 { return to * power(from/to, left) }
	shape, hidden := s.Shape, min(cmp.Or(s.Shape.Hidden, start.Hidden), start.Hidden)
	shape.Parameters = int64(between(float64(start.Parameters), float64(shape.Parameters)))
	shape.Hidden = int(between(float64(start.Hidden), float64(hidden)))
	return shape
}
