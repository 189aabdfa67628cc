package quant

import (
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
)

// BlockInputs is how ggml's kernels for CPUs round the inputs of a quantized matrix: to integers of
// 8 bits, with one scale for each block of so many. One large input thus costs all others of its
// block their precision. Graphics cards take blocks of 32 for every type, or do not round.
type BlockInputs int

// InputsOfGGML returns the rounding of the inputs of a quantized type: blocks of 256 (q8_K) for the
// types that have such blocks themselves, and of 32 (q8_0, q8_1) for the others.
func InputsOfGGML(t packed.GGMLType) BlockInputs {
	if t.Block() == superSize {
		return superSize
	}
	return 32
}

// String returns int8-g32 or int8-g256.
func (b BlockInputs) String() string { return fmt.Sprintf("int8-g%d", int(b)) }

// Round rounds the input features of one token in place. Blocks of 32 have a scale of 16 bits in
// ggml, which adds nothing beside the rounding itself.
func (b BlockInputs) Round(x []float32) {
	for block := range slices.Chunk(x, int(b)) {
		ActivationsINT8.round(block)
	}
}
