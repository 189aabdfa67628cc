package sparseft

import (
	"fmt"
	"slices"
)

// spielAG trains a sparse delta with AdamW. Its support grows where the gradients accumulated over
// a window of steps are largest.
//
// A. Ansell, I. Vulić, H. Sterz, A. Korhonen and E. Ponti, Scaling Sparse Fine-Tuning to Large
// Language Models, arXiv 2401.16405. It differs from the authors' implementation where that depends
// on low precision or on how a batch is split into microbatches: candidates are chosen and moments
// initialised from the gradients of whole steps, scaled as for Adam; sums are float32; and a weight
// that is grown after n accumulated gradients has age n+1 at its first step.
type spielAG struct{ sparseAdam }

func newSpielAG(t *tensor, o *Options) *spielAG {
	s := &spielAG{newSparseAdam(t, o)}
	s.initial(o.Seed)
	s.adam = newAdam(len(s.index), true)
	return s
}

func (s *spielAG) update(m *stepParams) {
	s.adam.update(m, s.delta, s.sum)
	if in, _ := m.window(m.step); in {
		s.window.end(m)
	}
}

// propose drops the ⌊pk⌋ smallest deltas and grows the candidates with the largest accumulated
// gradients.
func (s *spielAG) propose(p float64) *proposal {
	candidates := make([]scored, len(s.window.index))
	for i, g := range s.window.sums {
		candidates[i] = score(g, s.window.index[i])
	}
	slices.Sort(candidates)
	return s.sparse.propose(int(p*float64(len(s.index))), candidates)
}

// change applies a proposal. It initialises the moments of the grown weights with the window's
// averages, scaled so that Adam's bias correction leaves them unbiased.
func (s *spielAG) change(m *stepParams, p *proposal, n, stay int) {
	c := s.settle(p, n, stay)
	size := len(s.index) - len(c.dropped) + len(c.grown)
	old, next := s.adam, newAdam(size, true)
	w := &s.window
	b := m.correction[w.steps]
	i := 0 // position in the window, whose indices ascend as c.grown does
	s.apply(c, func(to, from, grown int) {
		if from >= 0 {
			next.m[to], next.v[to], next.age[to] = old.m[from], old.v[from], old.age[from]
			return
		}
		for w.index[i] != c.grown[grown] {
			i++
		}
		next.m[to] = float32(float64(w.sums[i]) / float64(w.steps) * b.one)
		next.v[to] = float32(float64(w.squares[i]) / float64(w.steps) * b.two)
		next.age[to] = w.steps
	})
	s.adam = next
	s.window.reset()
}

func (s *spielAG) restored(step int) error {
	if err := s.sparse.restored(); err != nil {
		return err
	}
	if err := s.adam.restored(len(s.index), step, true); err != nil {
		return err
	}
	if int(s.window.steps) > step {
		return fmt.Errorf("a window of %d steps after %d", s.window.steps, step)
	}
	return s.window.restored()
}
