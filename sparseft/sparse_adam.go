package sparseft

// sparseAdam is a sparse delta that is trained with AdamW, with the window of gradients from which
// its support is chosen.
type sparseAdam struct {
	sparse
	adam   adam
	window window
}

func newSparseAdam(t *tensor, o *Options) sparseAdam {
	return sparseAdam{sparse: sparse{tensor: t}, window: newWindow(t, o)}
}

func (s *sparseAdam) add(g Gradient, m *stepParams) error { return s.addShared(g, m, false) }

// addShared adds a microbatch whose dense gradient other consumers need too.
func (s *sparseAdam) addShared(g Gradient, m *stepParams, masked bool, others ...consumer) error {
	var w *window
	if in, _ := m.window(m.step); in {
		w = &s.window
	}
	return s.collect(g, m, w, masked, others...)
}

func (s *sparseAdam) check(m *stepParams) int {
	if i := s.sparse.check(m); i >= 0 {
		return i
	}
	return s.window.check(m)
}

func (s *sparseAdam) arrays(v *arrays) {
	s.sparse.arrays(v)
	s.adam.arrays("", v)
	s.window.arrays(v)
}
