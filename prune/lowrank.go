package prune

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// LowRank is a level of a product of low rank plus a sparse matrix, which together have as many
// numbers as a matrix of that sparsity keeps. Both are first fitted to one another, with weights
// scaled by the root mean squares of their inputs; then SparseGPT prunes what the product leaves.
//
// The decomposition comes from S. Zhang and V. Papyan, OATS: Outlier-Aware Pruning Through Sparse
// and Low Rank Decomposition, arXiv 2409.13652, who keep the weights of its sparse part as they
// are. With SparseGPT the error of the outputs is less than half of that.
type LowRank struct{ sparsity Spec }

const (
	// lowRankShare is the share of the kept numbers that the factors get. The authors of OATS take 0.25
	// or more; beside SparseGPT that loses to 0.1 at every sparsity.
	lowRankShare = 0.1
	// lowRankRounds is how often the sparse part and the product are fitted to what the other leaves.
	lowRankRounds = 20
)

// ParseLowRank reads a level name: the share of the numbers that is saved, as in lowrank-0.50.
func ParseLowRank(level string) (LowRank, error) {
	rest, ok := strings.CutPrefix(level, "lowrank-")
	s, err := Parse(string(SparseGPT) + "-" + rest)
	if _, _, pattern := s.Pattern(); !ok || err != nil || pattern {
		return LowRank{}, fmt.Errorf("prune: level %q: want a sparsity from 0 to 1 with up to 6 decimals, as in lowrank-0.50", level)
	}
	return LowRank{s}, nil
}

// String returns the level name.
func (l LowRank) String() string {
	return "lowrank" + strings.TrimPrefix(l.sparsity.String(), string(SparseGPT))
}

// Fits returns nil: every matrix can have the level.
func (l LowRank) Fits(_, _ int) error { return nil }

// Zeros returns the number of weights, of n, that are saved; see [Spec.Zeros].
func (l LowRank) Zeros(n int) int { return l.sparsity.Zeros(n) }

// split returns the rank of the product and the number of weights of the sparse part.
func (l LowRank) split(rows, cols int) (rank, sparse int) {
	kept := rows*cols - l.Zeros(rows*cols)
	rank = min(int(lowRankShare*float64(kept)/float64(rows+cols)), rows, cols)
	return rank, kept - rank*(rows+cols)
}

// Bytes returns the size of a rows x cols matrix at this level, which equals the size of a pruned
// matrix.
func (l LowRank) Bytes(rows, cols int) int64 {
	rank, sparse := l.split(rows, cols)
	return packed.BitmaskBytes(rows, cols, int64(sparse)) + packed.LowRankBytes(rows, cols, rank)
}

// Build decomposes w (rows x cols, row-major), which it does not change. f is the factor of the
// module's Hessian. It returns an error if a weight is not finite, or f is missing or has another
// width.
func (l LowRank) Build(w []float32, rows, cols int, f *obs.Factor) (packed.Matrix, error) {
	if err := check(l, true, w, rows, cols, f); err != nil {
		return nil, err
	}
	rank, sparse := l.split(rows, cols)
	if rank == 0 {
		return removeWithFeedback(w, rows, cols, f, rows*cols-sparse, 0, 0)
	}
	d := newDecomposition(w, rows, cols, rank, sparse, f.MeanSquares())
	for range lowRankRounds {
		d.fit()
		d.threshold()
	}
	d.fit()
	left, right := d.factors()
	rest, err := removeWithFeedback(d.without(w, left, right), rows, cols, f, rows*cols-sparse, 0, 0)
	if err != nil {
		return nil, err
	}
	return packed.PackLowRank(rest, left, right)
}

// decomposition is a matrix A = W·D on its way to a sparse part and a product Q·B of low rank. D has
// the root mean squares of the inputs on its diagonal.
type decomposition struct {
	rows, cols, rank, sparse int

	scale   []float32 // D
	a       []float32 // W·D
	left    []float32 // A without the sparse part, to which the product is fitted
	product []float32 // Q·B
	keep    []bool    // of a row, the weights of the sparse part
	keys    []uint32  // of a row
	q       []float32 // Qᵀ, rank x rows, orthonormal
	b       []float32 // B, rank x cols
}

func newDecomposition(w []float32, rows, cols, rank, sparse int, squares []float64) *decomposition {
	d := &decomposition{rows: rows, cols: cols, rank: rank, sparse: sparse,
		scale: make([]float32, cols), a: make([]float32, len(w)), left: make([]float32, len(w)), product: make([]float32, len(w)),
		keep: make([]bool, cols), keys: make([]uint32, cols), q: make([]float32, rank*rows), b: make([]float32, rank*cols)}
	for j, s := range squares {
		d.scale[j] = float32(math.Sqrt(s))
	}
	for i, x := range w {
		d.a[i] = x * d.scale[i%cols]
	}
	copy(d.left, d.a)
	r := rand.New(rand.NewPCG(1, 1)) // any directions to begin with, the same ones every time
	for i := range d.b {
		d.b[i] = float32(r.NormFloat64())
	}
	return d
}

// fit brings the product nearer to the best one of its rank, by a step of subspace iteration from the
// product of the round before.
func (d *decomposition) fit() {
	target := kernel.NewPanels(d.rows, d.cols)
	target.Pack(0, d.left, d.rows)
	kernel.MatMul(d.q, d.rows, d.b, d.cols, d.rank, target, 0, target.Panels(), false) // B·Aᵀ
	orthonormalize(d.q, d.rank, d.rows)
	columns := transposed(d.left, d.rows, d.cols)
	kernel.MatMul(d.b, d.cols, d.q, d.rows, d.rank, columns, 0, columns.Panels(), false) // Qᵀ·A
	q := make([]float32, len(d.q))
	kernel.Transpose(q, d.rank, d.q, d.rows, d.rank, d.rows)
	b := transposed(d.b, d.rank, d.cols)
	kernel.MatMul(d.product, d.cols, q, d.rank, d.rows, b, 0, b.Panels(), false)
}

// transposed packs the transpose of x, rows x cols and row-major, for a product.
func transposed(x []float32, rows, cols int) *kernel.Panels {
	p := kernel.NewPanels(cols, rows)
	p.PackTransposed(0, x, cols, rows)
	return p
}

// orthonormalize makes the n vectors of x orthogonal to one another and of length 1; those that
// depend on earlier ones become 0. Gram and Schmidt's projections are made twice, which is enough.
func orthonormalize(x []float32, n, length int) {
	for i := range n {
		v := x[i*length:][:length]
		before := kernel.Dot(v, v)
		for range 2 {
			for k := range i {
				u := x[k*length:][:length]
				kernel.AddScaled(v, u, -kernel.Dot(u, v))
			}
		}
		if after := kernel.Dot(v, v); after > 1e-10*before {
			kernel.Scale(v, float32(1/math.Sqrt(float64(after))))
		} else {
			clear(v)
		}
	}
}

// threshold gives the sparse part the weights that the product misses most, as many in each row.
// Cumulative rounding distributes them over the rows.
func (d *decomposition) threshold() {
	for i := range d.rows {
		row := i * d.cols
		for j := range d.cols {
			d.keys[j] = math.Float32bits(d.a[row+j]-d.product[row+j]) &^ (1 << 31)
		}
		keepLargest(d.keep, d.keys, d.cols-(cumulative(d.sparse, i+1, d.rows)-cumulative(d.sparse, i, d.rows)))
		for j, kept := range d.keep {
			if d.left[row+j] = d.a[row+j]; kept { // the sparse part takes all that the product misses there
				d.left[row+j] = d.product[row+j]
			}
		}
	}
}

// factors returns the factors of the product without the scales of the inputs, in binary16. Each
// column of the left one is as large as its row of the right one, for the sake of the range of
// binary16.
func (d *decomposition) factors() (left, right []uint16) {
	left, right = make([]uint16, d.rows*d.rank), make([]uint16, d.rank*d.cols)
	row := make([]float32, d.cols)
	for k := range d.rank {
		for j := range row {
			if row[j] = 0; d.scale[j] > 0 {
				row[j] = d.b[k*d.cols+j] / d.scale[j]
			}
		}
		u := d.q[k*d.rows:][:d.rows]
		balance := float32(1)
		if a, b := largest(u), largest(row); a > 0 && b > 0 {
			balance = float32(math.Sqrt(float64(b) / float64(a)))
		}
		for i, x := range u {
			left[i*d.rank+k] = float16.EncodeF16(x * balance)
		}
		for j, x := range row {
			right[k*d.cols+j] = float16.EncodeF16(x / balance)
		}
	}
	return left, right
}

// largest returns the largest magnitude.
func largest(x []float32) (m float32) {
	for _, v := range x {
		m = max(m, float32(math.Abs(float64(v))))
	}
	return m
}

// without returns w without the stored product.
func (d *decomposition) without(w []float32, left, right []uint16) []float32 {
	rest := append([]float32(nil), w...)
	row := make([]float32, d.cols)
	for k := range d.rank {
		for j := range row {
			row[j] = float16.DecodeF16(right[k*d.cols+j])
		}
		for i := range d.rows {
			kernel.AddScaled(rest[i*d.cols:][:d.cols], row, -float16.DecodeF16(left[i*d.rank+k]))
		}
	}
	return rest
}
