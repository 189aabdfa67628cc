package export

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// HFSizes gives the exact size of a model.safetensors in FormatCompressed: Fixed plus the sizes of
// the linear modules. (If the weights are split into several files, each file but the first adds 40
// bytes.)
type HFSizes struct {
	Fixed int64 // of everything but [HFSizes.Modules]
	of    *hfExport
}

// HFBytes returns the sizes of a model's weights as [HuggingFace] writes them with FormatCompressed
// and the given Dtype and Runtime. It fails if the runtime cannot load the model quantized.
func HFBytes(ck *model.Checkpoint, o HFOptions) (HFSizes, error) {
	o.Format = FormatCompressed
	e, err := newHFExport(ck, nil, o)
	if err != nil {
		return HFSizes{}, fmt.Errorf("export: %w", err)
	}
	if err := e.checkQuantizable(); err != nil {
		return HFSizes{}, fmt.Errorf("export: %w: use --deployable vllm or gguf", err)
	}
	s := HFSizes{Fixed: fileBytes(e.arrays()), of: e}
	for _, m := range s.Modules() {
		s.Fixed -= s.Dense(m)
	}
	return s, nil
}

// Modules lists the linear modules that the runtime loads quantized, in forward order. The other
// methods take one of these.
func (s HFSizes) Modules() []model.Module {
	return slices.DeleteFunc(s.of.config.BranchModules(), s.of.staysDense)
}

// Planned stands for weights that do not exist yet in a candidate for [HFPlan].
type Planned struct {
	RowsOf, ColsOf int
	Size           int64               // bytes
	Layout         packed.Layout       // of groups of integers or of FP8; zero for other weights
	Affine         packed.AffineLayout // for MLX; zero for other weights
	FP8            bool
	FourBit        string // "nf4" or "fp4" of bitsandbytes
}

// Shape implements [model.Weights].
func (p Planned) Shape() (rows, cols int) { return p.RowsOf, p.ColsOf }

// Bytes returns the size.
func (p Planned) Bytes() int64 { return p.Size }

// DecodeRows panics, since there are no weights yet.
func (p Planned) DecodeRows(_, _ int, _ []float32) { panic("export: weights that are only planned") }

// Merged marks weights to be written in 16 bits: a dense module that was fine-tuned.
type Merged struct{ model.Weights }

// HFPlan returns the size of the safetensors files that [HuggingFace] would write for a candidate,
// some of whose weights may be [Planned], or the error that it would return.
func HFPlan(ck *model.Checkpoint, cand model.Variant, o HFOptions) (int64, error) {
	e, err := newHFExport(ck, cand, o)
	if err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	total := int64(0)
	for _, part := range shards(e.arrays(), e.options.ShardBytes) {
		total += fileBytes(part)
	}
	return total, nil
}

// Level returns the size of a module at a level, or an error if the runtime does not load it.
func (s HFSizes) Level(m model.Module, l level.Level) (int64, error) {
	layout, integers := l.Integers()
	absorbs := func(br model.Branch) bool {
		return slices.Contains(br.Modules, s.of.units[m.Name].Module) && s.of.absorbsFactors(br)
	}
	switch {
	case l.Dense():
		return s.Dense(m), nil
	case l.FP8():
		return s.checked(m, floatScheme(l.RoundsInputs()))
	case l.FourBit() != "":
		return s.FourBit(m, l.FourBit())
	case !integers:
		return 0, fmt.Errorf("export: compressed-tensors has no form for %v", l)
	case l.Method().Name == "smooth" && !slices.ContainsFunc(s.of.out.Branches(), absorbs):
		return 0, fmt.Errorf("export: the norm before %s cannot absorb the scales of %v: use int8", m.Name, l)
	}
	return s.Integers(m, layout, l.RoundsInputs())
}

// Dense returns the size of a module that is not compressed.
func (s HFSizes) Dense(m model.Module) (n int64) {
	for _, t := range s.of.units[m.Name].stored {
		n += storedBytes(s.of.arraysOf(t)...)
	}
	return n
}

// Integers returns the size of a module in groups of integers, whose inputs are rounded to 8 bits or
// not. It returns an error if compressed-tensors has no scheme for them or the runtime does not load
// it.
func (s HFSizes) Integers(m model.Module, l packed.Layout, activations bool) (int64, error) {
	scheme, ok := integerScheme(l, m.Cols, false)
	if !ok || m.Count > 1 && l.Group > m.Cols { // All matrices of an expert must have the same groups.
		return 0, fmt.Errorf("export: compressed-tensors has no scheme for %v of %s, which has %d columns: it takes 4 and 8 bits in groups that divide a row", l, m.Name, m.Cols)
	}
	if activations {
		if scheme, ok = scheme.withActivations(); !ok {
			return 0, fmt.Errorf("export: no runtime supports 8-bit activations with %v of %s", l, m.Name)
		}
	}
	return s.checked(m, scheme)
}

// FP8 returns the size of a module of 8-bit floats.
func (s HFSizes) FP8(m model.Module) int64 {
	return s.compressed(m, floatScheme(false))
}

// FourBit returns the size of a module in the 4 bits of bitsandbytes, "nf4" or "fp4". It returns an
// error if the runtime does not load it.
func (s HFSizes) FourBit(m model.Module, kind string) (int64, error) {
	scheme := fourBitScheme(kind)
	scheme.dtype = torchNames[s.of.options.Dtype]
	return s.checked(m, scheme)
}

func (s HFSizes) checked(m model.Module, c scheme) (int64, error) {
	if err := s.of.checkScheme(s.of.units[m.Name], c, c.String()); err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	return s.compressed(m, c), nil
}

func (s HFSizes) compressed(m model.Module, c scheme) (n int64) {
	for _, t := range s.of.units[m.Name].stored {
		n += storedBytes(compressedShapes(t, c)...)
	}
	return n
}
