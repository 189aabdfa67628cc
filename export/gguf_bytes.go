package export

import (
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// GGUFSizes gives the exact sizes of a model's GGUF files: the size of a file with any mixture of
// types is Fixed plus the sizes of its units.
type GGUFSizes struct {
	Fixed int64 // header, metadata, list of tensors, norms, biases, and placeholders for single sub-blocks that are dropped
	units map[string]unitSize
}

// unitSize is the shape and the size of a unit.
type unitSize struct {
	rows, cols int
	bytes      int64
}

// GGUFBytes returns the sizes of GGUF files, with any mixture of types, in which the same
// sub-blocks are dropped as in the candidate. It returns an error if [GGUF] would refuse the
// candidate, and does not read its weights. A tied head is a unit only with o.Untied, or if the
// candidate gives it a level of its own.
func GGUFBytes(ck *model.Checkpoint, cand model.Variant, o GGUFOptions) (GGUFSizes, error) {
	parts, err := layOut(ck, cand, o)
	if err != nil {
		return GGUFSizes{}, err
	}
	s := GGUFSizes{units: map[string]unitSize{}}
	for _, f := range parts {
		s.Fixed += int64(len(f.header()))
		for _, t := range f.tensors {
			if t.unit == "" {
				s.Fixed += gguf.Padded(t.bytes())
				continue
			}
			rows, cols := t.matrix()
			s.units[t.unit] = unitSize{rows: rows, cols: cols, bytes: gguf.Padded(t.bytes())}
		}
	}
	return s, nil
}

// Unit returns the size of a unit (a linear module that is not dropped, model.embed_tokens or
// lm_head) in a type, padding included. It returns an error if a row is not a whole number of
// blocks.
func (s GGUFSizes) Unit(unit string, t packed.GGMLType) (int64, error) {
	u, ok := s.units[unit]
	if !ok {
		return 0, fmt.Errorf("export: the file has no tensor for %s", unit)
	}
	if u.cols%t.Block() != 0 {
		return 0, fmt.Errorf("export: %s has rows of %d weights, not a whole number of blocks of %s, which have %d", unit, u.cols, t, t.Block())
	}
	return gguf.Padded(t.Bytes(u.rows, u.cols)), nil
}

// Assigned returns the size of a unit at its level in the candidate that was given to [GGUFBytes],
// padding included. It is 0 for a unit that is not in the file.
func (s GGUFSizes) Assigned(unit string) int64 { return s.units[unit].bytes }

// Units lists the units in the file, sorted: the linear modules that are not dropped,
// model.embed_tokens, and lm_head unless it is tied.
func (s GGUFSizes) Units() []string { return slices.Sorted(maps.Keys(s.units)) }
