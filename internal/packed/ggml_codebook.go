package packed

import (
	"encoding/base64"
	"math"
	"sync"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// GGMLCodebook describes a ggml type whose codes stand for several weights at once. A block has 256
// weights, in sub-blocks with a scale of their own. Weights are scale · value, exact in float32,
// where the values of 4 or 8 consecutive weights are a point of the codebook, with signs.
//
// The codebook holds the points of the E8 lattice, or of a grid, that weights need most often (A.
// Tseng et al., QuIP#: Even Better LLM Quantization with Hadamard Incoherence and Lattice
// Codebooks, arXiv 2402.04396, on the idea).
type GGMLCodebook struct {
	Dim    int       // number of weights of a point: 4 or 8
	Values []float32 // that a coordinate may have, ascending
	Points []float32 // the coordinates of each point, one after the other; the code of a point is its index

	Sub      int     // number of weights of a sub-block: 16 or 32
	ScaleTop int     // the scale of a sub-block is d·(2s+1)·Unit with s from 0 to ScaleTop
	Unit     float32 // a power of two

	// EvenSigns is set if an even number of 8 consecutive weights is negative.
	EvenSigns bool
	// Offset is added to all values of OffsetSpan consecutive weights, or subtracted from them. If it
	// is not 0, values have signs of their own.
	Offset     float32
	OffsetSpan int

	once  sync.Once
	words []uint64 // the points as codes, from once on

	pack   func(dst []byte, b *CodebookBlock)
	unpack func(src []byte) CodebookBlock
}

// CodebookBlock holds the separate numbers of a block of a type with a codebook.
type CodebookBlock struct {
	Scale  uint16     // the bits of d
	Scales [16]uint8  // s of each sub-block
	Codes  [64]uint16 // the point of each 4 or 8 weights
	// Signs has for each 8 weights the bits j of those that are negative. If there is an offset, it
	// is 1 where that is subtracted, else 0.
	Signs [32]uint8
}

// Codebook returns the codebook of a type, which must not be changed, or nil if codes of the type
// stand for single weights.
func (t GGMLType) Codebook() *GGMLCodebook { return t.form().codebook }

// Pack writes a block to dst in the form that [GGMLType.Decode] reads. Numbers must be in range.
func (c *GGMLCodebook) Pack(dst []byte, b *CodebookBlock) { c.pack(dst, b) }

// points returns the points of dim coordinates whose bits are set, base64-encoded. Bit i belongs to
// the point whose coordinates are values at the digits of i, the least significant one first.
func points(dim int, values []float32, set string) []float32 {
	bits, err := base64.StdEncoding.DecodeString(set)
	if err != nil {
		panic(err)
	}
	var all []float32
	for i := range 8 * len(bits) {
		if bits[i/8]>>(i%8)&1 == 0 {
			continue
		}
		n := i
		for range dim {
			all = append(all, values[n%len(values)])
			n /= len(values)
		}
	}
	return all
}

// tabulate returns the points as codes: a byte for each coordinate, or for eight times those that have
// an offset.
func (c *GGMLCodebook) tabulate() []uint64 {
	unit := float32(1)
	if c.Offset != 0 {
		unit = 1 / c.Offset
	}
	words := make([]uint64, len(c.Points)/c.Dim)
	for i, v := range c.Points {
		words[i/c.Dim] |= uint64(uint8(int8(v*unit))) << (8 * (i % c.Dim))
	}
	return words
}

// lookUp unpacks a block for [kernel.DecodeBytes]. Codes are values plus 128.
func (c *GGMLCodebook) lookUp(codes []byte, lines []kernel.Line, src []byte) {
	c.once.Do(func() { c.words = c.tabulate() })
	b := c.unpack(src)
	scale := float16.DecodeF16(b.Scale) * c.Unit
	if c.Offset != 0 {
		scale *= c.Offset
	}
	for s := range 16 {
		lines[s] = kernel.Line{Scale: scale * float32(2*int(b.Scales[16*s/c.Sub])+1), Zero: 128}
	}
	for i, signs := range b.Signs {
		var v uint64
		if c.Dim == 4 {
			v = c.words[b.Codes[2*i]] | c.words[b.Codes[2*i+1]]<<32
		} else {
			v = c.words[b.Codes[i]]
		}
		if c.Offset != 0 { // v is -8, 0 or 8 in each byte: the sum with 128 has no carry, nor has the offset
			v = (v ^ 128*ones) + ones - 2*ones*uint64(signs)
		} else { // v is 1 to 62: what is negative is subtracted twice
			v = (v | 128*ones) - 2*(v&(spread[signs]*255))
		}
		put(codes[8*i:], v)
	}
}

// Octet writes weights 8i … 8i+7 of a block.
func (c *GGMLCodebook) Octet(dst *[8]float32, b *CodebookBlock, i int) {
	if c.Dim == 4 {
		*(*[4]float32)(dst[:4]) = [4]float32(c.Points[4*int(b.Codes[2*i]):])
		*(*[4]float32)(dst[4:]) = [4]float32(c.Points[4*int(b.Codes[2*i+1]):])
	} else {
		copy(dst[:], c.Points[8*int(b.Codes[i]):])
	}
	// Older Intel CPUs divide 32-bit integers faster than 64-bit ones.
	scale := float16.DecodeF16(b.Scale) * c.Unit * float32(2*int(b.Scales[uint32(8*i)/uint32(c.Sub)])+1)
	if c.Offset != 0 {
		offset := c.Offset * float32(1-2*int(b.Signs[i]))
		for j, v := range dst {
			dst[j] = scale * (v + offset)
		}
		return
	}
	for j, v := range dst {
		dst[j] = math.Float32frombits(math.Float32bits(scale*v) ^ uint32(b.Signs[i]>>j)<<31)
	}
}
