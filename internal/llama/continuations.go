//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// Continuations returns the negative log-likelihood, in nats, of the scored tokens of each window.
// The prefix that neighboring windows share is computed once, unless the model is recurrent.
func (s *Server) Continuations(a ContinuationArgs, out *[]float64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.model
	branches := maxBranches
	if at.unified == 0 || c.IsRecurrent(m.model) || c.IsHybrid(m.model) {
		branches = 1
	}
	for len(a.Windows) > 0 {
		if err := m.beginTree(treeRoom(a.Windows[0]), branches); err != nil {
			return err
		}
		nll, err := m.scoreTree(newPrefixTree(a, branches), a)
		if err != nil {
			return err
		}
		*out = append(*out, nll...)
		a.Windows, a.Starts = a.Windows[len(nll):], a.Starts[len(nll):]
	}
	return nil
}

// beginTree provides an empty KV cache of at least n tokens, which the given number of sequences
// share.
func (m *loaded) beginTree(n, branches int) error {
	if n <= m.treeSize {
		c.ClearMemory(c.Memory(m.context), false)
		return nil
	}
	p := m.contextParams(n, 0)
	if branches > 1 {
		p.unify(branches)
	}
	if err := m.replaceContext(p, n); err != nil {
		return err
	}
	m.treeSize = n
	return nil
}

// scoreTree returns the negative log-likelihoods of the first windows of a, which the tree holds.
func (m *loaded) scoreTree(t prefixTree, a ContinuationArgs) ([]float64, error) {
	if err := m.compute(t.tokens, nil); err != nil {
		return nil, err
	}
	nll := make([]float64, t.windows)
	var picked []float32
	for index, token := range t.tokens {
		if !token.logits {
			continue
		}
		logits, err := m.logitsAt(index)
		if err != nil {
			return nil, err
		}
		counted := logits
		if a.Rows != nil {
			picked = picked[:0]
			for _, row := range a.Rows {
				picked = append(picked, logits[row])
			}
			counted = picked
		}
		top, sum := kernel.MaxSumExp(counted)
		logSum := float64(top) + math.Log(float64(sum))
		next := int(token.position) + 1
		for _, window := range token.sequences {
			if next >= a.Starts[window] {
				nll[window] += logSum - float64(logits[a.Windows[window][next]])
			}
		}
	}
	return nll, nil
}
