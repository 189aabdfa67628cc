package sparseft

import (
	"fmt"
	"math"
	"math/bits"
	"slices"
)

// TargetModule is a tensor to train.
type TargetModule struct {
	Name       string // name of the module, such as model.layers.0.mlp.down_proj
	Rows, Cols int    // outputs and inputs; at most 2^31-1 weights
	Base       Base   // the weights that training starts from; finite
	Mask       *Mask  // the weights that a pruned model keeps; nil: all
	// Regrow is the number of weights outside the mask that may be trained with the support [Free]:
	// as many as were pruned beyond the target size.
	Regrow int
	// Experts is the number of matrices if the tensor is a stack with one for each expert, and 0 or 1
	// otherwise. Rows counts the rows of all of them.
	Experts int
}

// tensor is a target with its share of the budget.
type tensor struct {
	name       string
	rows, cols int
	count      int // matrices in the stack, at least 1
	base       Base
	mask       *Mask
	kept       int // weights that the mask keeps
	regrow     int // weights outside the mask that may be trained
	quota      int // trainable weights
	total      int // weights
}

// height returns the rows of one matrix of the stack.
func (t *tensor) height() int { return t.rows / t.count }

// perRank returns the number of weights in factors of rank 1.
func (t *tensor) perRank() int { return t.rows + t.count*t.cols }

// prepare checks the targets and splits the budget over them.
func prepare(targets []TargetModule, o Options) ([]*tensor, error) {
	if len(targets) == 0 {
		return nil, fmt.Errorf("sparseft: there is no tensor to train")
	}
	var all uint64
	seen := map[string]bool{}
	out := make([]*tensor, len(targets))
	for i, g := range targets {
		if g.Rows <= 0 || g.Cols <= 0 || g.Rows > math.MaxInt32/g.Cols {
			return nil, fmt.Errorf("sparseft: %s is of %d x %d weights; want 1 to 2^31-1", g.Name, g.Rows, g.Cols)
		}
		if g.Name == "" || g.Base == nil || seen[g.Name] {
			return nil, fmt.Errorf("sparseft: target %d (%q) has no name, no weights or the name of another", i, g.Name)
		}
		seen[g.Name] = true
		t := &tensor{name: g.Name, rows: g.Rows, cols: g.Cols, base: g.Base, mask: g.Mask, total: g.Rows * g.Cols}
		t.kept, t.count = t.total, max(1, g.Experts)
		if t.rows%t.count != 0 {
			return nil, fmt.Errorf("sparseft: the %d rows of %s cannot be divided among %d experts", t.rows, g.Name, t.count)
		}
		if g.Mask != nil {
			if g.Mask.Len() != t.total {
				return nil, fmt.Errorf("sparseft: the mask of %s is for %d weights, the tensor has %d", g.Name, g.Mask.Len(), t.total)
			}
			t.kept = g.Mask.Count()
			if o.Support == Free {
				t.regrow = min(max(0, g.Regrow), t.total-t.kept)
			}
		}
		if o.LowRank == MergedMasked && o.lowRank() && g.Mask == nil {
			return nil, invalid("low_rank", "is %s, but %s has no mask", MergedMasked, g.Name)
		}
		if _, ok := g.Base.(Quantized); !ok && o.Method == Scales {
			return nil, fmt.Errorf("sparseft: %s has no scales to train", g.Name)
		}
		all += uint64(t.total)
		out[i] = t
	}
	if !o.budgeted() {
		return out, nil
	}
	budget, err := o.budget(all)
	if err != nil {
		return nil, err
	}
	for _, t := range out {
		hi, lo := bits.Mul64(budget, uint64(t.total))
		share, _ := bits.Div64(hi, lo, all) // budget ≤ all, so the quotient is at most the tensor's size
		t.quota = min(int(share), t.kept+t.regrow)
		if o.Method != LoRA && t.quota == 0 {
			if share > 0 {
				return nil, fmt.Errorf("sparseft: no weight of %s may be trained: its mask keeps none", t.name)
			}
			smallest := uint64(slices.MinFunc(out, func(a, b *tensor) int { return a.total - b.total }).total)
			return nil, o.misfit("gives %d trainable weights, which leaves none for %s (%d x %d); at least %d are needed to give every target one",
				budget, t.name, t.rows, t.cols, (all+smallest-1)/smallest)
		}
	}
	return out, nil
}

// Bytes returns [Delta.Bytes] for a training of matrices of these shapes (rows, columns), none of
// which has a mask. For [Scales] it returns an error, since their number depends on the stored form.
func (o Options) Bytes(shapes [][2]int) (int64, error) {
	targets := make([]TargetModule, len(shapes))
	for i, s := range shapes {
		targets[i] = TargetModule{Name: fmt.Sprint("matrix ", i), Rows: s[0], Cols: s[1], Base: Dense{}}
	}
	return o.BytesOf(targets)
}

// BytesOf is like [Options.Bytes] for targets without masks. It does not read their weights.
func (o Options) BytesOf(targets []TargetModule) (int64, error) {
	tensors, err := prepare(targets, o)
	if err != nil {
		return 0, err
	}
	var n int64
	if o.lowRank() {
		rank, err := o.rank(tensors)
		if err != nil {
			return 0, err
		}
		for _, t := range tensors {
			n += 4 * int64(rank) * int64(t.perRank())
		}
	}
	for _, t := range tensors {
		switch o.Method {
		case LoRA:
		case Full:
			n += 4 * int64(t.total)
		default:
			n += 8 * int64(t.quota)
		}
	}
	return n, nil
}

// budget returns the number of trainable weights of all targets together; all is the number of
// their weights. A density counts the embeddings too, so a large one may exceed what the targets
// have; all their weights are then trained.
func (o Options) budget(all uint64) (uint64, error) {
	if o.NumTunableWeights == 0 {
		return min(uint64(float64(o.ModelParameters)*o.Density), all), nil
	}
	if uint64(o.NumTunableWeights) > all {
		return 0, invalid("num_tunable_weights", "is %d, the targets have %d weights", o.NumTunableWeights, all)
	}
	return uint64(o.NumTunableWeights), nil
}

// misfit returns the error of a budget that does not fit the targets, by the option that it comes
// from.
func (o Options) misfit(format string, args ...any) error {
	if o.NumTunableWeights != 0 {
		return invalid("num_tunable_weights", format, args...)
	}
	return invalid("density", format, args...)
}

// rank returns the rank of the factors: the one in the options, or the largest whose factors fit
// the budget.
func (o Options) rank(tensors []*tensor) (int, error) {
	rank := o.Rank
	if rank == 0 {
		var all, each uint64
		for _, t := range tensors {
			all += uint64(t.total)
			each += uint64(t.perRank())
		}
		budget, err := o.budget(all)
		if err != nil {
			return 0, err
		}
		if rank = int(budget / each); rank == 0 {
			return 0, o.misfit("gives %d trainable weights, below the %d of factors of rank 1", budget, each)
		}
	}
	for _, t := range tensors {
		if rank > min(t.height(), t.cols) {
			if o.Rank == 0 {
				return 0, o.misfit("gives factors of rank %d, more than %s of %d x %d can have", rank, t.name, t.height(), t.cols)
			}
			return 0, invalid("r", "is %d, more than %s of %d x %d can have", rank, t.name, t.height(), t.cols)
		}
	}
	return rank, nil
}
