package search

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"

	"github.com/paretopress/paretopress/objective"
)

// Evaluation is a scored candidate.
type Evaluation struct {
	Candidate Candidate `json:"candidate"`
	Digest    string    `json:"digest"` // [Space.Phenotype]
	Bytes     int64     `json:"bytes"`  // stored bytes of the whole model

	objective.Scores[float64] // means over the text that it was scored on

	Numbers objective.Numbers `json:"numbers,omitempty"` // of a task or a command

	Tokens int64 `json:"tokens"` // tokens of that text
	Failed bool  `json:"failed,omitempty"`
}

// Objective returns a number of an evaluation that is to be minimised.
type Objective func(Evaluation) float64

// Archive collects all evaluations of a run, a stage at a time, and derives the Pareto front.
//
// Scores on different windows cannot be compared, since one minibatch is harder than another.
// Scores of the same stage can, since they are from the same text. So the archive decides in two
// steps.
//
//   - A candidate is eligible if no other candidate dominates it in the stage in which it was last
//     scored. So a parent that is beaten by its offspring is no longer eligible, whatever it scored
//     before, and neither are the candidates that lost to it.
//   - Among eligible candidates, those scored on more tokens take precedence. A candidate scored on
//     fewer tokens is on the front only if neither it nor any candidate there that was scored on
//     more tokens dominates the other. So it never displaces one of these, nor joins the front
//     because it only seems to beat one.
//
// The order of stages matters, the order of evaluations within a stage does not.
type Archive struct {
	objectives []Objective
	stage      map[string]int       // in which a candidate was last scored, by digest
	eligible   map[string]*archived // by digest
	count      int
	stages     int
}

// archived is an eligible candidate. A search of weeks leaves tens of thousands, so their levels
// are kept in text, which takes an eighth of the memory, and their points once and for all.
type archived struct {
	Evaluation // without Candidate
	levels     string
	point      []float64
}

// NewArchive returns an archive that minimises the objectives, by default bytes and KL.
func NewArchive(objectives ...Objective) *Archive {
	if len(objectives) == 0 {
		objectives = []Objective{
			func(e Evaluation) float64 { return float64(e.Bytes) },
			func(e Evaluation) float64 { return e.KL },
		}
	}
	return &Archive{objectives: objectives, stage: map[string]int{}, eligible: map[string]*archived{}}
}

// Add adds the evaluations of one stage, which must all be scored on the same windows. If
// candidates have the same digest, the first one is used. Failed evaluations are only counted by
// Len.
func (a *Archive) Add(stage []Evaluation) {
	a.count += len(stage)
	points := make([][]float64, len(stage))
	for i, e := range stage {
		points[i] = a.point(e)
	}
	seen := map[string]bool{}
	for i, e := range stage {
		if seen[e.Digest] || e.Failed {
			continue
		}
		seen[e.Digest] = true
		beaten := false
		for j := range stage {
			beaten = beaten || !stage[j].Failed && dominates(points[j], points[i])
		}
		a.stage[e.Digest] = a.stages
		if beaten {
			delete(a.eligible, e.Digest)
			continue
		}
		kept := &archived{Evaluation: e, levels: e.Candidate.String(), point: points[i]}
		kept.Candidate = nil
		a.eligible[e.Digest] = kept
	}
	a.stages++
}

// Stage returns the stage in which a candidate was last scored, counted from 0 in the order of Add.
// It returns -1 if the candidate has no score.
func (a *Archive) Stage(digest string) int {
	if s, ok := a.stage[digest]; ok {
		return s
	}
	return -1
}

// Len returns the number of evaluations added, including failed ones and repeats.
func (a *Archive) Len() int { return a.count }

// Front returns the Pareto front, sorted by the first objective, then the others, then the digest.
// Candidates that are equal in every objective are all on it.
func (a *Archive) Front() []Evaluation {
	tiers := map[int64][]*archived{} // by tokens: those that no other of the tier dominates
	for _, e := range a.eligible {
		tiers[e.Tokens] = undominated(tiers[e.Tokens], e)
	}
	var front []*archived
	for _, tokens := range slices.Backward(slices.Sorted(maps.Keys(tiers))) {
		wider := front
		for _, e := range tiers[tokens] {
			if !slices.ContainsFunc(wider, func(o *archived) bool { return weaklyDominates(e.point, o.point) || weaklyDominates(o.point, e.point) }) {
				front = append(front, e)
			}
		}
	}
	slices.SortFunc(front, func(x, y *archived) int {
		return cmp.Or(slices.Compare(x.point, y.point), cmp.Compare(x.Digest, y.Digest))
	})
	var out []Evaluation
	for _, s := range front {
		e := s.Evaluation
		if s.levels != "" {
			if err := e.Candidate.UnmarshalText([]byte(s.levels)); err != nil {
				panic(err) // it is what Candidate.String returned
			}
		}
		out = append(out, e)
	}
	return out
}

// undominated adds e to candidates of which none dominates another, and returns those that remain
// so.
func undominated(list []*archived, e *archived) []*archived {
	if slices.ContainsFunc(list, func(o *archived) bool { return dominates(o.point, e.point) }) {
		return list
	}
	return append(slices.DeleteFunc(list, func(o *archived) bool { return dominates(e.point, o.point) }), e)
}

// Finalists returns n candidates spread over the front: first both ends, then repeatedly the one
// farthest from those chosen, with each objective scaled to the range of the front.
func (a *Archive) Finalists(n int) []Evaluation {
	front := a.Front()
	if n >= len(front) || n < 1 {
		return front[:min(max(n, 0), len(front))]
	}
	points := make([][]float64, len(front))
	for i, e := range front {
		points[i] = a.point(e)
	}
	var out []Evaluation
	for _, i := range spread(points, n) {
		out = append(out, front[i])
	}
	return out
}

// spread chooses n points, including the first and the last, by farthest-point sampling in scaled
// coordinates, and returns their indices in ascending order.
func spread(points [][]float64, n int) []int {
	low, scale := slices.Clone(points[0]), slices.Clone(points[0])
	for k := range low {
		high := low[k]
		for _, p := range points {
			low[k], high = min(low[k], p[k]), max(high, p[k])
		}
		if scale[k] = high - low[k]; scale[k] == 0 {
			scale[k] = 1
		}
	}
	scaled := make([][]float64, len(points))
	for i, p := range points {
		scaled[i] = slices.Clone(p)
		floats.Sub(scaled[i], low)
		floats.Div(scaled[i], scale)
	}
	picked := []int{0}
	next := len(points) - 1
	for len(picked) < n {
		picked = append(picked, next)
		far := -1.0
		for i, p := range scaled {
			near := math.Inf(1)
			for _, k := range picked {
				near = min(near, floats.Distance(p, scaled[k], 1))
			}
			if near > far {
				far, next = near, i
			}
		}
	}
	slices.Sort(picked)
	return picked
}

func (a *Archive) point(e Evaluation) []float64 {
	p := make([]float64, len(a.objectives))
	for i, f := range a.objectives {
		p[i] = f(e)
	}
	return p
}

// weaklyDominates reports whether p is no worse than q in any objective.
func weaklyDominates(p, q []float64) bool {
	for i := range p {
		if p[i] > q[i] {
			return false
		}
	}
	return true
}

// dominates reports whether p is no worse than q in any objective and better in at least one.
func dominates(p, q []float64) bool { return weaklyDominates(p, q) && !slices.Equal(p, q) }
