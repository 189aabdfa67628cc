package speed

import "fmt"

// Place is where a unit lies in a model.
type Place struct {
	// Block is the number of blocks for the head, and -1 for what no token is multiplied with and
	// so takes no room on a card.
	Block   int  `json:"block"`
	Experts bool `json:"experts,omitempty"`
}

// Split says which part of a model the CPU computes because the card has no room for it. The zero
// value leaves it nothing.
type Split struct {
	Blocks  int  // the first so many, the head being one more than the model has
	Experts bool // only their experts, of which a token reads few
}

// OnCPU reports whether the CPU computes a unit.
func (s Split) OnCPU(p Place) bool {
	return p.Block >= 0 && p.Block < s.Blocks && (p.Experts || !s.Experts)
}

// Flags returns llama.cpp's flags for the split of a model with so many blocks; none if all of it
// lies on the card.
func (s Split) Flags(blocks int) string {
	switch {
	case s.Blocks == 0:
		return ""
	case s.Experts:
		return fmt.Sprintf("-ngl %d --n-cpu-moe %d", blocks+1, s.Blocks)
	}
	return fmt.Sprintf("-ngl %d", blocks+1-s.Blocks)
}

// split returns the split that leaves most of the units with the given bytes on a card with so much
// room. Experts go first.
func (r Reads) split(bytes []float64, room float64) Split {
	fits := func(s Split) bool {
		sum := 0.0
		for u, p := range r.Places {
			if p.Block >= 0 && !s.OnCPU(p) {
				sum += bytes[u]
			}
		}
		return sum <= room
	}
	for _, experts := range []bool{true, false} {
		for n := range r.Blocks + 1 {
			if s := (Split{Blocks: n, Experts: experts && n > 0}); fits(s) {
				return s
			}
		}
	}
	return Split{Blocks: r.Blocks + 1}
}
