package engine

import (
	"slices"
	"sync/atomic"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// panels are the weights of a linear module, decoded and packed for the products of
// the numerics in use.
type panels struct {
	key    string
	f32    *kernel.Panels
	bf16   *kernel.PanelsBF16
	inputs model.Rounding // of the rows that they are multiplied with; nil: none
}

// shape returns the numbers of output and input features.
func (w *panels) shape() [2]int {
	if w.f32 != nil {
		return [2]int{w.f32.Rows, w.f32.Cols}
	}
	return [2]int{w.bf16.Rows, w.bf16.Cols}
}

// bytes returns the memory that the panels take.
func (w *panels) bytes() int64 {
	if w.f32 != nil {
		return 4 * int64(len(w.f32.Data))
	}
	return 2 * int64(len(w.bf16.Data))
}

// count returns the number of panels.
func (w *panels) count() int {
	if w.f32 != nil {
		return w.f32.Panels()
	}
	return w.bf16.Panels()
}

// times computes n rows of y = W·x for panels [p0, p1) of W; rows of y have stride ld, and column 0
// is the first row of panel p0.
func (w *panels) times(y []float32, ld int, x rows, n, p0, p1 int) {
	w.product(y, ld, x, n, p0, p1, false)
}

// product computes what times does, or adds it to y.
func (w *panels) product(y []float32, ld int, x rows, n, p0, p1 int, accumulate bool) {
	if w.f32 != nil {
		part := w.f32.View(p0, p1)
		kernel.MatMul(y, ld, x.f32, x.ld, n, &part, 0, p1-p0, accumulate)
		return
	}
	part := w.bf16.View(p0, p1)
	kernel.MatMulBF16(y, ld, x.bf16, x.ld, n, &part, 0, p1-p0, accumulate)
}

// pack packs n decoded rows as the rows of the panels from first on.
func (w *panels) pack(first int, decoded []float32, n int) {
	if w.f32 != nil {
		w.f32.Pack(first, decoded, n)
	} else {
		w.bf16.Pack(first, decoded, n)
	}
}

// packTransposed packs n decoded columns, with stride cols, as the columns of the panels from first
// on.
func (w *panels) packTransposed(first int, decoded []float32, cols, n int) {
	if w.f32 != nil {
		w.f32.PackTransposed(first, decoded, cols, n)
	} else {
		w.bf16.PackTransposed(first, decoded, cols, n)
	}
}

// choice is the weights chosen for a module.
type choice struct {
	key     string         // equal keys mean equal weights and equal rounding of inputs
	name    string         // name of the module
	weights model.Weights  // nil: the output is 0
	bias    []float32      // nil: none
	inputs  model.Rounding // nil: none
	stack   bool           // of experts, which are decoded one by one, or a table
	cap     float32        // of a head: see model.Config.LogitCap
	ignored []int32        // of a head: see Model.Ignore
}

// part returns a choice of some rows or columns of the weights, without bias. key identifies them.
func (c choice) part(key string, weights model.Weights) choice {
	return choice{key: c.key + key, name: c.name, weights: weights, inputs: c.inputs}
}

// matrices returns the decoded weights of choices, in order; nil for a stack and for a choice
// without weights. The caller must release them after its products.
func (m *Model) matrices(choices []choice) (_ []*panels, err error) {
	ws := make([]*panels, len(choices))
	defer func() {
		if err != nil {
			m.release(ws)
		}
	}()
	for i, c := range choices {
		if c.weights == nil || c.stack {
			continue
		}
		var ok bool
		if ws[i], ok = m.decoded.get(c.key); ok {
			continue
		}
		rows, cols := c.weights.Shape()
		w := m.sparePanels(rows, cols)
		w.key, w.inputs = c.key, c.inputs
		if err = m.decode(w, nil, c.name, c.weights); err != nil {
			m.spare[w.shape()] = append(m.spare[w.shape()], w)
			return nil, err
		}
		ws[i] = w
	}
	return ws, nil
}

// release releases matrices. They stay in the cache as long as they fit.
func (m *Model) release(ws []*panels) {
	var fresh []*panels // caching one may evict others of ws
	for _, w := range ws {
		if w != nil && !m.decoded.has(w.key) {
			fresh = append(fresh, w)
		}
	}
	for _, w := range fresh {
		m.decoded.put(w.key, w)
	}
}

// maxSpares is the maximum number of unused matrices of one shape whose memory is kept for reuse:
// as many as one sub-block has.
const maxSpares = 2

// sparePanels returns panels of a shape with unspecified contents.
func (m *Model) sparePanels(rows, cols int) *panels {
	shape := [2]int{rows, cols}
	if free := m.spare[shape]; len(free) > 0 {
		w := free[len(free)-1]
		m.spare[shape] = free[:len(free)-1]
		return w
	}
	return m.newPanels(rows, cols)
}

func (m *Model) newPanels(rows, cols int) *panels {
	if m.numerics == Exact {
		return &panels{f32: kernel.NewPanels(rows, cols)}
	}
	return &panels{bf16: kernel.NewPanelsBF16(rows, cols)}
}

// recycle reuses the memory of evicted panels.
func (m *Model) recycle(w *panels) {
	if free := m.spare[w.shape()]; len(free) < maxSpares {
		m.spare[w.shape()] = append(free, w)
	}
}

// panelRows is the number of rows of a matrix that are decoded and packed together.
const panelRows = kernel.PanelWidth

// decode decodes the weights of a module to w, to its transpose t, or both, a panel at a time on
// all threads. It fails when a weight is NaN or infinite; w and t then hold unspecified values.
func (m *Model) decode(w, t *panels, name string, src model.Weights) error {
	var bad atomic.Int64 // smallest row that holds a weight that is not finite, plus 1
	rows, cols := src.Shape()
	m.run(ceil(rows, panelRows)/panelRows, func(i int, s *scratch) {
		at := i * panelRows
		n := min(panelRows, rows-at)
		s.decode = grow(s.decode, panelRows*cols)
		decoded := s.decode[:n*cols]
		src.DecodeRows(at, n, decoded)
		if k := notFinite(decoded); k >= 0 {
			row := int64(at + k/cols + 1)
			for old := bad.Load(); (old == 0 || row < old) && !bad.CompareAndSwap(old, row); old = bad.Load() {
			}
		}
		if w != nil {
			w.pack(at, decoded, n)
		}
		if t != nil {
			t.packTransposed(at, decoded, cols, n)
		}
	})
	if row := bad.Load(); row != 0 {
		return fault.NotFinite("engine: %s: row %d holds a weight that is NaN or infinite", name, row-1)
	}
	return nil
}

// notFinite returns the index of the first NaN or infinity in x, or -1.
func notFinite(x []float32) int {
	if kernel.Finite(x) {
		return -1
	}
	return slices.IndexFunc(x, func(v float32) bool { return !finite(float64(v)) })
}
