package training

import (
	wide "math/bits"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// weightBytes is the size of one more weight in a pruned matrix. Its bit in the mask is already
// there.
const weightBytes = 2

// regrowth sets how many pruned weights of each matrix the training may regrow if the support is
// free: as many as fit in the job's size, in proportion to the number of weights that each matrix
// has lost. The training chooses which ones.
func (t *training) regrowth() error {
	if t.options.Support != sparseft.Free {
		return nil
	}
	size, err := search.ParseSize(t.job.Size)
	if err != nil {
		return fault.Job("--size: %w", err)
	}
	have, _, err := t.levels.Bytes(t.slot.Config())
	if err != nil {
		return err
	}
	lost := make([]uint64, len(t.targets))
	var all uint64
	for i, g := range t.targets {
		if err := t.checkRegrowth(g); err != nil {
			return err
		}
		if g.Mask != nil {
			lost[i] = uint64(g.Mask.Len() - g.Mask.Count())
			all += lost[i]
		}
	}
	if all == 0 {
		return fault.Job("--support %s: the model has no pruned weights; give a --config of levels that prune", sparseft.Free)
	}
	if size < have+weightBytes {
		return fault.Job("--size %s leaves no space to regrow weights: the pruned model takes %d bytes, each regrown weight %d more", t.job.Size, have, weightBytes)
	}
	room := min(uint64(size-have)/weightBytes, all)
	for i := range t.targets {
		hi, lo := wide.Mul64(room, lost[i])
		share, _ := wide.Div64(hi, lo, all) // at most lost[i]
		t.targets[i].Regrow = int(share)
		t.regrow += int64(share)
	}
	return nil
}

// checkRegrowth returns an error for a target whose delta would be stored beside it, since that
// would count towards the size, and for a target with a pattern, which a regrown weight would
// break.
func (t *training) checkRegrowth(g sparseft.TargetModule) error {
	base, leveled := t.base[g.Name]
	if !leveled {
		return nil // it is dense
	}
	l := t.levels[g.Name]
	if _, pruned := base.Weights.(*packed.Bitmask); !pruned {
		return fault.Job("--support %s: %s is at level %v, whose delta is stored beside it; only pruned and dense modules allow this setting", sparseft.Free, g.Name, l)
	}
	if keep, of, ok := l.Pattern(); ok {
		return fault.Job("--support %s: a regrown weight of %s would break its pattern %d:%d; --support %s keeps it", sparseft.Free, g.Name, keep, of, sparseft.Restricted)
	}
	return nil
}
