package quant

import (
	"cmp"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
)

// Cache rounds the keys or the values of a layer as a runtime does where it stores them.
//
// llama.cpp mixes the numbers of a head by a Hadamard matrix first, so that outliers are shared,
// and mixes them back after that: the matrix is its own inverse, and queries that are mixed too
// have the same products (https://github.com/ggml-org/llama.cpp/pull/21038).
type Cache struct {
	Type   CacheType
	Mixed  int     // numbers that are mixed, a power of 2 from 4 on; 0: none
	Scale  float32 // of FP8
	sorted *order  // nil: blocks have the channels as they are
}

// cacheMixed is the number of values that llama.cpp mixes, and the divisor of heads that it does so
// with.
const cacheMixed = 64

// order has the channels of each head from the largest to the smallest, so that outliers share
// blocks. Keys and queries are permuted alike, which changes no product, and the columns of the
// output projection as the values are.
//
// N. Trukhanov and I. Soloveychik, Accurate Block Quantization in LLMs with Outliers, arXiv
// 2403.20137, sort by the norms of the rows of the key projection. Here it is the keys that count,
// after rotary embedding, which a runtime would have to permute where it stores them.
type order struct{ channels []int }

func newOrder(peaks []float32, head int) *order {
	o := &order{make([]int, len(peaks))}
	for i := range peaks {
		o.channels[i] = i
	}
	for of := range slices.Chunk(o.channels, head) {
		slices.SortStableFunc(of, func(a, b int) int { return cmp.Compare(peaks[b], peaks[a]) })
	}
	return o
}

// String returns the name of the type.
func (c Cache) String() string { return c.Type.String() }

// Round rounds the heads of one position in place.
func (c Cache) Round(x []float32) {
	switch {
	case c.Type.fp8:
		for i, v := range x {
			x[i] = c.Scale * packed.DecodeE4M3(packed.EncodeE4M3(v/c.Scale))
		}
	case c.Type.mantissa > 0:
		c.blocks(x, func(b *[cacheBlock]float32) { cacheFloats(b, c.Type.mantissa) })
	case c.Type.ggml == packed.F32:
	case c.Type.ggml == packed.F16:
		for i, v := range x {
			x[i] = float16.DecodeF16(float16.EncodeF16(v))
		}
	case c.Type.ggml == packed.BF16:
		for i, v := range x {
			x[i] = float16.DecodeBF16(float16.EncodeBF16(v))
		}
	default:
		c.blocks(x, cacheBlocks[c.Type.ggml])
	}
}

// RoundQueries rounds the queries that meet keys of the type: products with ggml's blocks are
// products of integers, so that it rounds the other side to 8 bits.
func (c Cache) RoundQueries(x []float32) {
	if c.Type.ggml.Quantized() {
		Cache{Mixed: c.Mixed}.blocks(x, cacheBlocks[packed.Q8_0])
	}
}

// blocks rounds the heads of one position in blocks of channels that are mixed or in order.
func (c Cache) blocks(x []float32, round func(*[cacheBlock]float32)) {
	if c.sorted != nil {
		c.sorted.blocks(x, round)
		return
	}
	c.mix(x)
	for at := 0; at < len(x); at += cacheBlock {
		round((*[cacheBlock]float32)(x[at:]))
	}
	c.mix(x)
}

// blocks rounds the heads of one position in blocks of neighbours in the order.
func (o *order) blocks(x []float32, round func(*[cacheBlock]float32)) {
	var block [cacheBlock]float32
	for channels := range slices.Chunk(o.channels, cacheBlock) {
		for i, channel := range channels {
			block[i] = x[channel]
		}
		round(&block)
		for i, channel := range channels {
			x[channel] = block[i]
		}
	}
}

// mix multiplies groups of numbers by the orthonormal Hadamard matrix.
func (c Cache) mix(x []float32) {
	if c.Mixed > 0 {
		packed.Rotate(x, c.Mixed)
	}
}

// cacheBlocks rounds blocks as ggml's reference functions do (quantize_row_*_ref), which look for
// no better scales: there is no time for that while a text is read.
var cacheBlocks = map[packed.GGMLType]func(*[cacheBlock]float32){
	packed.Q8_0: func(x *[cacheBlock]float32) {
		cacheGrid(x, largest(x[:])/127, 0, 0, func(v float32) float32 { return float32(math.Round(float64(v))) })
	},
	packed.Q4_0: func(x *[cacheBlock]float32) { cacheSigned(x, 8) },
	packed.Q5_0: func(x *[cacheBlock]float32) { cacheSigned(x, 16) },
	packed.Q4_1: func(x *[cacheBlock]float32) { cacheAffine(x, 15) },
	packed.Q5_1: func(x *[cacheBlock]float32) { cacheAffine(x, 31) },
	packed.IQ4NL: func(x *[cacheBlock]float32) {
		scale := peakOf(x[:]) / float32(packed.IQ4NLValues[0])
		if scale == 0 {
			*x = [cacheBlock]float32{}
			return
		}
		inverse := 1 / scale
		var near [cacheBlock]float32
		up, down := float32(0), float32(0) // the least squares, weighted by the squares of the numbers
		for i, v := range x {
			near[i] = nearestCode(inverse * v)
			w := v * v
			up += float32(float32(w*near[i]) * v)
			down += float32(float32(w*near[i]) * near[i])
		}
		if down > 0 {
			scale = up / down
		}
		scale = float16.DecodeF16(float16.EncodeF16(scale))
		for i := range x {
			x[i] = scale * near[i]
		}
	},
}

// cacheSigned rounds to the integers from -n to n-1, of which -n stands for the extreme.
func cacheSigned(x *[cacheBlock]float32, n float32) {
	cacheGrid(x, peakOf(x[:])/-n, 0, 0, func(v float32) float32 { return min(2*n-1, float32(int32(v+n+0.5))) - n })
}

// cacheAffine rounds to the integers from 0 to top, which span the numbers from the least to the
// greatest.
func cacheAffine(x *[cacheBlock]float32, top float32) {
	low, high := x[0], x[0]
	for _, v := range x {
		low, high = min(low, v), max(high, v)
	}
	cacheGrid(x, (high-low)/top, low, float16.DecodeF16(float16.EncodeF16(low)), func(v float32) float32 { return min(top, float32(int32(v+0.5))) })
}

// cacheGrid rounds (x-from)/scale and returns it to the scale, both stored in 16 bits.
func cacheGrid(x *[cacheBlock]float32, scale, from, stored float32, round func(float32) float32) {
	inverse := float32(0)
	if scale != 0 {
		inverse = 1 / scale
	}
	scale = float16.DecodeF16(float16.EncodeF16(scale))
	for i, v := range x {
		x[i] = float32(round(float32((v-from)*inverse))*scale) + stored
	}
}

// nearestCode returns the number of IQ4_NL that is nearest to v.
func nearestCode(v float32) float32 {
	best := float32(packed.IQ4NLValues[0])
	for _, code := range packed.IQ4NLValues[1:] {
		if c := float32(code); max(c-v, v-c) < max(best-v, v-best) {
			best = c
		}
	}
	return best
}

// cacheFloats rounds to mantissas of so many bits, sign included, that share the exponent of the
// largest number: as [BFP], but without a search for a better exponent.
func cacheFloats(x *[cacheBlock]float32, bits int) {
	_, exponent := math.Frexp(float64(peakOf(x[:])))
	unit, top := math.Ldexp(1, exponent+1-bits), float64(int(1)<<(bits-1)-1)
	for i, v := range x {
		x[i] = float32(min(max(math.RoundToEven(float64(v)/unit), -top), top) * unit)
	}
}
