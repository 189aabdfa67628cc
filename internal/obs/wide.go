package obs

import (
	"errors"
	"fmt"
	"math"
)

// Wide is the number of columns above which H is not factored in the first edition before a level
// needs it, and not inverted for [Factor.SweepByInput]. Later editions do so at every width.
const Wide = 4096

// natural returns the triangle of the columns in their own order.
func (f *Factor) natural() *triangle {
	f.first.Do(func() {
		switch {
		case f.stripes != nil:
		case f.edition > FirstEdition:
			f.triangle = f.solve(nil)
		default:
			f.triangle = newHessian(f.gram, f.cols, f.tokens).triangle(f.each)
		}
	})
	return &f.triangle
}

// SweptDiag returns what [Factor.InverseDiag] does, in the order of the columns, for
// [Factor.SweepByInput], or for [Factor.Sweep] if there are no more than [Wide] columns.
func (f *Factor) SweptDiag() []float32 {
	if f.cols <= Wide && f.edition == FirstEdition {
		return f.inverse
	}
	f.OrderByInput()
	out := make([]float32, f.cols)
	for i, j := range f.sorted.order { // of a low rank
		out[j] = float32(math.Sqrt(f.sorted.importance[i]))
	}
	for i, j := range f.byInput.order {
		out[j] = f.byInput.factor.inverse[i]
	}
	return out
}

// wide factors H without inverting it, which takes half of the time and of the memory.
//
// With H = M·Mᵀ for an upper triangular M, Δw·H·Δwᵀ is the sum over the columns j of (Σ M_kj·Δw_k)²
// for k ≤ j. Column j makes its term 0 if Σ M_kj/M_jj·(w_k - q_k) over k < j is added to its
// weight. When a sweep reaches it, that weight is the same as by GPTQ's factor U of the inverse,
// and M_jj = 1/U_jj, but the weights after it are not yet what they would be. So this serves only
// sweeps whose strategy does not look ahead, unless [Factor.lookAhead] tells it what comes. The
// stripes hold M_kj/M_jj. J. Chen et al., The Geometry of LLM Quantization: GPTQ as Babai's Nearest
// Plane Algorithm, arXiv 2507.18553.
func (h hessian) wide(each Each) triangle {
	n := h.cols
	a, ld := h.reversed(each)
	_, ok := blockCholesky(a, n, ld, each)
	t := triangle{}
	if !ok {
		t.failure = errors.New("obs: the Hessian is not positive definite")
	} else if r := h.remainder(a, ld); !(r < maxResidual) {
		t.failure = fmt.Errorf("obs: the factor of the Hessian is off by %.1e", r)
	} else {
		t = pulling(a, ld, n, each)
	}
	if t.failure != nil {
		clear(a) // the factor is the identity
		for i := range n {
			a[i*ld+i] = 1
		}
		failure := t.failure
		t = pulling(a, ld, n, each)
		t.failure = failure
	}
	return t
}

// pulling returns the triangle with M_kj/M_jj, given J·M·J, lower triangular with stride ld.
func pulling[T float32 | float64](a []T, ld, n int, each Each) triangle {
	t := triangle{pulls: true, inverse: make([]float32, n), stripes: make([]uStripe, (n+stripe-1)/stripe)}
	m := func(k, j int) T { return a[(n-1-k)*ld+n-1-j] }
	diagonal := make([]T, n)
	for j := range n {
		diagonal[j] = m(j, j)
		d := float32(diagonal[j])
		if !(d > 0 && 1/d > 0) || math.IsInf(float64(d), 0) || math.IsInf(float64(1/d), 0) {
			t.failure = fmt.Errorf("obs: the factor of the Hessian has %v on its diagonal", d)
			return t
		}
		t.inverse[j] = d
	}
	each.run(len(t.stripes), func(i int) {
		first := i * stripe
		last := min(first+stripe, n)
		s := uStripe{ld: last + 16}
		s.data = make([]float32, (last-first)*s.ld)
		for k := range last {
			for j := max(first, k+1); j < last; j++ {
				s.data[(j-first)*s.ld+k] = float32(m(k, j) / diagonal[j])
			}
		}
		t.stripes[i] = s
	})
	return t
}

// remainder returns |J·H·J·x - L·Lᵀ·x| / |J·H·J·x| for a fixed, irregular x, L the lower triangle
// of a, and J the reversal of the order of columns.
func (h hessian) remainder(a []float64, ld int) float64 {
	n := h.cols
	x, z := irregular(n), make([]float64, n)
	for i := range n { // z = J·H·J·x
		z[i] += float64(h.diag[n-1-i] * x[i])
		for j := range i {
			v := h.scale * float64(h.gram[(n-1-i)*n+n-1-j])
			z[i] += float64(v * x[j])
			z[j] += float64(v * x[i])
		}
	}
	return distance(squared(a, ld, x), z)
}

// irregular returns the vector that factors are checked with.
func irregular(n int) []float64 {
	x := make([]float64, n)
	for i := range x {
		x[i] = math.Sin(float64(i*i + 1))
	}
	return x
}

// squared returns L·Lᵀ·x for the lower triangle L of a.
func squared(a []float64, ld int, x []float64) []float64 {
	y, z := make([]float64, len(x)), make([]float64, len(x))
	for i := range x {
		for j, v := range a[i*ld:][:i+1] {
			y[j] += float64(v * x[i])
		}
	}
	for i := range x {
		for j, v := range a[i*ld:][:i+1] {
			z[i] += float64(v * y[j])
		}
	}
	return z
}

// distance returns |x - want| / |want|.
func distance[T float32 | float64](x, want []T) float64 {
	off, size := 0.0, 0.0
	for i := range want {
		v, w := float64(x[i]), float64(want[i])
		off += float64((v - w) * (v - w))
		size += float64(w * w)
	}
	return math.Sqrt(off / size)
}
