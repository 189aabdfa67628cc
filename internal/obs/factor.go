package obs

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Damping is the fraction of the mean of H's diagonal that is added to the diagonal. In some blocks
// of most models one input is a million times as large as the others, and this then outweighs their
// correlations. A fraction of the median does not, but gave SmolLM2-1.7B-Instruct in the bytes of
// Q4_K_M a KL of 0.0274 in place of 0.0251 on another kind of text.
const Damping = 0.01

// maxResidual is the largest accepted difference between H·(UᵀU·x) and x, relative to x. The
// damping bounds the condition number of H by 100 times the number of columns, so a correct
// factorization in float64 stays below 1e-8.
const maxResidual = 1e-6

// Factor is the upper triangular U with UᵀU = H⁻¹, where H is the damped Hessian of the output
// error of linear modules that share an input, with what else operators need to know of that input.
type Factor struct {
	// Readers are the weights of all modules that read the input, the one whose level is built
	// among them, for operators that choose something for all of them together. They do not depend
	// on which levels are built. nil: no other module reads the input. It is set before any level
	// is built.
	Readers []Weights
	// Brief asks operators of ggml's types for a shorter search of scales, and SweepOnly has
	// coordinate descent end after its first sweep. They are set before any level is built.
	Brief, SweepOnly bool
	// LateScales makes GPTQ search for each scale of a ggml type only once, when the sweep reaches
	// it. It is set before any level is built.
	LateScales bool
	// Rotation, if it is not 0, says that the Gram matrix is of inputs that were rotated in blocks
	// of that size. Weights must be rotated likewise.
	Rotation int

	edition Edition
	cols    int
	tokens  int
	gram    []float32
	dead    []int     // columns whose input was always 0, ascending
	squares []float64 // mean squares of the inputs
	each    Each      // nil: the calling goroutine does all

	triangle           // of the columns in their own order
	first    sync.Once // makes triangle, if it is wide
	once     sync.Once // makes byInput
	byInput  ordered

	low       *LowRank // stands in for gram
	neighbors grouped  // for [Factor.SweepGroups]
	sorted    grouped  // for [Factor.SweepByInput] with a low rank
}

// triangle is what a sweep needs to know of H.
type triangle struct {
	failure error
	inverse []float32 // 1/U_jj, all positive and finite
	stripes []uStripe
	pulls   bool // the stripes hold what [hessian.wide] describes in place of U
}

// Each calls f(0) … f(n-1), each once, in any order and on any threads, and returns when all have
// returned.
type Each func(n int, f func(i int))

// run is each or, if that is nil, a loop.
func (each Each) run(n int, f func(i int)) {
	if each != nil {
		each(n, f)
		return
	}
	for i := range n {
		f(i)
	}
}

// Weights is the matrix of a module: a part of what package model calls so.
type Weights interface {
	// Shape returns the numbers of output features (rows) and input features (columns).
	Shape() (rows, cols int)
	// DecodeRows writes the n rows from row first on to dst, row-major.
	DecodeRows(first, n int, dst []float32)
}

// stripe is the number of columns of U in a uStripe.
const stripe = 128

// uStripe holds columns of U as rows: element k of the row of column j is U[k,j], 0 below the
// diagonal. Rows end at the stripe's last column, so all stripes together take half of the square.
type uStripe struct {
	ld   int // stride: not a power of two, which would put rows into few cache sets
	data []float32
}

// New factors the Hessian that belongs to a Gram matrix: gram is Σ x·xᵀ over tokens inputs, cols x
// cols and symmetric, with both triangles filled in. The factor keeps it and does not change it.
//
// A column whose input was always 0 is dead: nothing is known about its weights and nothing depends
// on them, so H_jj is set to 1 and sweeps set its weights to 0. Then [Damping] times the mean of
// the diagonal is added to the diagonal.
//
// H is factored when the first level needs that, which takes 4 bytes for each element beyond gram;
// the factor keeps 2 and gram.
//
// New returns an error if gram has another size, is not finite or has a negative diagonal. If the
// factorization itself fails, there is no error, but the factor is the identity and
// [Factor.Failure] returns the reason.
func New(gram []float32, cols, tokens int) (*Factor, error) {
	return SecondEdition.New(nil, gram, cols, tokens)
}

// New is like the function of that name, in the arithmetic of an edition and with the work shared
// out by each, which does not change a bit. The first edition factors and inverts H at once, if it
// has no more than [Wide] columns, in four times the memory.
func (e Edition) New(each Each, gram []float32, cols, tokens int) (*Factor, error) {
	if cols <= 0 || len(gram) != cols*cols {
		return nil, fmt.Errorf("obs: Gram matrix of %d columns has %d elements", cols, len(gram))
	}
	if tokens <= 0 {
		return nil, fmt.Errorf("obs: Gram matrix of %d tokens", tokens)
	}
	for i := range cols {
		if upper := gram[i*cols+i : (i+1)*cols]; upper[0] >= 0 && kernel.Finite(upper) {
			continue
		}
		for j := i; j < cols; j++ {
			if v := float64(gram[i*cols+j]); math.IsNaN(v) || math.IsInf(v, 0) || i == j && v < 0 {
				return nil, fmt.Errorf("obs: Gram matrix has %v in row %d, column %d", v, i, j)
			}
		}
	}
	h := newHessian(gram, cols, tokens)
	f := &Factor{edition: e, cols: cols, tokens: tokens, gram: gram, dead: h.dead, each: each, squares: make([]float64, cols)}
	for j := range f.squares {
		f.squares[j] = float64(gram[j*cols+j]) / float64(tokens)
	}
	if cols <= Wide && e == FirstEdition {
		f.triangle = h.triangle(each)
	}
	return f, nil
}

// OfSquares returns the factor of inputs of which no more than the mean square of each is known.
// Only operators that ask for no more may have it: [Factor.Gram] is nil, and there is nothing to
// sweep with.
func OfSquares(squares []float64) *Factor {
	return &Factor{cols: len(squares), squares: squares}
}

// triangle factors H.
func (h hessian) triangle(each Each) (t triangle) {
	u, err := h.factor(each)
	if err != nil {
		t.failure = err
		clear(u)
		for j := range h.cols {
			u[j*h.cols+j] = 1
		}
	}
	t.store(u, h.cols, each)
	return t
}

// Edition returns the edition of the factor's arithmetic, which operators follow.
func (f *Factor) Edition() Edition { return f.edition }

// Cols returns the number of columns of the modules that the factor is for.
func (f *Factor) Cols() int { return f.cols }

// Gram returns the Gram matrix that the factor was made of, Σ x·xᵀ, cols x cols. It must not be
// changed.
func (f *Factor) Gram() []float32 { return f.gram }

// MeanSquares returns the mean square of every column's input: half of the diagonal of H before
// damping. It must not be changed.
func (f *Factor) MeanSquares() []float64 { return f.squares }

// InverseDiag returns 1/U_jj for every column j, all positive and finite. It must not be changed.
func (f *Factor) InverseDiag() []float32 { return f.natural().inverse }

// Dead lists the columns whose input was always 0, ascending.
func (f *Factor) Dead() []int { return f.dead }

// Failure returns the reason if H could not be factored, and nil otherwise. U is then the identity,
// so sweeps feed no error back, and GPTQ is the same as round-to-nearest. H cannot fail before a
// level has needed its factor.
func (f *Factor) Failure() error {
	if f.failure == nil && f.byInput.factor != nil && f.byInput.factor.failure != nil {
		return f.byInput.factor.failure
	}
	return cmp.Or(f.failure, f.neighbors.failure, f.sorted.failure)
}

// store stores u (n x n, upper triangular) in float32.
func (t *triangle) store(u []float64, n int, each Each) {
	t.stripes, t.inverse = make([]uStripe, (n+stripe-1)/stripe), make([]float32, n)
	each.run(len(t.stripes), func(i int) {
		first := i * stripe
		last := min(first+stripe, n)
		s := uStripe{ld: last + 16}
		s.data = make([]float32, (last-first)*s.ld)
		for k := range last {
			for j := max(first, k); j < last; j++ {
				s.data[(j-first)*s.ld+k] = float32(u[k*n+j])
			}
		}
		t.stripes[i] = s
	})
	for j := range n {
		t.inverse[j] = float32(1 / u[j*n+j])
	}
}

// hessian is H = scale·gram with the diagonal replaced.
type hessian struct {
	gram  []float32
	cols  int
	scale float64
	diag  []float64 // with dead columns and damping
	dead  []int
}

func newHessian(gram []float32, cols, tokens int) hessian {
	h := hessian{gram: gram, cols: cols, scale: 2 / float64(tokens)}
	undamped := func(j int) float64 { return h.scale * float64(gram[j*cols+j]) }
	h.diag = dampedDiagonal(cols, undamped)
	for j := range cols {
		if undamped(j) == 0 {
			h.dead = append(h.dead, j)
		}
	}
	return h
}

// dampedDiagonal returns the diagonal of H, with 1 for dead columns and with [Damping].
func dampedDiagonal(cols int, undamped func(j int) float64) []float64 {
	diagonal, mean := make([]float64, cols), 0.0
	for j := range cols {
		diagonal[j] = cmp.Or(undamped(j), 1)
		mean += diagonal[j] / float64(cols)
	}
	for j := range diagonal {
		diagonal[j] += float64(Damping * mean)
	}
	return diagonal
}

// reversed returns the lower triangle of J·H·J, with J the reversal of the order of columns, and
// its stride.
func (h hessian) reversed(each Each) (a []float64, ld int) {
	n := h.cols
	ld = n + 8 // not a power of two, which would put rows into few cache sets
	a = make([]float64, n*ld)
	each.run(n, func(i int) {
		row := h.gram[(n-1-i)*n:][:n] // below the diagonal of J·H·J lies the upper triangle of H, reversed
		for j := range i {
			a[i*ld+j] = h.scale * float64(row[n-1-j])
		}
		a[i*ld+i] = h.diag[n-1-i]
	})
	return a, ld
}

// factor returns U, row-major. If it returns an error, the content of U is undefined.
//
// With J the reversal of the order of columns, J·H·J = L·Lᵀ gives H = (JLJ)·(JLJ)ᵀ, a product of an
// upper and a lower triangle, so U = (JLJ)⁻¹ = J·L⁻¹·J: H⁻¹ itself is never formed.
func (h hessian) factor(each Each) ([]float64, error) {
	n := h.cols
	a, ld := h.reversed(each)
	l, ok := inverseCholesky(a, n, ld, each)
	u := a[:n*n]
	clear(u)
	if !ok {
		return u, errors.New("obs: the Hessian is not positive definite")
	}
	each.run(n, func(i int) {
		for j := range i + 1 {
			u[(n-1-i)*n+n-1-j] = l[(j/width64*n+i)*width64+j%width64]
		}
	})
	for j := range n {
		if d := u[j*n+j]; !(float32(d) > 0 && float32(1/d) > 0) || math.IsInf(float64(float32(d)), 0) || math.IsInf(float64(float32(1/d)), 0) {
			return u, fmt.Errorf("obs: the factor of the Hessian has %v on its diagonal", d)
		}
	}
	if r := h.residual(u); !(r < maxResidual) {
		return u, fmt.Errorf("obs: the factor of the Hessian is off by %.1e", r)
	}
	return u, nil
}

// residual returns |H·UᵀU·x - x| / |x| for a fixed, irregular x.
func (h hessian) residual(u []float64) float64 {
	n := h.cols
	x, y, z := irregular(n), make([]float64, n), make([]float64, n)
	for i := range n { // y = U·x
		for j := i; j < n; j++ {
			y[i] += float64(u[i*n+j] * x[j])
		}
	}
	for i := range n { // z = Uᵀ·y
		for j := i; j < n; j++ {
			z[j] += float64(u[i*n+j] * y[i])
		}
	}
	clear(y)
	for i := range n { // y = H·z
		y[i] += float64(h.diag[i] * z[i])
		for j := i + 1; j < n; j++ {
			v := h.scale * float64(h.gram[i*n+j])
			y[i] += float64(v * z[j])
			y[j] += float64(v * z[i])
		}
	}
	return distance(y, x)
}

// Finite returns an error that names the first weight of w, a matrix of cols columns, that is NaN
// or infinite.
func Finite(w []float32, cols int) error {
	if kernel.Finite(w) {
		return nil
	}
	for i, v := range w {
		if math.Float32bits(v)&0x7f800000 == 0x7f800000 {
			return fmt.Errorf("weight %v in row %d, column %d", v, i/cols, i%cols)
		}
	}
	return nil
}
