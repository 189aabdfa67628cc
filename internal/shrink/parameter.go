package shrink

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// sparseShare is the number of weights for each one that sparse fine-tuning trains. They are chosen
// at random (Rios et al., Sparsity May Be All You Need, arXiv 2502.15975).
const sparseShare = 32

// parameter is a tensor in training, as a matrix. It implements [model.Weights].
type parameter struct {
	name       string
	rows, cols int
	scale      float32 // multiplies the learning rate
	writes     bool    // Its rows are the dimensions of the residual stream.

	// In sparse fine-tuning the weights stay in the mapped file, and values holds changes to those at
	// the ascending flat positions in index. Otherwise index is nil, and values holds all weights.
	stored model.Slice
	index  []int32
	values []float32

	// These have one number for each of the values. Only Adam needs square.
	gradient, mean, square []float32
}

// slowRate multiplies the learning rate of embeddings, norms and biases. Higher rates gave a lower
// accuracy on a task that copies rare words.
const slowRate = 0.3

// newParameter prepares a tensor for training. module is nil unless it is a linear module's matrix.
func newParameter(t model.Tensor, module *model.Module, sparse bool) *parameter {
	p := &parameter{name: t.Name, rows: t.Rows(), cols: t.Cols(), scale: magnitude(t), stored: model.Slice{Tensor: t}}
	switch {
	case module == nil:
		p.values, p.square = model.Decode(p.stored).Data, make([]float32, p.rows*p.cols)
		p.scale *= slowRate
	case sparse:
		rng := rand.New(rand.NewPCG(uint64(module.Block), uint64(p.rows)))
		for at := 0; at < p.rows*p.cols; at += 1 + rng.IntN(2*sparseShare-1) {
			p.index = append(p.index, int32(at))
		}
		p.values, p.square = make([]float32, len(p.index)), make([]float32, len(p.index))
		p.scale *= float32(math.Sqrt(sparseShare)) // A step then changes the matrix as much as a dense one.
	default:
		p.values, p.writes = model.Decode(p.stored).Data, module.Last() && module.Count == 1
	}
	p.gradient, p.mean = make([]float32, len(p.values)), make([]float32, len(p.values))
	return p
}

// magnitude returns the root mean square of a tensor. It differs tenfold between model families, so
// learning rates are relative to it (Shazeer and Stern, Adafactor, arXiv 1804.04235).
func magnitude(t model.Tensor) float32 {
	const least = 0.005 // lets a tensor of zeros learn
	row, sum := make([]float32, t.Cols()), 0.0
	for r := range t.Rows() {
		t.DecodeRows(r, 1, row)
		sum += float64(kernel.Dot(row, row))
	}
	return float32(max(least, math.Sqrt(sum/float64(t.Rows()*t.Cols()))))
}

func (p *parameter) Shape() (rows, cols int) { return p.rows, p.cols }

func (p *parameter) DecodeRows(first, n int, dst []float32) {
	from, to := first*p.cols, (first+n)*p.cols
	if p.index == nil {
		copy(dst, p.values[from:to])
		return
	}
	p.stored.DecodeRows(first, n, dst)
	i, _ := slices.BinarySearch(p.index, int32(from))
	for ; i < len(p.index) && int(p.index[i]) < to; i++ {
		dst[int(p.index[i])-from] += p.values[i]
	}
}

// setGradient stores the gradient of the values, and returns its squared length.
func (p *parameter) setGradient(g *engine.Product) float64 {
	if p.index == nil {
		g.Rows(p.gradient, 0, p.rows)
	} else {
		g.At(p.gradient, p.index)
	}
	return float64(kernel.Dot(p.gradient, p.gradient))
}

// state lists the arrays that last from one step to the next.
func (p *parameter) state() []*[]float32 {
	if p.square == nil {
		return []*[]float32{&p.values, &p.mean}
	}
	return []*[]float32{&p.values, &p.mean, &p.square}
}

// keep removes all but some rows and columns, which are given in ascending order; nil means all.
func (p *parameter) keep(rows, cols []int) {
	if rows == nil {
		rows = sequence(p.rows)
	}
	if cols == nil {
		cols = sequence(p.cols)
	}
	if p.index == nil {
		p.keepDense(rows, cols)
	} else {
		p.keepSparse(rows, cols)
	}
	p.rows, p.cols = len(rows), len(cols)
	p.gradient = p.gradient[:len(p.values)]
}

func (p *parameter) keepDense(rows, cols []int) {
	for _, array := range p.state() {
		for i, r := range rows {
			dst, src := (*array)[i*len(cols):][:len(cols)], (*array)[r*p.cols:]
			if len(cols) == p.cols {
				copy(dst, src)
				continue
			}
			for j, c := range cols {
				dst[j] = src[c]
			}
		}
		*array = (*array)[:len(rows)*len(cols)]
	}
}

func (p *parameter) keepSparse(rows, cols []int) {
	var kept []int
	for i, at := range p.index {
		r, hasRow := slices.BinarySearch(rows, int(at)/p.cols)
		c, hasCol := slices.BinarySearch(cols, int(at)%p.cols)
		if hasRow && hasCol {
			p.index[len(kept)] = int32(r*len(cols) + c)
			kept = append(kept, i)
		}
	}
	p.index = p.index[:len(kept)]
	for _, array := range p.state() {
		*array = pick(*array, kept)
	}
	if p.stored.Rows != nil {
		rows, cols = pick(p.stored.Rows, rows), pick(p.stored.Cols, cols)
	}
	p.stored.Rows, p.stored.Cols = rows, cols
}

// sequence returns the numbers from 0 to n-1.
func sequence(n int) []int {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i
	}
	return numbers
}

func pick[T any](list []T, index []int) []T {
	picked := make([]T, len(index))
	for i, at := range index {
		picked[i] = list[at]
	}
	return picked
}
