package shrink

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// Shape says what a stage prunes a model to. The importance of the parts decides the rest.
type Shape struct {
	Parameters int64 `json:"parameters"`       // the most weights in all matrices
	Hidden     int   `json:"hidden,omitempty"` // the largest hidden size; 0: any
	// Attention multiplies the importance of heads: above 1, more heads and fewer channels stay.
	// Depth does the same for whole blocks: below 1, the model gets shallower and wider. 0 means 1.
	Attention float64 `json:"attention,omitempty"`
	Depth     float64 `json:"depth,omitempty"`
}

// selection decides how many parts each sub-block keeps.
type selection struct {
	config model.Config
	shape  Shape
	equal  bool // llama.cpp needs all layers to have the same widths.
	slots  []subBlock
	worth  [][]float64 // worth[slot][n] is the total score of the n best parts.
	parts  []int
}

// cut lowers the number of parts in some slots.
type cut struct {
	slots []int
	parts int
	price float64 // lost score for each saved parameter
}

// selectParts returns the number of parts that each slot keeps. It makes the cheapest cut until the
// model fits, or until llama.cpp would load nothing smaller.
func selectParts(c model.Config, scores []gates, shape Shape) []int {
	s := newSelection(c, scores, shape)
	for over := parameters(withParts(c, s.parts)) - shape.Parameters; over > 0; {
		cuts := s.cuts(over)
		slices.SortStableFunc(cuts, func(a, b cut) int { return cmp.Compare(a.price, b.price) })
		at := slices.IndexFunc(cuts, func(k cut) bool { return !s.equal || loads(withParts(c, s.after(k))) })
		if at < 0 {
			break
		}
		over -= s.saved(cuts[at])
		s.parts = s.after(cuts[at])
	}
	return s.parts
}

func newSelection(c model.Config, scores []gates, shape Shape) *selection {
	s := &selection{config: c, shape: shape, equal: !c.FitsDeci(), slots: subBlocks(c)}
	for slot, sub := range s.slots {
		worth, factor := make([]float64, sub.parts+1), 1.0
		if subOf(slot) == model.Attention {
			factor = cmp.Or(shape.Attention, 1)
		}
		for rank, i := range scores[slot].ranking() {
			worth[rank+1] = worth[rank] + float64(factor*float64(scores[slot][i].Score))
		}
		s.worth, s.parts = append(s.worth, worth), append(s.parts, sub.parts)
	}
	return s
}

// cuts lists the possible next cuts of a model that has over parameters too many.
func (s *selection) cuts(over int64) (all []cut) {
	add := func(factor float64, parts int, slots ...int) {
		k := cut{slots: slots, parts: parts}
		for _, slot := range slots {
			k.price += s.worth[slot][s.parts[slot]] - s.worth[slot][parts]
		}
		if saved := s.saved(k); saved > 0 {
			// Without the limit, a large cut near the end would leave much of the budget unused.
			k.price *= factor / float64(min(saved, over+s.shape.Parameters/64))
			all = append(all, k)
		}
	}
	for _, slots := range s.groups() {
		first := slots[0]
		unit := s.slots[first].unit
		// In llama.cpp every block needs an MLP, and the first one needs attention.
		optional := !s.equal && subOf(first) == model.Attention && first > 0
		if fewer := (s.parts[first] - 1) / unit * unit; fewer > 0 || optional {
			add(1, fewer, slots...)
		}
	}
	for b := 1; b < s.config.Layers; b++ {
		add(cmp.Or(s.shape.Depth, 1), 0, slotOf(b, model.Attention), slotOf(b, model.MLP))
	}
	return all
}

// groups lists the slots that can be narrowed. Those of one group must keep the same width.
func (s *selection) groups() (all [][]int) {
	for slot, n := range s.parts {
		if n == 0 || !s.slots[slot].narrows {
			continue
		}
		alike := func(group []int) bool { return s.equal && subOf(group[0]) == subOf(slot) && s.parts[group[0]] == n }
		if at := slices.IndexFunc(all, alike); at >= 0 {
			all[at] = append(all[at], slot)
		} else {
			all = append(all, []int{slot})
		}
	}
	return all
}

func (s *selection) saved(k cut) (parameters int64) {
	for _, slot := range k.slots {
		parameters += s.slots[slot].parameters(s.parts[slot]) - s.slots[slot].parameters(k.parts)
	}
	return parameters
}

func (s *selection) after(k cut) []int {
	parts := slices.Clone(s.parts)
	for _, slot := range k.slots {
		parts[slot] = k.parts
	}
	return parts
}

// removable returns how many parts each slot has after the closed ones are removed. It delays a
// removal until the model would load without those parts, so that every state can be written.
func removable(c model.Config, all []gates) []int {
	s, open := newSelection(c, all, Shape{}), make([]int, len(all))
	for slot, g := range all {
		open[slot] = g.open(s.slots[slot].unit)
	}
	if !s.equal || loads(withParts(c, open)) {
		return open
	}
	for _, slots := range s.groups() {
		k := cut{slots: slots, parts: slices.Max(pick(open, slots))}
		if parts := s.after(k); loads(withParts(c, parts)) {
			s.parts = parts
		}
	}
	for b := c.Layers - 1; b > 0; b-- { // Later blocks may read the keys of earlier ones.
		k := cut{slots: []int{slotOf(b, model.Attention), slotOf(b, model.MLP)}}
		if parts := s.after(k); slices.Max(pick(open, k.slots)) == 0 && loads(withParts(c, parts)) {
			s.parts = parts
		}
	}
	return s.parts
}
