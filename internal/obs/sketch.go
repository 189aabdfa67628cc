package obs

import (
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Rank is the rank that [Reduce] gives to the correlations of an input.
const Rank = 512

// draftRows is the number of rows to which [Reduce] folds a longer sketch for its first step.
const draftRows = 4096

// Reduce returns the [LowRank.Loadings] of a sketch. That is a row-major matrix S of cols columns
// whose rows have random signs, and for which SᵀS estimates a Gram matrix. Reduce overwrites the
// sketch. It shares its work out by each, which may be nil and does not change a bit.
//
// It finds an orthonormal basis Q for about the leading [Rank] left singular vectors, and returns
// QᵀS. See N. Halko, P. Martinsson and J. Tropp, Finding structure with randomness, arXiv 0909.4061.
func Reduce(each Each, sketch []float32, cols int) (loadings []float32) {
	rows := len(sketch) / cols
	normalizeColumns(each, sketch, cols)
	if rows <= Rank {
		return sketch
	}
	steps := [][]float32{sketch}
	if rows >= 2*draftRows {
		steps = [][]float32{fold(each, sketch, cols, draftRows), sketch}
	}
	loadings = fold(each, steps[0], cols, Rank)
	packed := kernel.NewPanels(Rank, cols)
	for _, s := range steps {
		packed.Pack(0, loadings, Rank)
		rows := len(s) / cols
		basis := make([]float32, rows*Rank)
		multiply(each, basis, s, rows, packed)
		multiplyTransposed(each, loadings, orthonormal(each, basis, rows, Rank), Rank, s, cols)
	}
	return loadings
}

// ReduceOps returns the number of floating-point operations of [Reduce].
func ReduceOps(rows, cols int) float64 {
	switch {
	case rows <= Rank:
		return 0
	case rows >= 2*draftRows:
		rows += draftRows
	}
	return 4 * Rank * float64(rows) * float64(cols+Rank)
}

// fold returns a sketch with fewer rows, each of which is the sum of some rows of a.
func fold(each Each, a []float32, cols, rows int) []float32 {
	folded := make([]float32, rows*cols)
	each.run(rows, func(r int) {
		for at := r * cols; at < len(a); at += len(folded) {
			kernel.Add(folded[r*cols:][:cols], a[at:][:cols])
		}
	})
	return folded
}

// normalizeColumns scales each column of a matrix to length 1, unless it is 0.
func normalizeColumns(each Each, a []float32, cols int) {
	const band = 512
	each.run((cols+band-1)/band, func(i int) {
		first := i * band
		var room [band]float64
		sums := room[:min(band, cols-first)]
		for at := first; at < len(a); at += cols {
			for j, x := range a[at:][:len(sums)] {
				sums[j] += float64(float64(x) * float64(x))
			}
		}
		for j, sum := range sums {
			if sum > 0 {
				sums[j] = 1 / math.Sqrt(sum)
			}
		}
		for at := first; at < len(a); at += cols {
			for j, factor := range sums {
				a[at+j] = float32(float64(a[at+j]) * factor)
			}
		}
	})
}

// orthonormal returns Qᵀ, [cols][rows], where Q has about orthonormal columns that span those of a.
// Directions that a hardly has are shortened, so that the result never lengthens a vector.
func orthonormal(each Each, a []float32, rows, cols int) []float32 {
	transposed, gram := make([]float32, cols*rows), make([]float32, cols*cols)
	kernel.Transpose(transposed, rows, a, cols, rows, cols)
	multiplyTransposed(each, gram, transposed, cols, a, cols)
	mean := 0.0
	for j := range cols {
		mean += float64(gram[j*cols+j]) / float64(cols)
	}
	// The ridge exceeds the rounding errors of the products in float32.
	for ridge := 1e-4; ridge < 1e3; ridge *= 100 {
		damped := make([]float64, cols*cols)
		for i, x := range gram {
			damped[i] = float64(x)
		}
		for j := range cols {
			damped[j*cols+j] += float64(ridge * mean)
		}
		inverse, ok := inverseCholesky(damped, cols, cols, each)
		if !ok {
			continue
		}
		for i := range cols {
			for j := range cols {
				gram[i*cols+j] = float32(inverse[(j/width64*cols+i)*width64+j%width64])
			}
		}
		basis := make([]float32, cols*rows)
		multiplyTransposed(each, basis, gram, cols, transposed, rows)
		return basis
	}
	return make([]float32, cols*rows) // All numbers are 0, or some are not finite.
}

// multiply sets c, [m][w.Rows], to a·wᵀ for a matrix a of m rows.
func multiply(each Each, c, a []float32, m int, w *kernel.Panels) {
	const band = 252
	each.run((m+band-1)/band, func(i int) {
		first := i * band
		kernel.MatMul(c[first*w.Rows:], w.Rows, a[first*w.Cols:], w.Cols, min(band, m-first), w, 0, w.Panels(), false)
	})
}

// multiplyTransposed sets c, [m][n], to a·b for a matrix a of m rows and a matrix b of n columns.
func multiplyTransposed(each Each, c, a []float32, m int, b []float32, n int) {
	const band = 8 * width
	depth := len(b) / n
	each.run((n+band-1)/band, func(i int) {
		first := i * band
		w := kernel.NewPanels(min(band, n-first), depth)
		w.PackTransposed(0, b[first:], n, depth)
		kernel.MatMul(c[first:], n, a, depth, m, w, 0, w.Panels(), false)
	})
}
