package objective

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// Numbers are measurements of a model that do not come from a text, by name: the error in a task,
// or what a user's command has printed. All are finite.
type Numbers map[string]float64

// Fitness names what a search goes by: kl, nll, error or one of a user's [Numbers]. It is minimised
// unless "max:" comes before the name. Empty is kl.
type Fitness string

// Name returns the name without the direction.
func (f Fitness) Name() string { return strings.TrimPrefix(string(f), "max:") }

// Max reports whether higher is better.
func (f Fitness) Max() bool { return f.Name() != string(f) }

// OnText reports whether the fitness is a score on windows of a text, and so none of [Numbers].
func (f Fitness) OnText() bool { return f == "" || string(f) == KL.Name || string(f) == NLL.Name }

// Own reports whether the name is none of this package's objectives.
func (f Fitness) Own() bool {
	return f != "" && !slices.ContainsFunc(slices.Concat(Sizes(), List(), []Objective{Error}), func(o Objective) bool { return o.Name == f.Name() })
}

// Signed turns a value into one of which lower is better, and back.
func (f Fitness) Signed(v float64) float64 {
	if f.Max() {
		return 0 - v // not -0
	}
	return v
}

// Loss returns the fitness of a model so that lower is better. ok is false if it was not measured.
func (f Fitness) Loss(s Scores[float64], n Numbers) (loss float64, ok bool) {
	switch {
	case string(f) == NLL.Name:
		return s.NLL, true
	case f.OnText():
		return s.KL, true
	}
	v, ok := n[f.Name()]
	return f.Signed(v), ok
}

// Text returns a number with five digits or all before its point, or "-" if there is none.
func (n Numbers) Text(name string) string {
	switch v, ok := n[name]; {
	case !ok:
		return "-"
	case math.Abs(v) >= 1e5 && math.Abs(v) < 1e15:
		return strconv.FormatFloat(v, 'f', 0, 64)
	default:
		return strconv.FormatFloat(v, 'g', 5, 64)
	}
}
