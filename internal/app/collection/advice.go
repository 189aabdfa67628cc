package collection

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/objective"
)

// memories are the sizes of graphics cards, in GB, that the README gives advice for. They are
// counted as 10^9 bytes, and a card of "8 GB" has 8 GiB, which leaves 7 % for the driver and the
// desktop.
var memories = []int{8, 12, 16, 24}

// Advice says which size to take for an amount of memory.
type Advice struct {
	MemoryGB int    `json:"memory_gb"`
	Size     string `json:"size,omitempty"`  // empty: none fits
	Bytes    int64  `json:"bytes,omitempty"` // that it needs with the collection's context
}

// Advice returns the size to take for 8, 12, 16 and 24 GB: of the files that fit beside the
// context, the smallest that is as good as the original or, if none is, the closest one.
func (m Manifest) Advice() []Advice {
	var all []Advice
	for _, gb := range memories {
		a := Advice{MemoryGB: gb}
		fit := slices.DeleteFunc(slices.Clone(m.Files), func(f File) bool { return f.Bytes+m.Context.Bytes > int64(gb)*1e9 })
		if len(fit) > 0 {
			best := slices.MinFunc(fit, func(a, b File) int { // the first of equals, which is the smallest
				return cmp.Compare(max(a.KL.Value, objective.AsGood), max(b.KL.Value, objective.AsGood))
			})
			a.Size, a.Bytes = best.Size, best.Bytes+m.Context.Bytes
		}
		all = append(all, a)
	}
	return all
}

// Example returns the file that sample commands name: the one advised for the least memory that any
// fits into, or else the smallest. The collection must have a file.
func (m Manifest) Example() File {
	for _, a := range m.Advice() {
		if at := slices.IndexFunc(m.Files, func(f File) bool { return f.Size == a.Size }); at >= 0 {
			return m.Files[at]
		}
	}
	return m.Files[0]
}
