package export

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// HFSizes gives the exact size of a model.safetensors in FormatCompressed: Fixed plus the sizes of
// the linear modules. (If the weights are split into several files, each file but the first adds 40
// bytes.)
type HFSizes struct {
	Fixed   int64 // of everything but the linear modules
	dtype   string
	runtime string
}

// HFBytes returns the sizes of a model's weights as [HuggingFace] writes them with FormatCompressed
// and the given Dtype and Runtime.
func HFBytes(ck *model.Checkpoint, o HFOptions) (HFSizes, error) {
	o.Format = FormatCompressed
	if c := ck.Config(); !c.LikeLlama() {
		return HFSizes{}, fmt.Errorf("export: Hugging Face checkpoints of architecture %s can only have "+
			"weights of 16 bits or more: write a GGUF file, which stores quantized weights", c.Arch)
	}
	e, err := newHFExport(ck, nil, o)
	if err != nil {
		return HFSizes{}, fmt.Errorf("export: %w", err)
	}
	s := HFSizes{Fixed: fileBytes(e.arrays()), dtype: e.options.Dtype, runtime: e.options.Runtime}
	for _, m := range ck.Config().Modules() {
		s.Fixed -= s.Dense(m)
	}
	return s, nil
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

// Dense returns the size of a module that is not compressed.
func (s HFSizes) Dense(m model.Module) int64 {
	return storedBytes(array{name: m.Name + ".weight", dtype: s.dtype, shape: []int{m.Rows, m.Cols}})
}

// Integers returns the size of a module in groups of integers, whose inputs are rounded to 8 bits or
// not. It returns an error if compressed-tensors has no scheme for them or the runtime does not load
// it.
func (s HFSizes) Integers(m model.Module, l packed.Layout, activations bool) (int64, error) {
	scheme, ok := integerScheme(l, m.Cols, false)
	if !ok {
		return 0, fmt.Errorf("export: compressed-tensors has no scheme for %v of %s, which has %d columns: it takes 4 and 8 bits in groups that divide a row", l, m.Name, m.Cols)
	}
	if activations {
		if scheme, ok = scheme.withActivations(); !ok {
			return 0, fmt.Errorf("export: no runtime supports 8-bit activations with %v of %s", l, m.Name)
		}
	}
	if err := checkRuntime(s.runtime, scheme, l.String(), m.Name); err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	return s.compressed(m, scheme), nil
}

// FP8 returns the size of a module of 8-bit floats.
func (s HFSizes) FP8(m model.Module) int64 {
	return s.compressed(m, floatScheme(false))
}

// FourBit returns the size of a module in the 4 bits of bitsandbytes, "nf4" or "fp4". It returns an
// error if the runtime does not load it.
func (s HFSizes) FourBit(m model.Module, kind string) (int64, error) {
	scheme := fourBitScheme(kind)
	scheme.dtype = torchNames[s.dtype]
	if err := checkRuntime(s.runtime, scheme, kind, m.Name); err != nil {
		return 0, fmt.Errorf("export: %w", err)
	}
	return s.compressed(m, scheme), nil
}

func (s HFSizes) compressed(m model.Module, c scheme) int64 {
	return storedBytes(compressedShapes(m.Name, m.Rows, m.Cols, c)...)
}

// FusedName returns the runtime's name of the matrix into which it fuses a module with others,
// whose levels must then have the same scheme. If the runtime does not fuse the module, it is the
// module's own name.
func FusedName(runtime string, m model.Module) string {
	switch {
	case runtime != RuntimeVLLM || m.Last():
		return m.Name
	case m.Role.Sub() == model.MLP:
		return m.Part + ".gate_up_proj"
	}
	return m.Part + ".qkv_proj"
}
