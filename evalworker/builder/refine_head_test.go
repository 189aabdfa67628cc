package builder

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// The head's error is 0.1 times its first column, in its second column. It vanishes if the first
// channel of the stream loses 0.1 times the second, which the norm makes twice as large.
func TestCompensateHeadCancelsItsError(t *testing.T) {
	ck, err := model.OpenAny(modeltest.Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	original, err := model.Dense(ck, ck.Config().HeadUnit())
	require.NoError(t, err)
	vocab, n := original.Shape()
	head := &model.Matrix{Rows: vocab, Cols: n, Data: make([]float32, vocab*n)}
	original.DecodeRows(0, vocab, head.Data)
	for row := range slices.Chunk(head.Data, n) {
		row[1] += 0.1 * row[0]
	}
	random, text := rand.New(rand.NewPCG(1, 2)), make([]int32, 4096)
	for i := range text {
		text[i] = random.Int32N(int32(vocab))
	}
	zeros := func() []float32 { return make([]float32, n) }
	sums := evaluator.Deviation{Drift: zeros(), Chance: zeros(), Residual: zeros(), ResidualChance: zeros()}
	sums.Norm = slices.Repeat([]float32{1}, n)
	sums.Residual[1], sums.Norm[1] = 1, 2

	b := &Builder{Checkpoint: ck, Edition: level.SecondEdition}
	require.NoError(t, b.CompensateHead(t.Context(), sums, head, [][]int32{text}))
	want := zeros()
	want[0] = -0.14 // Shrinkage holds back the rest of -0.2.
	require.InDeltaSlice(t, want, sums.Drift, 0.02)
}
