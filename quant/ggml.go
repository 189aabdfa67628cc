package quant

import (
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// blockQuantizer quantizes a matrix to blocks of a ggml type. It is the obs.Strategy of GPTQ.
//
// GPTQ chooses a block when it reaches its first column, and the integers of each sub-block again
// when it reaches that, from weights that have absorbed all earlier errors. It weights the errors
// of a column by 1/U_jj², their effect when the column is reached, after the best correction by
// later columns.
type blockQuantizer struct {
	form       *form
	rows, cols int
	size       int       // weights in a block
	importance []float64 // importance of each column

	// For GPTQ only.
	weights *kernel.Panels
	chosen  []ggmlBlock // choice for the current block of each row
	codes   []uint8     // in panels, like the weights
	data    []byte
	err     error // the first block that could not be chosen

	x [superSize]float64 // the current weights
}

// equal returns equal importances for all columns, for use without calibration.
func equal(cols int) []float64 { return slices.Repeat([]float64{1}, cols) }

// meanSquares returns importances proportional to the diagonal of the Hessian, with a minimum of a
// millionth of their mean. So columns whose inputs were always 0 still have a best rounding.
func meanSquares(f *obs.Factor) []float64 {
	squares := f.MeanSquares()
	mean := 0.0
	for _, s := range squares {
		mean += s / float64(len(squares))
	}
	if mean == 0 {
		mean = 1
	}
	out := make([]float64, len(squares))
	for j, s := range squares {
		out[j] = max(s, 1e-6*mean)
	}
	return out
}

// choose chooses the parameters b of a block for the weights in q.x, which start at column first of
// a row.
func (q *blockQuantizer) choose(b *ggmlBlock, row, first int) {
	if !q.form.choose(b, q.x[:q.size], q.importance[first:first+q.size]) && q.err == nil {
		q.err = scaleTooLarge(row, first, q.size)
	}
}

// conditional returns the importances of columns whose errors later columns compensate, from
// 1/U_jj: the error of the output is then Σ (w-q)²/U_jj² over the columns when they are reached.
// Without correlations these are the damped diagonal of the Hessian.
func conditional(inverse []float32) []float64 {
	out := make([]float64, len(inverse))
	for j, u := range inverse {
		out[j] = float64(float64(u) * float64(u))
	}
	return out
}

// rtn rounds each weight separately.
func (q *blockQuantizer) rtn(w []float32) {
	var b ggmlBlock
	var out packed.GGMLBlock
	bytes := q.form.typ.BlockBytes()
	for row := range q.rows {
		for first := 0; first < q.cols; first += q.size {
			at := row*q.cols + first
			q.rtnBlock(q.data[at/q.size*bytes:], w[at:at+q.size], row, first, &b, &out)
		}
	}
}

// rtnBlock writes to dst the block for the weights w, which start at column first of a row. b and
// out are scratch space.
func (q *blockQuantizer) rtnBlock(dst []byte, w []float32, row, first int, b *ggmlBlock, out *packed.GGMLBlock) {
	for i, v := range w {
		q.x[i] = float64(v)
	}
	q.choose(b, row, first)
	for i, x := range q.x[:q.size] {
		out.Codes[i] = q.form.code(b.affine[i/q.form.sub].place(x))
	}
	q.form.pack(dst, out, b)
}

// gptq rounds column by column with error feedback.
func (q *blockQuantizer) gptq(f *obs.Factor, w []float32) {
	q.weights = kernel.NewPanels(q.rows, q.cols)
	q.weights.Pack(0, w, q.rows)
	q.chosen = make([]ggmlBlock, q.rows)
	q.codes = make([]uint8, len(q.weights.Data))
	f.Sweep(q.weights, q.size, q)
	q.packBlock(q.cols - q.size)
	if q.err == nil {
		q.err = checkOverflow(q.weights)
	}
}

// Begin chooses the parameters of a block of columns for every row, and packs the previous block,
// whose codes are complete.
func (q *blockQuantizer) Begin(w *kernel.Panels, first, _ int) {
	if first > 0 {
		q.packBlock(first - q.size)
	}
	for row := range q.rows {
		gather(q.x[:q.size], w, row, first)
		q.choose(&q.chosen[row], row, first)
	}
}

// Part returns the number of columns of a sub-block, or of a block, up to the limit of a sweep.
func (q *blockQuantizer) Part() int { return min(q.form.sub, 128) }

// BeginPart chooses the scales of the sub-blocks of a block again, because the choice in Begin did
// not include later errors.
func (q *blockQuantizer) BeginPart(w *kernel.Panels, row, n, first, _ int) {
	at := first % q.size
	if q.form.sub == q.size || at == 0 || q.err != nil {
		return
	}
	sub := q.form.sub
	for i := row; i < row+n; i++ {
		gather(q.x[:sub], w, i, first)
		q.form.rechoose(&q.chosen[i], at/sub, q.x[:sub], q.importance[first:first+sub])
	}
}

// Round stores the codes of weights and sets dst to the decoded weights.
func (q *blockQuantizer) Round(dst, x []float32, row, col int) {
	codes := q.codes[row*q.cols+col*width:][:len(x)]
	sub := col % q.size / q.form.sub
	for i, v := range x {
		g := &q.chosen[row+i].affine[sub]
		t := g.place(float64(v))
		codes[i], dst[i] = q.form.code(t), g.value(q.form.k(t))
	}
}

// packBlock packs the blocks of all rows that begin at column first.
func (q *blockQuantizer) packBlock(first int) {
	var out packed.GGMLBlock
	bytes, stride := q.form.typ.BlockBytes(), len(q.data)/q.rows
	for row := range q.rows {
		codes := q.codes[row/width*width*q.cols+first*width+row%width:]
		for i := range q.size {
			out.Codes[i] = codes[i*width]
		}
		q.form.pack(q.data[row*stride+first/q.size*bytes:], &out, &q.chosen[row])
	}
}

// pack writes a block.
func (f *form) pack(dst []byte, out *packed.GGMLBlock, b *ggmlBlock) {
	out.Scale, out.Min = b.scale, b.offset
	for s := range out.Scales {
		out.Scales[s], out.Mins[s] = uint8(b.scales[s]+f.scale0), uint8(b.mins[s])
	}
	f.typ.Pack(dst, out)
}
