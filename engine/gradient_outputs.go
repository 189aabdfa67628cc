package engine

import (
	"context"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
)

// OutputGrams returns Σ g·gᵀ over the positions of windows for each module of the dense model to
// which group gives a size above 0. g is the gradient at the module's output of a random function
// of the logits, whose covariance is the Hessian of the KL divergence. So errors e of the outputs
// add about e·G·eᵀ/2 to it.
//
// A module gets a Gram for each run of that many rows, a multiple of 32; the last may be shorter.
// Of stacks, only the experts' last matrices get any, the same for all experts. Embeddings and head
// get none. The sums depend on the seed, which must not be 0, but not on the other modules or the
// number of threads. progress is called with the number of windows done.
//
// A. Tseng, Z. Sun and C. De Sa, Model-Preserving Adaptive Rounding, arXiv 2505.22988.
func (m *Model) OutputGrams(ctx context.Context, windows [][]int32, seed uint64, group func(module string) int, progress func(done int)) (map[string][]Gram, error) {
	defer m.Trim()
	all, sizes := map[string][]Gram{}, map[string]int{}
	for _, br := range m.branches {
		for _, l := range br.modules {
			if size := group(l.name); size > 0 && m.units[l.name] && (!l.stack || l.role.Last()) {
				sizes[l.name] = size
			}
		}
	}
	for _, s := range spansOf(windows, outputTokens) {
		loss := Loss{Draw: seed + uint64(s.from)<<32, Predictions: 1, probe: true}
		_, err := m.Gradient(ctx, windows[s.from:s.to], nil, loss, func(name string) bool { return sizes[name] > 0 }, func(p *Product) error {
			dy := m.back.out // of a stack: all experts add to the output of their branch
			if o, ok := p.of.(outer); ok {
				dy = o.dy
			}
			for i, first := 0, 0; first < dy.cols; i, first = i+1, first+sizes[p.Name] {
				n := min(sizes[p.Name], dy.cols-first)
				if i == len(all[p.Name]) {
					all[p.Name] = append(all[p.Name], Gram{Modules: []string{p.Name}, Cols: n, Sum: machine.Floats(n * n)})
				}
				all[p.Name][i].Tokens += dy.n
				m.addSquare(all[p.Name][i].Sum, dy, first, n)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		progress(s.to)
	}
	for _, grams := range all {
		for _, g := range grams {
			m.mirror(g)
		}
	}
	return all, nil
}

// outputTokens is the size of the batches of OutputGrams, on which its random numbers depend.
const outputTokens = 1024

// The probe is the gradient √p·ε - p·Σ(√p·ε) of the logits, with p their probabilities and random
// signs ε. Its covariance is diag(p) - p·pᵀ, as that of a drawn label's gradient is, but it has no
// rare large values.

// signs are the random signs, of which each tile of each prediction takes a run.
var signs = func() (all [1 << 16]float32) {
	for i := range all {
		all[i] = float32(1 - 2*int(2*uniform(0, uint64(i))))
	}
	return all
}()

// signsOf returns ε for the tokens from first on in prediction k.
func (h *headBackward) signsOf(k, first, width int) []float32 {
	return signs[int(uniform(h.draw, uint64(k)<<32|uint64(first))*float64(len(signs)-width)):][:width]
}

// runProbe sets the gradient of the normed hidden states to the probe's.
func (h *headBackward) runProbe() error {
	signed := h.gap // Σ ε·exp((logit - largest)/2)
	err := h.pass(false, false, func(r rowBlock, s *scratch, tile, first, width int) {
		h.tileLogits(r, s, tile, first, width)
		for i := range r.n {
			k, row := r.row+i, s.tile[i*logitGradLD:][:width]
			before := h.sums[k].max
			if h.sums[k].add(kernel.MaxSumExp(row)); first > 0 {
				signed[k] *= exact.Exp((before - h.sums[k].max) / 2)
			}
			kernel.Scale(row, 0.5)
			kernel.ExpSum(row, float32(h.sums[k].max/2))
			signed[k] += float64(kernel.Dot(row, h.signsOf(k, first, width)))
		}
	})
	if err != nil {
		return err
	}
	return h.pass(true, false, func(r rowBlock, s *scratch, tile, first, width int) {
		h.tileLogits(r, s, tile, first, width)
		for i := range r.n {
			k, row := r.row+i, s.tile[i*logitGradLD:][:width]
			lse := h.sums[k].value()
			sum := float32(signed[k] * exact.Exp((h.sums[k].max-lse)/2))
			s.back.logits = append(s.back.logits[:0], row...)
			kernel.Scale(row, 0.5)
			probabilities(row, lse/2, 1)
			for j, sign := range h.signsOf(k, first, width) {
				row[j] *= sign - float32(sum*row[j])
			}
			h.choice.capGrad(row, s.back.logits)
		}
		h.addRows(r, s, tile, first, width)
	})
}
