package quant

import (
	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// vectorDescent improves what GPTQ chose for codes that stand for several weights, in the way of
// [descent]: 8 weights at a time get new codes for all others as they are. Columns stay in their
// order: sorting them by the inputs' size, which helps single codes so much, needs scales that are
// chosen before.
type vectorDescent struct {
	*codebookQuantizer
	panelState

	deltas []float32 // the changes of e in the current columns, [columns][32]
}

// descendVectors rounds a matrix to blocks of a ggml type that has a codebook, in the given number
// of passes after GPTQ.
func descendVectors(t packed.GGMLType, w []float32, rows, cols int, f *obs.Factor, passes int) (packed.Matrix, error) {
	q := newVectors(t, rows, cols, conditional(f.InverseDiag()), f.Brief)
	stored := q.gptq(f, w)
	if q.err != nil {
		return nil, q.err
	}
	var d descent
	d.prepare(w, rows, cols, f)
	d.e = stored
	for i, x := range stored.Data {
		d.e.Data[i] = d.w.Data[i] - x
	}
	q.importance = make([]float64, cols)
	for j, h := range d.diagonal {
		q.importance[j] = float64(h)
	}
	v := vectorDescent{codebookQuantizer: q, deltas: make([]float32, superSize*width)}
	v.panelState = panelState{descent: &d, r: make([]float32, superSize*width), work: make([]float32, 4*superSize*width)}
	for range passes {
		for v.first = 0; v.first < cols; v.first += superSize {
			for v.panel = range d.w.Panels() {
				all := d.e.View(v.panel, v.panel+1)
				kernel.MatMul(v.r, width, d.gram[v.first*cols:], cols, superSize, &all, 0, 1, false)
				v.improve()
			}
		}
	}
	q.pack()
	return packed.NewGGML(t, rows, cols, q.data)
}

// improve visits a block of every row of the panel.
func (v *vectorDescent) improve() {
	last, sub := v.first+superSize, v.scales.book.Sub
	v.refit(v.first, last, func(b *packed.CodebookBlock, e *quadratic) {
		now, least := float64(float16.DecodeF16(b.Scale)), 0.0
		a, _ := e.best()
		halves(now*(1+a), func(bits uint16, scale float32) {
			if change := e.change(float64(scale)/now-1, 0); scale > 0 && change < least {
				b.Scale, least = bits, change
			}
		})
	})
	for c := v.first; c < last; c += octet {
		if c%sub == 0 {
			v.refit(c, c+sub, func(b *packed.CodebookBlock, e *quadratic) {
				s, least := &b.Scales[c%superSize/sub], 0.0
				now := int(*s)
				for k := max(now-1, 0); k <= min(now+1, v.scales.book.ScaleTop); k++ {
					if change := e.change(float64(2*k+1)/float64(2*now+1)-1, 0); change < least {
						*s, least = uint8(k), change
					}
				}
			})
		}
		v.recode(c)
	}
}

// refit calls f for the blocks that have the columns [c1, c2), with the change of the row's error
// when the stored weights there change by a fraction of themselves.
func (v *vectorDescent) refit(c1, c2 int, f func(b *packed.CodebookBlock, e *quadratic)) {
	stored := v.work[len(v.r):][:(c2-c1)*width]
	w, e := v.columns(v.w, v.panel, c1, c2), v.columns(v.e, v.panel, c1, c2)
	for i := range stored {
		stored[i] = w[i] - e[i]
	}
	all := v.errors(c1, c2, stored, nil)
	var values [octet]float32
	for i := range v.height() {
		b := v.block(v.panel*width+i, c1)
		if b.Scale == 0 {
			continue
		}
		scale, integers := b.Scale, b.Scales
		f(b, &all[i])
		if b.Scale == scale && b.Scales == integers {
			continue
		}
		for c := c1; c < c2; c += octet {
			v.scales.book.Octet(&values, b, c%superSize/octet)
			v.store(&values, i, c, c1)
		}
	}
	v.feed(c1, c2)
}

// store updates e for new stored values of 8 weights, from column c on in row i of the panel. The
// current columns begin at c1.
func (v *vectorDescent) store(values *[octet]float32, i, c, c1 int) {
	w, e := v.columns(v.w, v.panel, c, c+octet), v.columns(v.e, v.panel, c, c+octet)
	deltas := v.deltas[(c-c1)*width:]
	for j, x := range values {
		at := j*width + i
		now := w[at] - x
		deltas[at], e[at] = now-e[at], now
	}
}

// feed updates r of the columns [c1, c2) and of the later ones in the block for what was stored.
func (v *vectorDescent) feed(c1, c2 int) {
	v.change(v.deltas, c1, c2, c1, v.first+superSize)
	clear(v.deltas[:(c2-c1)*width])
}

// octetCodes is what a block stores for 8 weights.
type octetCodes struct {
	first, last uint16 // They are the same code if a point has 8 coordinates.
	signs       uint8
}

// recode chooses the codes of 8 weights again, from column c on in each row of the panel: near to
// what would be best for each of them alone. The old codes stay if these are not better together.
func (v *vectorDescent) recode(c int) {
	book, row, at := v.scales.book, v.panel*width, c%superSize/octet
	first, last := at*octet/book.Dim, (at+1)*octet/book.Dim-1 // the indices of the codes
	r, e := v.r[(c-v.first)*width:][:octet*width], v.columns(v.e, v.panel, c, c+octet)
	damping, diagonal := float64(v.damping), (*[octet]float64)(v.importance[c:])
	var old [width]octetCodes
	var gradients [width][octet]float64
	for i := range v.height() {
		b, from, target := v.block(row+i, c), &v.values[i], (*[octet]float64)(v.x[i*octet:])
		old[i] = octetCodes{b.Codes[first], b.Codes[last], b.Signs[at]}
		book.Octet(from, b, at)
		for j := range target {
			gradient := float64(r[j*width+i]) + float64(damping*float64(e[j*width+i]))
			gradients[i][j], target[j] = gradient, float64(from[j])+gradient/diagonal[j]
		}
	}
	v.round(v.panelParts(row, v.height(), c, octet))
	var gram [octet][octet]float64
	for j := range gram {
		for k, h := range v.gram[(c+j)*v.cols+c:][:octet] {
			gram[j][k] = float64(h)
		}
	}
	var to [octet]float32
	for i := range v.height() {
		b := v.block(row+i, c)
		if old[i] == (octetCodes{b.Codes[first], b.Codes[last], b.Signs[at]}) {
			continue
		}
		book.Octet(&to, b, at)
		if errorChange(&v.values[i], &to, &gradients[i], &gram, damping) < 0 {
			v.store(&to, i, c, c)
		} else {
			b.Codes[first], b.Codes[last], b.Signs[at] = old[i].first, old[i].last, old[i].signs
		}
	}
	v.feed(c, c+octet)
}

// errorChange returns the change of a row's error when 8 of its stored weights change.
func errorChange(from, to *[octet]float32, gradient *[octet]float64, gram *[octet][octet]float64,
	damping float64) float64 {
	var d [octet]float64
	for j := range d {
		d[j] = float64(to[j] - from[j])
	}
	change := 0.0
	for j := range d {
		sum := float64(damping*d[j]) - float64(2*gradient[j])
		for k := range d {
			sum += float64(gram[j][k] * d[k])
		}
		change += float64(d[j] * sum)
	}
	return change
}
