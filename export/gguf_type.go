package export

import (
	"math"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// storedType returns the ggml type of a tensor of a checkpoint. ok is false if ggml has none.
func storedType(t model.Tensor) (packed.GGMLType, bool) {
	for _, k := range append(packed.GGMLTypes(), packed.F32, packed.F16, packed.BF16) {
		if strings.EqualFold(k.String(), t.Type) {
			return k, true
		}
	}
	return 0, false
}

// fileTypes maps the main type of a file to its number in general.file_type, LLAMA_FTYPE_MOSTLY_…
// of llama.h. A K-quant has the number of the mixture that llama.cpp calls medium.
var fileTypes = map[packed.GGMLType]uint32{
	packed.F32: 0, packed.F16: 1, packed.Q4_0: 2, packed.Q4_1: 3, packed.Q8_0: 7, packed.Q5_0: 8, packed.Q5_1: 9, packed.Q2K: 10,
	packed.Q3K: 12, packed.Q4K: 15, packed.Q5K: 17, packed.Q6K: 18, packed.IQ2XXS: 19, packed.IQ2XS: 20, packed.IQ3XXS: 23, packed.IQ1S: 24, packed.IQ4NL: 25, packed.IQ3S: 26, packed.IQ2S: 28, packed.IQ4XS: 30, packed.IQ1M: 31, packed.BF16: 32, packed.TQ1_0: 36, packed.TQ2_0: 37, packed.MXFP4: 38, packed.NVFP4: 39,
	packed.F8E4M3: 42,
}

// suggestedTypes lists the types that may be suggested for a number of bits a weight. If two types
// have the same size, the better one comes first.
var suggestedTypes = []packed.GGMLType{
	packed.Q2K, packed.Q3K, packed.Q4K, packed.Q5K, packed.Q6K, packed.Q4_0, packed.Q5_0, packed.Q8_0,
}

// nearestType returns the type for rows of cols weights whose size is nearest to the given bits a
// weight, which may be F16.
func nearestType(cols int, bits float64) packed.GGMLType {
	best, least := packed.F16, math.Abs(16-bits)
	for _, t := range suggestedTypes {
		if cols%t.Block() != 0 {
			continue
		}
		if d := math.Abs(8*float64(t.BlockBytes())/float64(t.Block()) - bits); d < least {
			best, least = t, d
		}
	}
	return best
}
