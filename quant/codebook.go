package quant

import (
	"slices"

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

	x     [width * 32]float64 // the current weights: a block, or a sub-block of each row of a panel
	parts []blockPart         // the current sub-blocks or octets
}

// newVectors returns the quantizer for a rows x cols matrix and the given importances of columns.
func newVectors(t packed.GGMLType, rows, cols int, importance []float64, brief bool) *codebookQuantizer {
	scales := &codebookScales{brief: brief && t.Codebook().Offset == 0}
	scales.codebookIndex = codebookPoints(t)
	return &codebookQuantizer{typ: t, scales: scales, rows: rows, cols: cols, importance: importance,
		data: make([]byte, t.Bytes(rows, cols))}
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
			q.scales.rechoose(q.split(&b, first, q.scales.book.Sub))
			q.round(q.split(&b, first, octet))
			q.scales.book.Pack(q.data[at/superSize*q.typ.BlockBytes():], &b)
		}
	}
}

// choose chooses the scales of a block for the weights in q.x, which start at column first of a
// row.
func (q *codebookQuantizer) choose(b *packed.CodebookBlock, row, first int) {
	if !q.scales.choose(b, q.x[:superSize], q.importance[first:first+superSize]) && q.err == nil {
		q.err = scaleTooLarge(row, first, superSize)
	}
}

// split returns the parts of n weights of the block in q.x, which starts at column first. A block
// whose scale is 0 has no codes to choose, so it has no parts.
func (q *codebookQuantizer) split(b *packed.CodebookBlock, first, n int) []blockPart {
	q.parts = q.parts[:0]
	for i := 0; i*n < superSize && b.Scale != 0; i++ {
		q.parts = append(q.parts, blockPart{b, i, q.x[i*n:][:n], q.importance[first+i*n:][:n]})
	}
	return q.parts
}

// panelParts returns the parts of n weights, from column first on, of some rows of a panel. Their
// weights are in q.x, one row after the other. It leaves out blocks whose scale is 0.
func (q *codebookQuantizer) panelParts(row, rows, first, n int) []blockPart {
	q.parts = slices.Grow(q.parts[:0], rows)
	index, v := first%superSize/n, q.importance[first:][:n]
	for i := range rows {
		if b := q.block(row+i, first); b.Scale != 0 {
			q.parts = q.parts[:len(q.parts)+1]
			part := &q.parts[len(q.parts)-1]
			part.block, part.index, part.x, part.v = b, index, q.x[i*n:][:n], v
		}
	}
	return q.parts
}

// round sets the codes and signs of octets.
func (q *codebookQuantizer) round(octets []blockPart) {
	p, book := q.scales, q.scales.book
	ownOffset := book.OffsetSpan == octet
	for i := range octets {
		o := &octets[i]
		// Older Intel CPUs divide 32-bit integers faster than 64-bit ones.
		scale := p.scaleOf(o.block.Scale, int(o.block.Scales[uint32(o.index*octet)/uint32(book.Sub)]))
		if book.Offset == 0 || ownOffset {
			p.add(o.x, o.v, scale)
		} else {
			p.addWithOffset(o.x, o.v, scale, float64(book.Offset)*float64(1-2*int(o.block.Signs[o.index])))
		}
	}
	p.search()
	for i := range octets {
		b, at := octets[i].block, octets[i].index
		var found *kernel.Octet
		if ownOffset {
			both := p.next(2)
			b.Signs[at] = better(both[0].Rounding, both[1].Rounding, both[0].Scale)
			found = &both[b.Signs[at]]
		} else {
			found = &p.next(1)[0]
		}
		if book.Dim == 4 {
			b.Codes[2*at], b.Codes[2*at+1] = found.Codes[0], found.Codes[1]
		} else {
			b.Codes[at] = found.Codes[0]
		}
		if book.Offset == 0 {
			b.Signs[at] = found.Signs
		}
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
		gather(q.x[:superSize], w, row, first)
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
	if sub := q.scales.book.Sub; first%sub == 0 {
		for i := range n {
			gather(q.x[i*sub:][:sub], w, row+i, first)
		}
		q.scales.rechoose(q.panelParts(row, n, first, sub))
	}
	for i := range n {
		gather(q.x[i*octet:][:octet], w, row+i, first)
	}
	q.round(q.panelParts(row, n, first, octet))
	for i := range n {
		q.scales.book.Octet(&q.values[i], q.block(row+i, first), first%superSize/octet)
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
