package engine

import "github.com/paretopress/paretopress/internal/fault"

// expertRows is the number of rows of an expert's matrix that a thread decodes at a time, a
// multiple of panelRows: few enough to stay in its cache while all of the expert's positions pass.
const expertRows = 4 * panelRows

// expertPart decodes n rows of a stack, from row first on, into the thread's panels: as they are,
// or transposed.
func (m *Model) expertPart(c choice, first, n int, transposed bool, s *scratch) (*panels, error) {
	_, cols := c.weights.Shape()
	if transposed {
		s.expert = m.reshape(s.expert, cols, n)
	} else {
		s.expert = m.reshape(s.expert, n, cols)
	}
	for at := 0; at < n; at += panelRows {
		some := min(panelRows, n-at)
		s.decode = grow(s.decode, some*cols)
		c.weights.DecodeRows(first+at, some, s.decode)
		if k := notFinite(s.decode); k >= 0 {
			return nil, fault.NotFinite("engine: %s: row %d holds a weight that is NaN or infinite", c.name, first+at+k/cols)
		}
		if transposed {
			s.expert.packTransposed(at, s.decode, cols, some)
		} else {
			s.expert.pack(at, s.decode, some)
		}
	}
	return s.expert, nil
}

// expertTimes sets y to the products of the rows x with matrix e of a stack.
func (m *Model) expertTimes(y *operand, x rows, c choice, e int, s *scratch) error {
	if c.inputs != nil {
		_, cols := c.weights.Shape()
		x = m.roundRows(x, y.n, cols, c.inputs, &s.input)
	}
	for at := 0; at < y.cols; at += expertRows {
		w, err := m.expertPart(c, e*y.cols+at, min(expertRows, y.cols-at), false, s)
		if err != nil {
			return err
		}
		for i := 0; i < y.n; i += blockRows {
			w.times(y.data[i*y.ld+at:], y.ld, x.from(i), min(blockRows, y.n-i), 0, w.count())
		}
	}
	return nil
}

// expertBack is the backward pass of expertTimes: it sets dx to the gradient of the inputs, or adds
// that gradient to it.
func (m *Model) expertBack(dx, dy *operand, c choice, e int, accumulate bool, s *scratch) error {
	for at := 0; at < dy.cols; at += expertRows {
		n := min(expertRows, dy.cols-at)
		w, err := m.expertPart(c, e*dy.cols+at, n, true, s)
		if err != nil {
			return err
		}
		part := dy.columns(at, n)
		for i := 0; i < dy.n; i += blockRows {
			some := min(blockRows, dy.n-i)
			dx.product(i, some, w, part.read(m, i, some, &s.act), accumulate || at > 0)
		}
	}
	return nil
}
