package obs

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Strategy chooses the values that a sweep stores in place of the weights.
type Strategy interface {
	// Begin is called for each span before its first column is visited. The columns [first, last)
	// of w have absorbed the errors of all columns before them; those before first hold the stored
	// values, those from last on are undefined. It must not change or keep w.
	Begin(w *kernel.Panels, first, last int)
	// Round receives the weights of a column, after all columns before it, in rows row …
	// row+len(x)-1, at most 32 and all in one panel, and sets q to the values to store for them. It
	// is called once for each weight, in the order of the columns within each row.
	Round(q, x []float32, row, col int)
}

// Parted is a Strategy that also decides about parts of its spans, when the sweep reaches them.
type Parted interface {
	Strategy
	// Part returns the number of columns of a part. It divides the length of a span and, if spans
	// are longer than a block of 128 columns, also the length of a block.
	Part() int
	// BeginPart is called for each part before its first column is visited, and after Begin of its
	// span, for rows row … row+n-1, all of one panel. The columns [first, last) of w in these rows
	// have absorbed the errors of all columns before them; otherwise it is like Begin.
	BeginPart(w *kernel.Panels, row, n, first, last int)
}

// block is the number of columns whose errors are fed back together to the later columns, and tile
// the number of columns within which errors are fed back one by one. Sizes affect only the order of
// additions.
const (
	block = 128
	tile  = 16
)

// width is the number of rows that are swept together.
const width = kernel.PanelWidth

// Sweep visits the columns of w in order and feeds the error that s makes in each back to the later
// ones. w has f.Cols() columns. span is the number of columns that s decides about at a time, at
// least 1; the last span may be shorter. At the end w holds the stored values.
func (f *Factor) Sweep(w *kernel.Panels, span int, s Strategy) {
	f.sweep(w, span, block, tile, s)
}

func (f *Factor) sweep(w *kernel.Panels, span, block, tile int, s Strategy) {
	if w.Cols != f.cols || span < 1 {
		panic(fmt.Sprintf("obs: sweep over %d x %d weights in spans of %d by the factor of %d columns", w.Rows, w.Cols, span, f.cols))
	}
	t := f.natural()
	parted, _ := s.(Parted)
	if parted != nil && (span%parted.Part() != 0 || span > block && block%parted.Part() != 0) {
		panic(fmt.Sprintf("obs: spans of %d columns in parts of %d", span, parted.Part()))
	}
	// Rows depend on each other only through what Begin sees. What [triangle.errors] says of all rows
	// in a block is kept, one panel after another.
	errs := make([]float32, w.Panels()*width*block)
	f.clearDead(w)
	var dense []float32
	ahead := w // what the strategy looks at
	_, blind := s.(inOrder)
	if t.pulls {
		dense = slices.Clone(w.Data)
		if !blind {
			ahead = &kernel.Panels{Rows: w.Rows, Cols: w.Cols, Data: make([]float32, len(w.Data))}
		}
	}
	for c1 := 0; c1 < f.cols; {
		c2 := f.blockEnd(c1, span, block)
		for s1 := c1; s1 < c2; {
			s2 := min(s1-s1%span+span, c2)
			if s1%span == 0 {
				for p := range w.Panels() {
					f.lookAhead(t, ahead, w, dense, p, s1, min(s1+span, f.cols))
				}
				s.Begin(ahead, s1, min(s1+span, f.cols))
			}
			for p := range w.Panels() {
				f.visit(t, w, ahead, dense, p, errs[p*width*block+(s1-c1)*width:], s1, s2, c2, tile, s, parted)
			}
			s1 = s2
		}
		for p := range w.Panels() {
			f.feed(t, w, p, errs[p*width*block:], c1, c2, c2, f.cols)
		}
		c1 = c2
	}
}

// clearDead sets the weights of dead columns to 0.
func (f *Factor) clearDead(w *kernel.Panels) {
	for p := range w.Panels() {
		for _, j := range f.dead {
			clear(w.Data[(p*f.cols+j)*width:][:width])
		}
	}
}

// blockEnd returns the end of the block that starts at column c1: spans that fit in a block are not
// split, and longer ones start with a new block.
func (f *Factor) blockEnd(c1, span, block int) int {
	if span <= block {
		return min(c1+block/span*span, f.cols)
	}
	return min(c1+block, c1-c1%span+span, f.cols)
}

// visit rounds the columns [s1, s2) of a panel, feeds their errors back to the columns before end
// and leaves them in errs, [s2-s1][32].
func (f *Factor) visit(t *triangle, w, ahead *kernel.Panels, dense []float32, p int, errs []float32, s1, s2, end, tile int, s Strategy, parted Parted) {
	row := p * width
	n := min(width, w.Rows-row)
	var q [width]float32 // It escapes to the heap, so all columns share it.
	for t1, t2 := s1, s1; t1 < s2; t1 = t2 {
		t2 = min(t1+tile, s2)
		if parted != nil {
			part := parted.Part()
			t2 = min(t2, t1-t1%part+part)
			if t1%part == 0 {
				f.lookAhead(t, ahead, w, dense, p, t1, min(t1+part, f.cols))
				parted.BeginPart(ahead, row, n, t1, min(t1+part, f.cols))
			}
		}
		for j := t1; j < t2; j++ {
			x := (*[width]float32)(w.Data[(p*f.cols+j)*width:])
			e := (*[width]float32)(errs[(j-s1)*width:])
			f.feed(t, w, p, errs[(t1-s1)*width:], t1, j, j, j+1)
			s.Round(q[:n], x[:n], row, j)
			t.errors(e, &q, x, dense, (p*f.cols+j)*width, j)
			*x = q
		}
		f.feed(t, w, p, errs[(t1-s1)*width:], t1, t2, t2, end)
	}
}

// lookAhead sets the columns [first, last) of a panel of ahead to what they will be when the sweep
// reaches them, if the columns among them are stored as they are. With U, w has that already, and
// ahead is w.
func (f *Factor) lookAhead(t *triangle, ahead, w *kernel.Panels, dense []float32, p, first, last int) {
	if ahead == w {
		return
	}
	at := func(j int) int { return (p*f.cols + j) * width }
	copy(ahead.Data[at(first):at(last)], w.Data[at(first):])
	var errs [tile * width]float32
	for t1 := first; t1 < last; t1 += tile {
		t2 := min(t1+tile, last)
		for j := t1; j < t2; j++ {
			f.feed(t, ahead, p, errs[:], t1, j, j, j+1)
			e := errs[(j-t1)*width:][:width]
			copy(e, dense[at(j):])
			kernel.AddScaled(e, ahead.Data[at(j):at(j+1)], -1)
		}
		f.feed(t, ahead, p, errs[:(t2-t1)*width], t1, t2, t2, last)
	}
}

// errors sets e to what the later columns absorb for column j, whose weights x, at the given index of
// the dense ones, become q.
func (t *triangle) errors(e, q, x *[width]float32, dense []float32, at, j int) {
	if t.pulls {
		copy(e[:], dense[at:])
		kernel.AddScaled(e[:], q[:], -1)
		return
	}
	inverse := t.inverse[j]
	for i := range e {
		e[i] = (q[i] - x[i]) * inverse
	}
}

// feed adds U[k1:k2]ᵀ · errs, where errs is [k2-k1][32], to the columns [from, to) of a panel.
func (f *Factor) feed(t *triangle, w *kernel.Panels, p int, errs []float32, k1, k2, from, to int) {
	e := kernel.Panels{Rows: width, Cols: k2 - k1, Data: errs}
	for k1 < k2 && from < to {
		u := &t.stripes[from/stripe]
		next := min(to, from-from%stripe+stripe)
		kernel.MatMul(w.Data[(p*f.cols+from)*width:], width, u.data[from%stripe*u.ld+k1:], u.ld, next-from, &e, 0, 1, true)
		from = next
	}
}
