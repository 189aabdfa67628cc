package quant

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
)

// BlockInputs is how ggml's kernels for CPUs round the inputs of a quantized matrix: to integers of
// 8 bits, with one scale for each block. One large input thus costs all others of its block their
// precision. Graphics cards take blocks of 32 for every type, or do not round.
type BlockInputs struct {
	Block    int // inputs that share a scale
	Rotation int // size of the blocks in which the inputs are rotated first; 0: they are not
}

// InputsOfGGML returns the rounding of the inputs of a quantized type: blocks of 256 (q8_K) for the
// types that have such blocks themselves, and of 32 (q8_0, q8_1) for the others.
func InputsOfGGML(t packed.GGMLType, rotation int) BlockInputs {
	if t.Block() == superSize {
		return BlockInputs{superSize, rotation}
	}
	return BlockInputs{32, rotation}
}

// String returns a name such as int8-g32 or hadamard64-int8-g256.
func (b BlockInputs) String() string {
	if b.Rotation > 0 {
		return fmt.Sprintf("hadamard%d-int8-g%d", b.Rotation, b.Block)
	}
	return fmt.Sprintf("int8-g%d", b.Block)
}

// Round rounds the input features of one token in place, and rotates them back. Blocks of 32 have a
// scale of 16 bits in ggml, which adds nothing beside the rounding itself.
func (b BlockInputs) Round(x []float32) {
	if b.Rotation > 0 {
		packed.Rotate(x, b.Rotation)
		defer packed.Rotate(x, b.Rotation)
	}
	for block := range slices.Chunk(x, b.Block) {
		ActivationsINT8.round(block)
	}
}
