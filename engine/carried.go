package engine

import "github.com/paretopress/paretopress/model"

// In most models the residual stream is all that a branch leaves to later ones. Gemma 4 also
// carries the embedded token, keys and values that later layers reuse, and the output of a branch
// that waits for the one beside it; a mixture carries which experts were chosen. A batch keeps
// these numbers behind its residual stream, so that whatever saves a state saves them too.

// carry is a run of columns in what each position carries. The zero value has none.
type carry struct{ first, n int }

// in returns the columns in a row of carried numbers, or of their gradients.
func (c carry) in(row []float32) []float32 { return row[c.first:][:c.n] }

// carries says what the positions of a model carry.
type carries struct {
	width   int
	token   carry            // its embedding
	waiting carry            // the output of the first of two branches side by side
	routes  carry            // for each block, the routeDigest of its experts; 0 if it has none
	keys    map[string]carry // keys, then values, by the name of the attention that computes them
}

// carriesOf lays out what the branches of a model carry.
func carriesOf(c model.Config) carries {
	all := carries{keys: map[string]carry{}}
	need := func(at carry, n int) carry {
		if at.n == 0 {
			at = carry{all.width, n}
			all.width += n
		}
		return at
	}
	for _, br := range c.Branches() {
		switch {
		case br.Kind == model.KindExperts: // if it runs beside an MLP, that comes first
			all.routes = need(all.routes, c.Layers)
		case br.Kind == model.KindPerLayer:
			all.token = need(all.token, c.Hidden)
		case br.Beside != "":
			all.waiting = need(all.waiting, c.Hidden)
		case br.KeysFrom != "":
			all.keys[br.KeysFrom] = need(all.keys[br.KeysFrom], 2*c.Width(br.Block).KVHeads*c.HeadDimOf(br.Block))
		}
	}
	return all
}

// routeDigest returns a number from 1 to 2²⁴ that stands for a set of experts, in any order.
func routeDigest(experts []int) float32 {
	sum := 0
	for _, e := range experts {
		sum += int(uniform(1, uint64(e)) * (1 << 24))
	}
	return float32(sum%(1<<24) + 1)
}

// Routing counts how often a model chooses other experts than its teacher.
type Routing struct {
	Choices int // one for each scored position and each block with experts
	Other   int // those of them in which at least one expert differs
}

// add compares the digests of some positions and blocks.
func (r *Routing) add(own, taught []float32) {
	for i, digest := range taught {
		if digest != 0 {
			r.Choices++
		}
		if digest != 0 && digest != own[i] {
			r.Other++
		}
	}
}

// stateSize returns how many numbers so many positions have between two branches.
func (m *Model) stateSize(positions int) int { return positions * (m.config.Hidden + m.carries.width) }

// carried returns what n rows of a batch carry, from row first on.
func (m *Model) carried(b *batch, first, n int) []float32 {
	return b.x[b.rows*m.config.Hidden+first*m.carries.width:][:n*m.carries.width]
}
