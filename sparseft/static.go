package sparseft

// static trains a sparse delta with AdamW on a support that does not change: drawn at random, or
// the weights with the largest gradients in the first step.
type static struct{ sparseAdam }

func newStatic(t *tensor, o *Options, m Method) *static {
	s := &static{newSparseAdam(t, o)}
	s.window.limit = t.quota
	if m == StaticRandom {
		s.initial(o.Seed)
		s.adam = newAdam(len(s.index), false)
	}
	return s
}

func (s *static) update(m *stepParams) {
	if choosing, _ := m.window(m.step); !choosing { // the support, at the end of this step
		s.adam.update(m, s.delta, s.sum)
		return
	}
	s.window.end(m)
	s.setSupport(s.window.index)
	s.adam = newAdam(len(s.index), false)
	whole := *m
	whole.scale = 1 // the window's sums are gradients already
	s.adam.update(&whole, s.delta, s.window.sums)
	s.window.reset()
}

// trainable returns the size of the support, also before it is chosen.
func (s *static) trainable() int {
	if s.index == nil {
		return s.quota
	}
	return len(s.index)
}

func (s *static) bytes() int64 { return pairBytes * int64(s.trainable()) }

func (s *static) restored(step int) error {
	if err := s.sparse.restored(); err != nil {
		return err
	}
	if err := s.adam.restored(len(s.index), step, false); err != nil {
		return err
	}
	return s.window.restored()
}
