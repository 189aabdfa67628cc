//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import "math"

// On a CPU ggml takes GELU from a table with a value for each 16-bit number, which changes the NLL of
// GPT-2 by some 1e-5 of it. Where scores are to be exact, the function is computed again from the same
// inputs and replaces what the table gave. Graphics cards compute it as it is.

// isGELU reports whether a node computes GELU, perhaps times a second operand.
func isGELU(t tensor) bool {
	op := c.Op(t)
	return op == "GELU" || op == "GEGLU" && t.source(1) != 0
}

// noteGELU notes what the inputs of GELU are called, since they must be asked for before it is known
// who reads them.
func (m *loaded) noteGELU(t tensor) {
	if m.exact && isGELU(t) && c.OnHost(t.buffer()) {
		m.beforeGELU[c.Name(t.source(0))] = true
		if up := t.source(1); up != 0 {
			m.beforeGELU[c.Name(up)] = true
		}
	}
}

// correct returns a watcher that corrects GELU and then lets another one see the nodes.
func (m *loaded) correct(watch watcher) watcher {
	if len(m.beforeGELU) == 0 {
		return watch
	}
	wanted, done := false, map[tensor]bool{}
	var exact stored // of the node that is being computed, if that is GELU
	return func(t tensor, before bool) (bool, error) {
		if !before {
			done[t] = true
			if exact.tensor != 0 {
				s := newScope(8, 8)
				defer c.FreeScope(s)
				defer exact.free()
				if err := m.cpu.run(s, 8, c.Copy(s, exact.tensor, flat(s, t))); err != nil {
					return false, err
				}
				exact = stored{}
			}
			if wanted {
				return watch(t, false)
			}
			return true, nil
		}
		var err error
		if wanted = false; watch != nil {
			if wanted, err = watch(t, true); err != nil {
				return false, err
			}
		}
		if isGELU(t) && done[t.source(0)] && (t.source(1) == 0 || done[t.source(1)]) {
			exact, err = m.cpu.gelu(t)
		}
		return wanted || exact.tensor != 0 || m.beforeGELU[c.Name(t)], err
	}
}

// gelu computes x/2·(1 + tanh(√(2/π)·(x + 0.044715·x³))) of the first operand of a node, times the
// second if there is one.
func (x *computer) gelu(node tensor) (stored, error) {
	from := node.source(0)
	out, err := x.store(typeF32, from.shape()[0], from.rows())
	if err != nil {
		return stored{}, err
	}
	s := newScope(24, 24)
	defer c.FreeScope(s)
	v := flat(s, from)
	inner := c.Scale(s, c.Add(s, v, c.Scale(s, c.Mul(s, c.Mul(s, v, v), v), 0.044715)), float32(math.Sqrt(2/math.Pi)))
	y := c.Scale(s, c.Add(s, v, c.Mul(s, v, c.Tanh(s, inner))), 0.5)
	if up := node.source(1); up != 0 {
		y = c.Mul(s, y, flat(s, up))
	}
	if err := x.run(s, 24, c.Copy(s, y, out.tensor)); err != nil {
		out.free()
		return stored{}, err
	}
	return out, nil
}
