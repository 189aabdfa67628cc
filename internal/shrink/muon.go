package shrink

import (
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// muonRows is the number of rows of an update that are made orthogonal to each other. Doing that for
// whole matrices would take longer than the gradient of a batch.
const muonRows = 64

// muon makes a step of Muon: it moves a matrix along its running mean of gradients, with all singular
// values set to about 1 (Jordan et al., Muon, 2024; Liu et al., arXiv 2502.16982).
func (p *parameter) muon(u update, o *orthogonalizer) {
	kernel.Scale(p.mean, meanDecay)
	kernel.AddScaled(p.mean, p.gradient, u.clip)
	direction := p.gradient // Nesterov's momentum
	kernel.AddScaled(direction, p.mean, meanDecay/u.clip)
	if p.writes { // Its heads or channels are columns.
		o.transposed = resized(o.transposed, len(direction))
		kernel.Transpose(o.transposed, p.rows, direction, p.cols, p.rows, p.cols)
		o.apply(o.transposed, p.rows)
		kernel.Transpose(direction, p.cols, o.transposed, p.rows, p.cols, p.rows)
	} else {
		o.apply(direction, p.cols)
	}
	kernel.AddScaled(p.values, direction, -float32(u.rate)*p.scale)
}

// orthogonalizer holds the memory of one thread.
type orthogonalizer struct {
	transposed            []float32
	gram, factor, product []float32 // [muonRows x muonRows]
	packed                kernel.Panels
}

// apply replaces each run of muonRows rows of a matrix by nearly orthogonal rows that span the same
// space. Their elements have a root mean square of about 1.
func (o *orthogonalizer) apply(matrix []float32, cols int) {
	for len(matrix) > 0 {
		n := min(muonRows, len(matrix)/cols)
		x := matrix[:n*cols]
		matrix = matrix[len(x):]
		square := kernel.Dot(x, x)
		if square < 1e-30 {
			continue
		}
		kernel.Scale(x, float32(1/math.Sqrt(float64(square))))
		o.gram = resized(o.gram, n*n)
		o.panels(n, cols).Pack(0, x, n)
		kernel.MatMul(o.gram, n, x, cols, n, &o.packed, 0, o.packed.Panels(), false)
		o.inverseRoot(n, float32(math.Sqrt(float64(max(n, cols)))))
		o.multiply(o.product, x, n)
	}
}

// inverseRoot sets o.product to about scale·gram^(-1/2). It is Muon's Newton-Schulz iteration,
// carried out on the Gram matrix because that is much smaller than the rows.
func (o *orthogonalizer) inverseRoot(n int, scale float32) {
	const iterations, a, b, c = 4, 3.4445, -4.775, 2.0315
	for i := range iterations {
		o.factor = append(o.factor[:0], o.gram...)
		o.multiply(o.gram, o.factor, n)
		kernel.Scale(o.factor, c)
		kernel.AddScaled(o.factor, o.gram, b)
		for j := range n {
			o.factor[j*n+j] += a
		}
		if i == 0 {
			o.product = append(o.product[:0], o.factor...)
		} else {
			o.multiply(o.factor, o.product, n)
		}
		if i < iterations-1 {
			o.multiply(o.factor, o.gram, n)
			o.multiply(o.factor, o.gram, n)
		}
	}
	kernel.Scale(o.product, scale)
}

// multiply replaces x, which has n rows, by left·x.
func (o *orthogonalizer) multiply(left, x []float32, n int) {
	cols := len(x) / n
	o.panels(cols, n).PackTransposed(0, x, cols, n)
	kernel.MatMul(x, cols, left, n, n, &o.packed, 0, o.packed.Panels(), false)
}

func (o *orthogonalizer) panels(rows, cols int) *kernel.Panels {
	o.packed.Rows, o.packed.Cols = rows, cols
	o.packed.Data = resized(o.packed.Data, o.packed.Panels()*kernel.PanelWidth*cols)
	return &o.packed
}

func resized(x []float32, n int) []float32 {
	if cap(x) < n {
		return make([]float32, n)
	}
	return x[:n]
}
