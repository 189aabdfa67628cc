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
	v := vectorDescent{q, panelState{descent: &d, r: make([]float32, superSize*width), work: make([]float32, 4*superSize*width)}}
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
		for i := range v.height() {
			v.recode(i, c)
		}
		v.decode(c, c+octet)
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
	for i := range v.height() {
		if b := v.block(v.panel*width+i, c1); b.Scale != 0 {
			f(b, &all[i])
		}
	}
	v.decode(c1, c2)
}

// decode computes e of the columns [c1, c2) again, after a change of blocks, and r of these and
// later columns with it.
func (v *vectorDescent) decode(c1, c2 int) {
	delta := v.work[:(c2-c1)*width]
	clear(delta)
	var values [octet]float32
	for c := c1; c < c2; c += octet {
		w, e := v.columns(v.w, v.panel, c, c+octet), v.columns(v.e, v.panel, c, c+octet)
		for i := range v.height() {
			v.scales.book.Octet(&values, v.block(v.panel*width+i, c), c%superSize/octet)
			for j, x := range values {
				now := w[j*width+i] - x
				delta[(c-c1+j)*width+i], e[j*width+i] = now-e[j*width+i], now
			}
		}
	}
	v.change(delta, c1, c2, c1, v.first+superSize)
}

// recode chooses the codes of 8 weights again, from column c on in row i of the panel: near to what
// would be best for each of them alone. The old codes stay if these are not better together.
func (v *vectorDescent) recode(i, c int) {
	b, at := v.block(v.panel*width+i, c), c%superSize/octet
	if b.Scale == 0 {
		return
	}
	old := *b
	var gradient, target [octet]float64
	var from, to [octet]float32
	v.scales.book.Octet(&from, b, at)
	r, e := v.r[(c-v.first)*width:], v.columns(v.e, v.panel, c, c+octet)
	for j := range gradient {
		gradient[j] = float64(r[j*width+i]) + float64(float64(v.damping)*float64(e[j*width+i]))
		target[j] = float64(from[j]) + gradient[j]/float64(v.diagonal[c+j])
	}
	v.round(b, at, target[:], c)
	v.scales.book.Octet(&to, b, at)
	change := 0.0
	for j := range to {
		d := float64(to[j] - from[j])
		sum := float64(float64(v.damping)*d) - float64(2*gradient[j])
		for k, h := range v.gram[(c+j)*v.cols+c:][:octet] {
			sum += float64(float64(h) * float64(to[k]-from[k]))
		}
		change += float64(d * sum)
	}
	if !(change < 0) {
		*b = old
	}
}
