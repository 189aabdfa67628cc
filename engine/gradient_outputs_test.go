package engine

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// totalKL returns the sum of the KL divergences of a variant over all predictions.
func totalKL(t *testing.T, m *Model, windows [][]int32, v model.Variant) (sum float64) {
	teacher, err := m.Teach(t.Context(), windows, nil, nil)
	require.NoError(t, err)
	for _, w := range score(t, m, windows, teacher, v) {
		sum += w.KL
	}
	return sum
}

// TestOutputGramsPredictKL adds a vector to all outputs of the last module. No attention follows,
// so the positions are independent, and the Gram matrix must give the KL divergence.
func TestOutputGramsPredictKL(t *testing.T) {
	dense := tinyModels()["gpt2"]
	m, windows := dense.load(t, 2), dense.Windows(slices.Repeat([]int{60}, 40)...)
	modules := m.Config().Modules()
	last := modules[len(modules)-1]
	grams, err := m.OutputGrams(t.Context(), windows, 1, func(string) int { return 1024 }, func(int) {})
	require.NoError(t, err)
	require.Len(t, grams, len(modules))
	g, shifted := grams[last.Name][0], scaledUnit(t, m.checkpoint, last.Name, 1)
	shifted.Weights = m.branches[len(m.branches)-1].modules[1].dense
	e, want := make([]float64, g.Cols), 0.0
	shifted.Bias = slices.Clone(m.branches[len(m.branches)-1].modules[1].bias)
	for i := range e {
		e[i] = 0.03 * math.Sin(float64(i*i))
		shifted.Bias[i] += float32(e[i])
	}
	for i, x := range g.Sum {
		want += e[i/g.Cols] * float64(x) * e[i%g.Cols] / 2
	}
	require.InEpsilon(t, want, totalKL(t, m, windows, model.Variant{last.Name: shifted}), 0.1)
}

// TestOutputGramsInRuns checks that runs of rows are the blocks on the diagonal of the whole
// matrix, whatever the threads.
func TestOutputGramsInRuns(t *testing.T) {
	eachFamily(t, func(t *testing.T, ck *model.Checkpoint, windows [][]int32) {
		var all []map[string][]Gram
		for threads, size := range []int{1024, 32} {
			grams, err := loaded(t, ck, Options{Threads: 1 + 2*threads}).OutputGrams(t.Context(), windows, 7, func(string) int { return size }, func(int) {})
			require.NoError(t, err)
			all = append(all, grams)
		}
		require.NotEmpty(t, all[0])
		for name, grams := range all[0] {
			whole := grams[0]
			for k, run := range all[1][name] {
				for i := range run.Cols {
					require.Equal(t, whole.Sum[(32*k+i)*whole.Cols+32*k:][:run.Cols], run.Sum[i*run.Cols:][:run.Cols], name)
				}
			}
		}
	})
}

// coarse rounds inputs to a grid.
type coarse float64

func (coarse) String() string { return "coarse" }

func (c coarse) Round(x []float32) {
	for i, v := range x {
		x[i] = float32(float64(c) * math.Round(float64(v)/float64(c)))
	}
}

// TestInputCostPredictsKL rounds the inputs of each matrix in turn, stacks of experts and heads
// too.
func TestInputCostPredictsKL(t *testing.T) {
	modeltest.Slow(t)
	const by = coarse(1.0 / 16)
	eachFamily(t, func(t *testing.T, ck *model.Checkpoint, _ [][]int32) {
		windows := make([][]int32, 8)
		for i := range 8 * 40 {
			windows[i/40] = append(windows[i/40], int32((i*i*7+i/3)%251%ck.Config().Vocab))
		}
		m := loaded(t, ck, Options{Threads: 2})
		head, last := m.config.HeadUnit(), m.branches[len(m.branches)-1].modules[0].name
		if last == model.PerLayerEmbedding {
			last = m.branches[len(m.branches)-2].modules[0].name
		}
		if m.config.TieEmbeddings {
			head = m.config.EmbeddingUnit()
		}
		for _, name := range []string{last, head} {
			dense, err := model.Dense(ck, name)
			require.NoError(t, err)
			n, _ := dense.Shape()
			rows, squares := make([]int, n), 0.0
			for i := range rows {
				rows[i] = i
			}
			const draws = 4
			for draw := range uint64(draws) {
				_, err = m.Gradient(t.Context(), windows, nil, Loss{Draw: 1 + draw, Predictions: 1}, func(unit string) bool { return unit == name }, func(p *Product) error {
					cost, err := p.InputCost(rows, dense, by)
					squares += cost / draws
					return err
				})
				require.NoError(t, err)
			}
			got := totalKL(t, m, windows, model.Variant{name: {Name: "rounded inputs", Weights: dense, Inputs: by}})
			require.InDelta(t, 0, math.Log(squares/2/got), math.Log(1.6), "%s: price %g, KL %g", name, squares/2, got)
		}
	})
}
