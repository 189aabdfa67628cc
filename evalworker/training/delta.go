package training

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/sparseft"
)

// DeltaSuffix is appended to the name of a level whose weights a delta has changed.
const DeltaSuffix = "+delta"

// Delta is a delta file that belongs to the model of a slot.
type Delta struct {
	Name   string // of the file
	Digest string // SHA-256 of its content
	Delta  *sparseft.Delta
}

// ReadDelta reads a delta file, or the one in the folder of a training, and checks that it was trained
// from the slot's model. It returns nil if name is empty.
func ReadDelta(name string, s *evaluator.Slot) (*Delta, error) {
	if name == "" {
		return nil, nil
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		name = filepath.Join(name, DeltaFile)
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, fault.Job("--delta: %w", err)
	}
	d, err := sparseft.ReadDelta(data)
	if err == nil {
		err = d.CheckModel(s.Digest())
	}
	if err != nil && d != nil && d.CheckModel(s.Key.Digest) == nil {
		err = errors.New("it was trained on the original weights, but these levels are for the model " +
			"with scales folded in: train it on these levels, or build them with --fold none")
	}
	if err != nil {
		return nil, fault.Job("--delta %s: %w", name, err)
	}
	sum := sha256.Sum256(data)
	return &Delta{Name: name, Digest: hex.EncodeToString(sum[:]), Delta: d}, nil
}

// Units returns the names of the modules that the delta changes. It leaves out those whose level only
// gets other scales and so stays what it is. A nil delta changes none.
func (d *Delta) Units() (units []string) {
	if d != nil {
		for i := range d.Delta.Tensors {
			if t := &d.Delta.Tensors[i]; t.Scales == nil {
				units = append(units, t.Name)
			}
		}
	}
	return units
}

// Growth is the number of bytes that a delta adds to a model.
type Growth struct {
	Regrown int64 // for weights that had been pruned
	Beside  int64 // for the part that cannot be merged and is stored beside the model
}

// Apply returns a copy of c with the delta merged into its levels, in the form that is deployed,
// and the bytes that this adds. Every tensor must have the weights that the delta was trained from.
// A nil delta changes nothing.
func (d *Delta) Apply(s *evaluator.Slot, c model.Variant) (model.Variant, Growth, error) {
	var sum Growth
	if d == nil {
		return c, sum, nil
	}
	c = maps.Clone(c)
	if c == nil {
		c = model.Variant{}
	}
	subBlocks := map[string]string{} // by module
	for _, m := range s.Config().BranchModules() {
		subBlocks[m.Name] = m.Part
	}
	for i := range d.Delta.Tensors {
		t := &d.Delta.Tensors[i]
		subBlock, known := subBlocks[t.Name]
		if !known {
			return nil, sum, fault.Job("--delta %s: the model has no linear module %q", d.Name, t.Name)
		}
		level, ok := c[t.Name]
		if _, gone := c[subBlock]; gone || ok && level.Weights == nil {
			return nil, sum, fault.Job("--delta %s: %s is dropped: give the --config that the delta was trained with", d.Name, t.Name)
		}
		if !ok {
			dense, err := model.Dense(s.Checkpoint, t.Name)
			if err != nil {
				return nil, sum, err
			}
			level = model.Replacement{Name: search.LevelDense, Weights: dense}
		}
		rows, cols := level.Weights.Shape()
		if err := t.Check(baseOf(level.Weights), rows, cols); err != nil {
			return nil, sum, fault.Job("--delta %s: %w: give the --config and --bank that it was trained with", d.Name, err)
		}
		merged, more, err := deploy(t, level, ok)
		if err != nil {
			return nil, sum, err
		}
		c[t.Name] = model.Replacement{Name: level.Name + DeltaSuffix, Source: level.Source + " " + d.Digest, Weights: merged, Bias: level.Bias, Inputs: level.Inputs}
		sum.Regrown += more.Regrown
		sum.Beside += more.Beside
	}
	return c, sum, nil
}

// deploy returns the trained weights of a module in the form in which they are stored. Pruned
// modules have 16 bits per weight and their mask, extended by the weights that a sparse delta
// regrows. Dense modules, narrower ones included, have 16 bits per weight. Quantized modules take in
// other scales, and every other change is stored beside them. leveled reports whether base is a level
// and not the dense module.
func deploy(t *sparseft.TensorDelta, base model.Replacement, leveled bool) (weights model.Weights, more Growth, err error) {
	if quantized, ok := base.Weights.(packed.Rescalable); ok && t.Scales != nil {
		return quantized.Rescale(t.Scales), more, nil
	}
	w := model.Decode(base.Weights)
	t.Merge(w.Data)
	if pruned, ok := base.Weights.(*packed.Bitmask); ok {
		keep := make([]bool, len(w.Data))
		pruned.Kept(func(at int) { keep[at] = true })
		if t.Rank == 0 {
			for _, at := range t.Indices {
				keep[at] = keep[at] || w.Data[at] != 0
			}
		}
		if zeroOutside(w.Data, keep) {
			merged, err := packed.PackBitmask(w.Rows, w.Cols, w.Data, keep, pruned.BF16())
			if err != nil {
				return nil, more, fmt.Errorf("%s: %w", t.Name, err)
			}
			more.Regrown = merged.Bytes() - pruned.Bytes()
			return merged, more, nil
		}
	}
	if !leveled || narrowed(base) {
		kernel.RoundF16s(w.Data, w.Data)
		return export.Merged{Weights: w}, more, nil
	}
	one := sparseft.Delta{Tensors: []sparseft.TensorDelta{*t}}
	more.Beside = one.Bytes()
	return export.Merged{Weights: w}, more, nil
}

// narrowed reports whether a level only leaves out rows or columns of a dense module.
func narrowed(level model.Replacement) bool {
	_, ok := level.Weights.(model.Slice)
	return ok
}

// zeroOutside reports whether all weights that are not kept are zero.
func zeroOutside(w []float32, keep []bool) bool {
	for i, x := range w {
		if x != 0 && !keep[i] {
			return false
		}
	}
	return true
}

// Factors returns the factors of a low-rank delta.
func (d *Delta) Factors() (all []model.Factors) {
	for i := range d.Delta.Tensors {
		t := &d.Delta.Tensors[i]
		all = append(all, model.Factors{Module: t.Name, Rows: t.Rows, Cols: t.Cols, Rank: t.Rank, Scale: t.Scale, A: t.A, B: t.B})
	}
	return all
}
