package search

import "math"

// slopes is a way to learn by how much the KL divergence of a candidate, the parent, changes when
// single units go to other levels. Slopes have a number for each level of each unit.
type slopes interface {
	// ask returns the candidates to score beside the parent and the number of windows.
	ask(parent Candidate) (beside []Candidate, windows int)
	// gradient reports whether the evaluator is to give the slopes.
	gradient() bool
	// given returns how many numbers the evaluator gives for a unit of some levels.
	given(levels int) int
	// read returns the slopes, given the scores of the parent and of those beside it.
	read(parent Candidate, scores []*Result) [][]float32
	// predict returns the slopes that the table expects.
	predict(parent Candidate) [][]float64
	// curvature returns what a switch costs beside its slope.
	curvature(parent Candidate, slope [][]float64) [][]float64
	// move returns the slopes at next, given the slopes at c and the factor by which the curvature
	// exceeds the table's curvature.
	move(slope [][]float64, c, next Candidate, factor float64) [][]float64
	// least returns the number of units that must change for the noise to let a gain through.
	least() float64
	// variations returns the number of proposals to make from slopes with random errors.
	variations() int
}

// slopesOf returns the way that suits a space.
func slopesOf(s *Space, t *Table) slopes {
	switch {
	case s.SubBlocks():
		return byScores{s, t}
	case t.Sampled:
		return byErrors{byGradient{t}}
	}
	return byGradient{t}
}

// byGradient takes slopes from the gradient at the parent, and moves them as the table does.
type byGradient struct{ *Table }

func (g byGradient) ask(Candidate) ([]Candidate, int)               { return nil, 4 }
func (g byGradient) gradient() bool                                 { return true }
func (g byGradient) given(levels int) int                           { return levels }
func (g byGradient) read(_ Candidate, scores []*Result) [][]float32 { return scores[0].Slope }
func (g byGradient) predict(parent Candidate) [][]float64           { return g.slope(parent) }
func (g byGradient) least() float64                                 { return 6 }
func (g byGradient) variations() int                                { return 0 }

func (g byGradient) curvature(parent Candidate, _ [][]float64) [][]float64 {
	return g.Table.curvature(parent)
}

// byErrors takes slopes from the gradient at the parent without the weights of other levels. The
// evaluator gives, for each unit, the slope towards the weights without any error. The error of
// another level has a part in common with the error of the present level, which the table knows,
// and a rest that the gradient does not favour. Searches end at the same KL divergence as with
// byGradient.
type byErrors struct{ byGradient }

func (byErrors) given(int) int { return 1 }

func (e byErrors) read(parent Candidate, scores []*Result) [][]float32 {
	return rounded(e.each(func(u, i int) float64 {
		own := e.product(u, parent[u], parent[u])
		if own <= 0 { // it has no error
			return 0
		}
		return float64(scores[0].Slope[u][0]) * (1 - e.product(u, i, parent[u])/own)
	}))
}

// byScores scores the parent with each unit at the next larger and the next smaller level instead,
// on one window. There are few units then, and the steps of all sizes are often the same, so that
// more proposals are made from slopes with random errors.
type byScores struct {
	space *Space
	table *Table
}

func (s byScores) gradient() bool  { return false }
func (s byScores) given(int) int   { return 0 }
func (s byScores) least() float64  { return 2 }
func (s byScores) variations() int { return 4 }

func (s byScores) ask(parent Candidate) (beside []Candidate, windows int) {
	for u, l := range parent {
		for _, next := range []int{l - 1, l + 1} {
			if next >= 0 && next < len(s.space.Units[u].Levels) {
				one := parent.Clone()
				one[u] = next
				beside = append(beside, one)
			}
		}
	}
	return beside, 1
}

// read counts a switch that could not be scored as a very bad one. Beyond the next level, the slope
// goes on as the costs of the table do.
func (s byScores) read(parent Candidate, scores []*Result) [][]float32 {
	worst := scores[0].KL
	for _, r := range scores {
		if !r.Failed {
			worst = max(worst, r.KL)
		}
	}
	slope, costs, at := make([][]float32, len(parent)), s.table.Costs(), 0
	for u, now := range parent {
		slope[u] = make([]float32, len(costs[u]))
		for _, by := range []int{-1, 1} {
			next := now + by
			if next < 0 || next >= len(slope[u]) {
				continue
			}
			at++ // in the order of ask
			kl := scores[at].KL
			if scores[at].Failed {
				kl = 2 * worst
			}
			for l := next; l >= 0 && l < len(slope[u]); l += by {
				farther := (costs[u][l] - costs[u][now]) / (costs[u][next] - costs[u][now])
				if !(farther >= 1 && farther < prohibitive) {
					farther = math.Abs(float64(l - now))
				}
				slope[u][l] = float32(farther * (kl - scores[0].KL))
			}
		}
	}
	return slope
}

func (s byScores) predict(parent Candidate) [][]float64 {
	costs := s.table.Costs()
	return s.table.each(func(u, i int) float64 { return costs[u][i] - costs[u][parent[u]] })
}

// curvature is the same for all: the mean size of a slope.
func (s byScores) curvature(parent Candidate, slope [][]float64) [][]float64 {
	mean, others := 0.0, 0
	for u, row := range slope {
		for l, x := range row {
			if l != parent[u] {
				mean += math.Abs(x)
				others++
			}
		}
	}
	mean /= float64(max(1, others))
	return s.table.each(func(u, i int) float64 {
		if i == parent[u] {
			return 0
		}
		return mean
	})
}

// move takes the way back to be as long as the way there.
func (s byScores) move(slope [][]float64, c, next Candidate, _ float64) [][]float64 {
	return s.table.move(slope, c, next, 0)
}
