package quant

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
)

// CacheType is a way to store the keys or the values of a context. Its values are comparable.
type CacheType struct {
	channels string          // what is done with the channels of a head first; empty: what is usual
	ggml     packed.GGMLType // of llama.cpp's cache, unless it is one of the others
	fp8      bool            // FP8 E4M3 with one scale for a layer
	mantissa int             // of block floating point: bits with the sign; 0: it is another type
}

// What can be done with the channels of a head before blocks of them are rounded.
const (
	channelsPlain   = "plain"   // nothing, which is usual for block floating point
	channelsRotated = "rotated" // they are mixed by a Hadamard matrix, as llama.cpp does
	channelsSorted  = "sorted"  // those that become large share blocks
)

// GGMLCacheTypes are the types that llama.cpp can keep keys and values in, one for each of both in
// all layers.
var GGMLCacheTypes = []packed.GGMLType{packed.F32, packed.F16, packed.BF16, packed.Q8_0, packed.Q5_1, packed.Q5_0, packed.Q4_1, packed.Q4_0, packed.IQ4NL}

// cacheBlock is the number of channels that share a scale or an exponent.
const cacheBlock = 32

// ParseCacheType reads the name of a type: one of llama.cpp's, such as q8_0; fp8, which is vLLM's;
// or bfp4, 4 bits in block floating point, of 2 to 8. Names of blocks can begin with plain-,
// rotated- or sorted-, which says what is done with the channels of a head before they are rounded.
func ParseCacheType(name string) (CacheType, error) {
	t, rest := CacheType{}, name
	if how, of, ok := strings.Cut(name, "-"); ok && slices.Contains([]string{channelsPlain, channelsRotated, channelsSorted}, how) {
		t.channels, rest = how, of
	}
	ggml := slices.IndexFunc(GGMLCacheTypes, func(t packed.GGMLType) bool { return t.String() == rest })
	bits, float := strings.CutPrefix(rest, "bfp")
	switch {
	case rest == "fp8":
		t.fp8 = true
	case float && len(bits) == 1 && bits >= "2" && bits <= "8":
		t.mantissa = int(bits[0] - '0')
	case ggml >= 0:
		t.ggml = GGMLCacheTypes[ggml]
	default:
		return t, fmt.Errorf("quant: no KV cache of type %q: want one of llama.cpp's (f16, q8_0, "+
			"q5_1, q5_0, q4_1, q4_0, iq4_nl), vLLM's fp8, or block floating point (bfp4)", name)
	}
	if t.channels == t.usual() {
		t.channels = ""
	}
	if t.channels != "" && t.Block() == 1 {
		return t, fmt.Errorf("quant: a KV cache of type %q: only block types depend on the order of channels", name)
	}
	return t, nil
}

// usual returns what is done with channels if a name does not say it.
func (t CacheType) usual() string {
	if t.mantissa > 0 {
		return channelsPlain
	}
	return channelsRotated
}

// String returns the name of the type.
func (t CacheType) String() string {
	name := t.ggml.String()
	switch {
	case t.fp8:
		name = "fp8"
	case t.mantissa > 0:
		name = fmt.Sprintf("bfp%d", t.mantissa)
	}
	if t.channels != "" {
		name = t.channels + "-" + name
	}
	return name
}

// Block returns the number of channels that are stored together.
func (t CacheType) Block() int {
	switch {
	case t.mantissa > 0:
		return cacheBlock
	case t.fp8:
		return 1
	}
	return t.ggml.Block()
}

// Bytes returns the size of rows x cols numbers.
func (t CacheType) Bytes(rows, cols int) int64 {
	n := int64(rows) * int64(cols)
	switch {
	case t.mantissa > 0:
		return (n*int64(t.mantissa) + n/cacheBlock*8) / 8
	case t.fp8:
		return n
	}
	return t.ggml.Bytes(rows, cols)
}

// Quantized reports whether numbers have fewer than 16 bits.
func (t CacheType) Quantized() bool { return t.fp8 || t.mantissa > 0 || t.ggml.Quantized() }

// Calibrated reports whether the type needs to know how large each channel becomes.
func (t CacheType) Calibrated() bool {
	return t.fp8 || t.channels == channelsSorted
}

// Keys returns how the keys of a layer are rounded, whose heads have n channels each. peaks has the
// largest magnitude of each channel of all heads; nil unless the type is calibrated. llama.cpp
// mixes as many keys as the greatest power of 2 that divides n.
func (t CacheType) Keys(n int, peaks []float32) (Cache, error) { return t.cache(n, n&-n, peaks) }

// Values is like [CacheType.Keys] for values, of which llama.cpp mixes 64.
func (t CacheType) Values(n int, peaks []float32) (Cache, error) {
	return t.cache(n, cacheMixed, peaks)
}

func (t CacheType) cache(head, mixed int, peaks []float32) (Cache, error) {
	c := Cache{Type: t}
	if head%t.Block() != 0 {
		return c, fmt.Errorf("quant: the head dimension %d is not a multiple of the block size of %v", head, t)
	}
	if t.Calibrated() && len(peaks) == 0 {
		return c, fmt.Errorf("quant: a KV cache of type %v needs calibration", t)
	}
	how := cmp.Or(t.channels, t.usual())
	switch {
	case t.fp8:
		c.Scale = packed.ScaleE4M3(peaks)
	case how == channelsSorted:
		c.sorted = newOrder(peaks, head)
	case how == channelsRotated && t.Quantized() && head%cacheMixed == 0:
		c.Mixed = mixed
	}
	return c, nil
}
