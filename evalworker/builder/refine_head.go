package builder

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/model"
)

// CompensateHead changes the deviation of a model's last matrix, so that [Builder.Refine] also makes
// it cancel a part of the error of a tied output head. quantized is that head, [Vocab x Hidden], and
// windows supply the frequencies of its tokens. sums must have a Residual.
//
// Tied embeddings cannot move toward a better head without becoming a worse input table. However, a
// few hundred frequent tokens cause most of the head's error, and the residual stream x has enough
// dimensions to correct their logits. With W the original head and Q the quantized one, least squares
// finds the M for which Q·(x + M·x) is closest to W·x. The last matrix then aims to add M·x.
func (b *Builder) CompensateHead(ctx context.Context, sums evaluator.Deviation, quantized model.Weights, windows [][]int32) error {
	unit := b.Checkpoint.Config().HeadUnit()
	original, err := model.Dense(b.Checkpoint, unit)
	if err != nil {
		return err
	}
	counts := map[int32]int{}
	for _, id := range slices.Concat(windows...) {
		counts[id]++
	}
	each, n := onThreads(ctx, b.Threads), len(sums.Norm)
	gram, correction := headSums(each, original, quantized, sums.Norm, counts)
	obs.Shrink(gram, n, len(counts))
	f, err := b.Edition.New(each, gram, n, len(counts))
	if err != nil {
		return fault.Job("builder: Gram matrix of the rows of %s: %w", unit, err)
	}
	f.Solve(correction, false) // It is now the transpose of M.
	kernel.Scale(correction, float32(obs.Kept(n, len(counts))))
	addOuterProducts(each, sums.Drift, correction, sums.Residual, n)
	addOuterProducts(each, sums.Chance, correction, sums.ResidualChance, n)
	return nil
}

// headSums returns Σ q·qᵀ and Σ e·qᵀ over the tokens of a text. q is a token's row in the quantized
// head and e is its error, both multiplied by the weights of the final norm. The mean of q is
// subtracted, because the softmax ignores what is added to all logits.
func headSums(each obs.Each, original, quantized model.Weights, norm []float32, counts map[int32]int) (gram, cross []float32) {
	n, ids := len(norm), slices.Sorted(maps.Keys(counts))
	mean, row, total := make([]float32, n), make([]float32, n), 0
	for _, id := range ids {
		quantized.DecodeRows(int(id), 1, row)
		kernel.AddScaled(mean, row, float32(counts[id]))
		total += counts[id]
	}
	kernel.Scale(mean, 1/float32(total))

	gram, cross = make([]float32, n*n), make([]float32, n*n)
	for batch := range slices.Chunk(ids, pieceRows) {
		rows, errs := make([]float32, len(batch)*n), make([]float32, len(batch)*n)
		for i, id := range batch {
			q, e := rows[i*n:][:n], errs[i*n:][:n]
			quantized.DecodeRows(int(id), 1, q)
			original.DecodeRows(int(id), 1, e)
			weight := float32(math.Sqrt(float64(counts[id])))
			for j, g := range norm {
				e[j] = (e[j] - q[j]) * g * weight
				q[j] = (q[j] - mean[j]) * g * weight
			}
		}
		addOuterProducts(each, gram, rows, rows, len(batch))
		addOuterProducts(each, cross, errs, rows, len(batch))
	}
	return gram, cross
}

// addOuterProducts adds aᵀ·b to sum. Both a and b have n rows.
func addOuterProducts(each obs.Each, sum, a, b []float32, n int) {
	rows, cols := len(a)/n, len(b)/n
	left, right := make([]float32, len(a)), kernel.NewPanels(cols, n)
	kernel.Transpose(left, n, a, rows, n, rows)
	right.PackTransposed(0, b, cols, n)
	each((rows+pieceRows-1)/pieceRows, func(i int) {
		first := i * pieceRows
		kernel.MatMul(sum[first*cols:], cols, left[first*n:], n, min(pieceRows, rows-first), right, 0, right.Panels(), true)
	})
}
