package engine

import (
	"slices"

	"github.com/paretopress/paretopress/model"
)

// stacked is the gradient of a stack of matrices: for each expert dyᵀ·x over its own slots.
type stacked struct {
	t     *routes
	dy, x *operand
}

// of returns the gradient of an expert's matrix, and whether any position has passed it.
func (s stacked) of(e int) (_ outer, reached bool) {
	if s.t.first[e] == s.t.first[e+1] { // Its slots may begin after the end of the operands.
		return outer{}, false
	}
	return outer{s.t.of(e, s.dy), s.t.of(e, s.x)}, true
}

// segments returns the segments that an expert's slots belong to.
func (s stacked) segments(m *Model, e int) []segment {
	return m.back.segments(s.t.row[s.t.first[e]:s.t.first[e+1]])
}

func (s stacked) dense(m *Model, dst []float32, from, to int) {
	each, cols := s.dy.cols, s.x.cols
	clear(dst)
	for e := from / each; e*each < to; e++ {
		first, last := max(from, e*each), min(to, (e+1)*each)
		if o, reached := s.of(e); reached {
			o.dense(m, dst[(first-from)*cols:(last-from)*cols], first-e*each, last-e*each)
		}
	}
}

// byExpert calls f for each run of ascending indices that lie in one part of the given size, with
// the position of the run and its indices within that part.
func byExpert[T int | int32](indices []T, size int, f func(e, at int, local []T)) {
	for at := 0; at < len(indices); {
		e, n := int(indices[at])/size, 1
		for at+n < len(indices) && int(indices[at+n])/size == e {
			n++
		}
		local := slices.Clone(indices[at:][:n])
		for i := range local {
			local[i] -= T(e * size)
		}
		f(e, at, local)
		at += n
	}
}

func (s stacked) sampled(m *Model, dst []float32, indices []int32) {
	clear(dst)
	byExpert(indices, s.dy.cols*s.x.cols, func(e, at int, local []int32) {
		if o, reached := s.of(e); reached {
			o.sampled(m, dst[at:][:len(local)], local)
		}
	})
}

func (s stacked) changes(m *Model, base model.Weights, levels []model.Weights, out []Change) {
	each := s.dy.cols
	for e := range len(s.t.first) - 1 {
		if o, reached := s.of(e); reached {
			o.segmentChanges(m, s.segments(m, e), rowsOf{base, e * each, each}, rowsOfEach(levels, e*each, each), out)
		}
	}
}

// rowChanges gives each expert to one thread, because an expert has too few sampled rows to share.
func (s stacked) rowChanges(m *Model, rows []int, base model.Weights, levels []model.Weights, out []RowChange) {
	var tasks []func(buffer *[]*panels)
	byExpert(rows, s.dy.cols, func(e, at int, local []int) {
		if o, reached := s.of(e); reached {
			tasks = append(tasks, func(buffer *[]*panels) {
				o.rowSegments(m, buffer, s.segments(m, e), local, at, base, levels, out)
			})
		}
	})
	m.pool.Run(len(tasks), func(i int) {
		buffer, ok := m.back.expertInputs.Get().(*[]*panels)
		if !ok {
			buffer = new([]*panels)
		}
		defer m.back.expertInputs.Put(buffer)
		tasks[i](buffer)
	})
}
