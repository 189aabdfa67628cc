package obs

import (
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
)

// maxResidual32 is the largest accepted difference between H·x and the product of its float32
// factors with x, relative to H·x. After [Shrink] the condition number of H is small, and the
// difference is about 1e-6 for 14,336 columns.
const maxResidual32 = 1e-4

// solve factors the Hessian with its columns in some order, nil for their own, without inverting
// it: in float32 or, if that fails, in float64.
func (f *Factor) solve(order []int) triangle {
	h := newHessian(f.gram, f.cols, f.tokens)
	if t, ok := h.single(order, f.each); ok {
		return t
	}
	if order != nil {
		h = newHessian(f.reordered(order), f.cols, f.tokens)
	}
	return h.wide(f.each)
}

// single does what [hessian.wide] does in float32, for the columns in some order. ok is false if H
// needs more precision than that, or is not positive definite.
func (h hessian) single(order []int, each Each) (t triangle, ok bool) {
	n := h.cols
	ld := n + 16 // not a power of two, which would put rows into few cache sets
	a := machine.Floats(n * ld)
	column := func(i int) int { // of H, in row i of J·H·J: see [hessian.reversed]
		if order == nil {
			return n - 1 - i
		}
		return order[n-1-i]
	}
	each.run(n, func(i int) {
		row, c := a[i*ld:], column(i)
		from := h.gram[c*n:][:n] // both triangles: a column would miss the cache at each element
		for j := range i {
			row[j] = float32(h.scale * float64(from[column(j)]))
		}
		row[i] = float32(h.diag[c])
	})
	x, want := make([]float32, n), make([]float32, n)
	for i, v := range irregular(n) { // want = J·H·J·x
		x[i] = float32(v)
		want[i] = kernel.Dot(a[i*ld:][:i+1], x[:i+1])
		kernel.AddScaled(want[:i], a[i*ld:][:i], x[i])
	}
	if !cholesky32(a, n, ld, each) {
		return t, false
	}
	if !(distance(squared32(a, ld, x), want) < maxResidual32) {
		return t, false
	}
	t = pulling(a, ld, n, each)
	return t, t.failure == nil
}

// squared32 is [squared] in float32.
func squared32(a []float32, ld int, x []float32) []float32 {
	y, z := make([]float32, len(x)), make([]float32, len(x))
	for i := range x {
		kernel.AddScaled(y[:i+1], a[i*ld:][:i+1], x[i])
	}
	for i := range x {
		z[i] = kernel.Dot(a[i*ld:][:i+1], y[:i+1])
	}
	return z
}

// cholesky32 overwrites the lower triangle of a positive definite matrix, n rows with stride ld,
// with its Cholesky factor, and what lies above it with anything. It returns false if the matrix is
// not positive definite in float32.
//
// It goes through blocks of columns as [blockCholesky] does. Those on the diagonal are factored and
// inverted in float64.
func cholesky32(a []float32, n, ld int, each Each) bool {
	for k0 := 0; k0 < n; k0 += nb {
		k1 := min(k0+nb, n)
		w := k1 - k0
		before := kernel.NewPanels(w, k0) // the rows of the block, negated
		before.PackStrided(0, a[k0*ld:], ld, w)
		kernel.Scale(before.Data, -1)
		// reduce subtracts the contribution of the columns before the block from m rows of it.
		reduce := func(i0, m int) {
			if k0 > 0 {
				kernel.MatMul(a[i0*ld+k0:], ld, a[i0*ld:], ld, m, before, 0, before.Panels(), true)
			}
		}
		reduce(k0, w)
		var d [nb * nb]float64
		for i := range w {
			for j := range i + 1 {
				d[i*nb+j] = float64(a[(k0+i)*ld+k0+j])
			}
		}
		if !cholesky(d[:], w, nb) {
			return false
		}
		inverse := kernel.NewPanels(w, w)
		minus := minusInverse(d[:], w, nb)
		for i := range w {
			for j := range i + 1 {
				a[(k0+i)*ld+k0+j] = float32(d[i*nb+j])
				inverse.Data[(i/width*w+j)*width+i%width] = float32(-minus[i*nb+j])
			}
		}
		each.run((n-k1+nb-1)/nb, func(i int) { // the rows below: L[i,k] = A[i,k]·L[k,k]⁻ᵀ
			i0 := k1 + i*nb
			m := min(nb, n-i0)
			reduce(i0, m)
			var after [nb * nb]float32
			kernel.MatMul(after[:], nb, a[i0*ld+k0:], ld, m, inverse, 0, inverse.Panels(), false)
			for i := range m {
				copy(a[(i0+i)*ld+k0:][:w], after[i*nb:])
			}
		})
	}
	return true
}
