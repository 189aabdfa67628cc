package engine

import "github.com/paretopress/paretopress/internal/kernel"

// backwardScratch is the additional memory that one thread needs for the backward pass. L is the
// length of a window, D is HeadDim.
type backwardScratch struct {
	inputs         []float32 // [columns x chunkRows] transpose of a chunk of inputs
	outputs        []float32 // [sampleCols x chunkRows] transpose of some columns of the gradients of outputs
	base           []float32 // [panelRows x columns] rows of the base weights
	changes        []float32 // [levels x rows x columns] rows of levels minus the base weights
	keys, values   []float32 // [L/32][D][32] panels
	keysT, valuesT []float32 // [D/32][L][32]
	p, dp          []float32 // [queryRows x L] probabilities, and their gradients
	packed         []float32 // [L/32][queryRows][32] p or dp, packed
	queryT, ctxT   []float32 // [D x queryRows]
	dkT, dvT       []float32 // [D x L]
	inverseSin     []float32 // [D/2] sines of the inverse rotation
	head           []float32 // [D] gradient of a head before its norm
	centered       []float32 // input of a LayerNorm minus its mean
	input          []float32 // gradient of the input of a LayerNorm
	teacherProbs   []float32 // [blockRows x tileCols] the teacher's probabilities
	logits         []float32 // [tileCols] a copy of a row of logits
	scaled         []float32 // [tileCols] logits divided by the temperature
}

// head computes one query head of a window: its output, the gradient of its queries, and its part
// of the gradients of keys and values. It holds scores for only queryRows queries at a time.
func (a *attentionBackward) head(g *backward, of *attention, window, head, kvHead int, s *backwardScratch) {
	d, visibleLast, n, start := of.dim, of.window, len(g.b.windows[window]), g.b.start[window]
	q, dctx := a.q.data[start*a.q.ld+head*d:], a.dctx.data[start*a.dctx.ld+head*d:]
	dq, ctx := a.dq.data[start*a.dq.ld+head*d:], a.ctx.data[start*a.ctx.ld+head*d:]
	keys := packHead(&s.keys, &s.keysT, a.k.data[start*a.k.ld+kvHead*d:], a.k.ld, n, d)
	values := packHead(&s.values, &s.valuesT, a.v.data[start*a.v.ld+kvHead*d:], a.v.ld, n, d)
	ld := pad(n)
	for _, buf := range []*[]float32{&s.p, &s.dp} {
		*buf = grow(*buf, queryRows*ld)
	}
	s.packed = grow(s.packed, queryRows*ceil(n, panelRows))
	for _, buf := range []*[]float32{&s.dkT, &s.dvT} {
		*buf = grow(*buf, d*ld)
		clear(*buf)
	}
	for _, buf := range []*[]float32{&s.queryT, &s.ctxT} {
		*buf = grow(*buf, d*queryRows)
	}
	for q0 := 0; q0 < n; q0 += queryRows {
		rows := min(queryRows, n-q0)
		lo, hi := visible(q0, visibleLast)/panelRows*panelRows, q0+rows
		keys.scores(s.p, ld, q[q0*a.q.ld:], a.q.ld, rows, lo, hi)
		values.scores(s.dp, ld, dctx[q0*a.dctx.ld:], a.dctx.ld, rows, lo, hi)
		for i := range rows {
			p, dp := s.p[i*ld:][:hi-lo], s.dp[i*ld:][:hi-lo]
			from, to := visible(q0+i, visibleLast)-lo, q0+i+1-lo
			for _, row := range [][]float32{p, dp} {
				clear(row[:from])
				clear(row[to:])
			}
			var sum kernel.Online
			sum.Add(p[from:to])
			kernel.Scale(p[from:to], sum.Norm())
			kernel.SoftmaxGrad(dp[from:to], p[from:to])
		}
		values.mix(ctx[q0*a.ctx.ld:], a.ctx.ld, s.p, ld, rows, lo, hi)
		keys.mix(dq[q0*a.dq.ld:], a.dq.ld, s.dp, ld, rows, lo, hi)
		kernel.Transpose(s.queryT, queryRows, q[q0*a.q.ld:], a.q.ld, rows, d)
		kernel.Transpose(s.ctxT, queryRows, dctx[q0*a.dctx.ld:], a.dctx.ld, rows, d)
		s.addProduct(s.dvT[lo:], ld, s.ctxT, s.p, d, rows, hi-lo)
		s.addProduct(s.dkT[lo:], ld, s.queryT, s.dp, d, rows, hi-lo)
	}
	kernel.Transpose(a.headK.data[start*a.headK.ld+head*d:], a.headK.ld, s.dkT, ld, d, n)
	kernel.Transpose(a.headV.data[start*a.headV.ld+head*d:], a.headV.ld, s.dvT, ld, d, n)
}

// addProduct adds to dst [d x cols] the product of left [d x rows] and the rows of weights, with
// stride ld.
func (s *backwardScratch) addProduct(dst []float32, ld int, left, weights []float32, d, rows, cols int) {
	w := kernel.Panels{Rows: cols, Cols: rows, Data: s.packed[:ceil(cols, panelRows)*rows]}
	w.PackTransposed(0, weights, ld, rows)
	kernel.MatMul(dst, ld, left, queryRows, d, &w, 0, w.Panels(), true)
}

// packedHead holds the keys or values of one head of a window, [n x d], packed for both of their
// products.
type packedHead struct {
	n, d            int
	rows, transpose []float32
}

func packHead(rows, transpose *[]float32, src []float32, ld, n, d int) packedHead {
	*rows = grow(*rows, ceil(n, panelRows)*d)
	*transpose = grow(*transpose, ceil(d, panelRows)*n)
	w := kernel.Panels{Rows: n, Cols: d, Data: *rows}
	w.PackStrided(0, src, ld, n)
	t := kernel.Panels{Rows: d, Cols: n, Data: *transpose}
	t.PackTransposed(0, src, ld, n)
	return packedHead{n, d, *rows, *transpose}
}

// scores computes the products of n vectors with positions lo … hi-1; lo is the start of a panel.
func (h packedHead) scores(dst []float32, ld int, vectors []float32, stride, n, lo, hi int) {
	w := kernel.Panels{Rows: hi - lo, Cols: h.d, Data: h.rows[lo*h.d : ceil(hi, panelRows)*h.d]}
	kernel.MatMul(dst, ld, vectors, stride, n, &w, 0, w.Panels(), false)
}

// mix computes the sums of positions lo … hi-1, weighted by n rows of weights.
func (h packedHead) mix(dst []float32, ld int, weights []float32, stride, n, lo, hi int) {
	for j := 0; j < h.d; j += panelRows {
		w := kernel.Panels{Rows: min(panelRows, h.d-j), Cols: hi - lo, Data: h.transpose[j*h.n+lo*panelRows : j*h.n+hi*panelRows]}
		kernel.MatMul(dst[j:], ld, weights, stride, n, &w, 0, 1, false)
	}
}

// optionalRow returns row i of an operand, or nil without a norm, when the operand is empty.
func (o *operand) optionalRow(i int, norm *norm) []float32 {
	if norm == nil {
		return nil
	}
	return o.row(i)
}

// grad is the backward pass of rotate. With a norm, plain is replaced by the gradient of the norm's
// input, and row by parts of the gradient of its weight.
func (t rotation) grad(row, plain []float32, norm *norm, s *backwardScratch) {
	d := t.head
	s.inverseSin = append(s.inverseSin[:0], t.sin...)
	for i := range s.inverseSin {
		s.inverseSin[i] = -s.inverseSin[i]
	}
	for at := 0; at < len(row); at += d {
		head := row[at:][:d]
		t.turn(head, s.inverseSin)
		if norm != nil {
			s.head = grow(s.head, d)
			clear(s.head)
			norm.grad(s.head, head, plain[at:][:d], s)
			copy(plain[at:], s.head)
		}
	}
}
