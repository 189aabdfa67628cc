//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import "slices"

// blockRows is the number of positions whose logits stay in the cache of a core.
const blockRows = 32

// columns picks the tokens that count from the logits of some positions.
type columns struct {
	logits tensor  // [positions x vocabulary], or 0
	ids    []int32 // nil: the first ones

	count int64
	index stored // ids, once for each row of a block; absent if they are the first ones in order
}

// prepare puts the ids on the device if that is needed. Without ids, the first words tokens count.
func (p *columns) prepare(x *computer, words int64) (err error) {
	p.count = words
	if p.ids == nil || p.logits == 0 {
		return nil
	}
	p.count = int64(len(p.ids))
	if slices.IsSorted(p.ids) && int(p.ids[len(p.ids)-1]) == len(p.ids)-1 {
		return nil
	}
	if p.index, err = x.store(typeI32, p.count, blockRows); err != nil {
		return err
	}
	write(p.index.tensor, slices.Repeat(p.ids, blockRows), 0)
	return nil
}

func (p *columns) free() {
	if p.index.tensor != 0 {
		p.index.free()
	}
}

// whole returns all logits of n positions.
func (p *columns) whole(s scope, from int, n int64) tensor {
	width := p.logits.shape()[0]
	return c.View2(s, p.logits, width, n, uintptr(4*width), uintptr(from)*uintptr(4*width))
}

// block returns the logits that count, of n positions.
func (p *columns) block(s scope, from int, n int64) tensor {
	all, width := p.whole(s, from, n), p.logits.shape()[0]
	switch {
	case p.index.tensor != 0:
		index := c.View2(s, p.index.tensor, p.count, n, uintptr(4*p.count), 0)
		return c.Reshape2(s, c.GetRows(s, c.Reshape3(s, all, 1, width, n), index), p.count, n)
	case p.count < width:
		return c.Cont(s, c.View2(s, all, p.count, n, uintptr(4*width), 0))
	}
	return all
}
