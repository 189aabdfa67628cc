package quant

import (
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// codebookQuantizer quantizes a matrix to blocks of a ggml type whose codes stand for several
// weights. It is the obs.Strategy of GPTQ.
//
// With error feedback, 8 weights are rounded at once when the sweep reaches the first of them, and
// the later ones absorb the error of all 8 (M. van Baalen et al., GPTVQ: The Blessing of
// Dimensionality for LLM Quantization, arXiv 2402.15319).
type codebookQuantizer struct {
	typ        packed.GGMLType
	scales     *codebookScales
	rows, cols int
	importance []float64 // importance of each column
	data       []byte
	err        error // the first block that could not be chosen

	// For GPTQ only.
	blocks []packed.CodebookBlock // of all rows
	values [width][octet]float32  // decoded values of the current 8 columns of a panel

	x [superSize]float64 // the current weights
}

// newVectors returns the quantizer for a rows x cols matrix and the given importances of columns.
func newVectors(t packed.GGMLType, rows, cols int, importance []float64, brief bool) *codebookQuantizer {
	return &codebookQuantizer{typ: t, scales: &codebookScales{codebookIndex: codebookPoints(t), brief: brief && t.Codebook().Offset == 0}, rows: rows, cols: cols,
		importance: importance, data: make([]byte, t.Bytes(rows, cols))}
}

// rtn rounds each block separately.
func (q *codebookQuantizer) rtn(w []float32) {
	var b packed.CodebookBlock
	for row := range q.rows {
		for first := 0; first < q.cols; first += superSize {
			at := row*q.cols + first
			for i, v := range w[at : at+superSize] {
				q.x[i] = float64(v)
			}
			q.choose(&b, row, first)
			for s := range superSize / q.scales.book.Sub {
				q.rechoose(&b, s, q.scales.part(q.x[:], s), first)
			}
			for i := range superSize / octet {
				q.round(&b, i, q.x[i*octet:], first+i*octet)
			}
			q.scales.book.Pack(q.data[at/superSize*q.typ.BlockBytes():], &b)
		}
	}
}

// choose chooses the scales of a block for the weights in q.x, which start at column first of a
// row.
func (q *codebookQuantizer) choose(b *packed.CodebookBlock, row, first int) {
	if !q.scales.choose(b, q.x[:], q.importance[first:first+superSize]) && q.err == nil {
		q.err = scaleTooLarge(row, first, superSize)
	}
}

// rechoose chooses the integer of a sub-block again, for the weights x in a block that starts at
// column first, and the offset that they share.
func (q *codebookQuantizer) rechoose(b *packed.CodebookBlock, s int, x []float64, first int) {
	p := q.scales
	if b.Scale == 0 {
		return
	}
	v := p.part(q.importance[first:], s)
	if !p.brief {
		p.rechoose(b, s, x, v)
	}
	if p.book.OffsetSpan == len(x) {
		_, subtract := p.roundSpan(x, v, p.scaleOf(b.Scale, int(b.Scales[s])))
		for i := range len(x) / octet {
			b.Signs[s*len(x)/octet+i] = subtract
		}
	}
}

// round sets the codes of the i-th 8 weights of a block, x, which start at column col.
func (q *codebookQuantizer) round(b *packed.CodebookBlock, i int, x []float64, col int) {
	p := q.scales
	if b.Scale == 0 {
		return
	}
	x, v := x[:octet], q.importance[col:]
	// Older Intel CPUs divide 32-bit integers faster than 64-bit ones.
	scale := p.scaleOf(b.Scale, int(b.Scales[uint32(i*octet)/uint32(p.book.Sub)]))
	if p.book.OffsetSpan == octet {
		_, b.Signs[i] = p.roundSpan(x, v, scale)
	}
	offset := float64(p.book.Offset)
	if offset != 0 && b.Signs[i] != 0 {
		offset = -offset
	}
	c := p.nearest((*[octet]float64)(x), (*[octet]float64)(v), scale, offset)
	if p.book.Dim == 4 {
		b.Codes[2*i], b.Codes[2*i+1] = c.first, c.second
	} else {
		b.Codes[i] = c.first
	}
	if offset == 0 {
		b.Signs[i] = c.signs
	}
}

// gptq rounds 8 columns at a time with error feedback. It returns the weights that the blocks stand
// for.
func (q *codebookQuantizer) gptq(f *obs.Factor, w []float32) *kernel.Panels {
	weights := kernel.NewPanels(q.rows, q.cols)
	weights.Pack(0, w, q.rows)
	q.blocks = make([]packed.CodebookBlock, len(w)/superSize)
	f.Sweep(weights, superSize, q)
	if q.err == nil {
		q.err = checkOverflow(weights)
	}
	return weights
}

// pack packs the blocks of GPTQ.
func (q *codebookQuantizer) pack() {
	for i := range q.blocks {
		q.scales.book.Pack(q.data[i*q.typ.BlockBytes():], &q.blocks[i])
	}
}

// block returns the block that holds the weight of a row in a column.
func (q *codebookQuantizer) block(row, col int) *packed.CodebookBlock {
	return &q.blocks[(row*q.cols+col)/superSize]
}

// Begin chooses the scales of a block of columns for every row.
func (q *codebookQuantizer) Begin(w *kernel.Panels, first, _ int) {
	for row := range q.rows {
		gather(q.x[:], w, row, first)
		q.choose(q.block(row, first), row, first)
	}
}

// Part returns the number of columns that are rounded at once.
func (q *codebookQuantizer) Part() int { return octet }

// BeginPart rounds 8 columns. At the first ones of a sub-block it chooses its scale again, because
// the choice in Begin did not include later errors.
func (q *codebookQuantizer) BeginPart(w *kernel.Panels, row, n, first, _ int) {
	if q.err != nil {
		return
	}
	at, sub := first%superSize, q.scales.book.Sub
	for i := range n {
		b := q.block(row+i, first)
		if at%sub == 0 {
			gather(q.x[:sub], w, row+i, first)
			q.rechoose(b, at/sub, q.x[:sub], first-at)
		}
		gather(q.x[:octet], w, row+i, first)
		q.round(b, at/octet, q.x[:], first)
		q.scales.book.Octet(&q.values[i], b, at/octet)
	}
}

// Round sets dst to the decoded weights.
func (q *codebookQuantizer) Round(dst, x []float32, _, col int) {
	for i := range x {
		dst[i] = q.values[i][col%octet]
	}
}

// gather sets x to the weights of a row from column first on.
func gather(x []float64, w *kernel.Panels, row, first int) {
	src := w.Data[row/width*width*w.Cols+first*width+row%width:]
	for i := range x {
		x[i] = float64(src[i*width])
	}
}
