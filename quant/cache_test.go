package quant

import (
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/packed"
)

// ggmlBlocks are what quantize_row_*_ref of llama.cpp 0.9.0 makes of the numbers of cacheNumbers.
var ggmlBlocks = map[string]string{
	"q8_0":   "e22cf11fec5f08ec14db48ec1a08ca31cf14fdb91ab20ff145039509e634ec7f03da",
	"q5_1":   "993810c84aa55428ec522c4b0fcb71f908fbb25fc7f5f891",
	"q5_0":   "d8b8a552abd5029cd2a4ef237e05d7f33d9f270a065d",
	"q4_1":   "c03c10c87629962d8766b8740b7659a763fa7448",
	"q4_0":   "d8bc89c669d27799478af379a6579b058ba7",
	"iq4_nl": "d0ac89d56ad1779a368bf37aa647ac048cb6",
}

func cacheNumbers() (x []float32) {
	for i := range 32 {
		x = append(x, float32((i*37+11)%64-29)/16*float32(1+i%5))
	}
	return x
}

// keyCache returns the cache of keys in a type, whose heads have n numbers.
func keyCache(t *testing.T, name string, n int, peaks []float32) Cache {
	t.Helper()
	kind, err := ParseCacheType(name)
	if err != nil {
		t.Fatal(err)
	}
	c, err := kind.Keys(n, peaks)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestCacheBlocks compares the rounding of cached keys and values with ggml's rounding.
func TestCacheBlocks(t *testing.T) {
	for name, block := range ggmlBlocks {
		kind, ok := packed.ParseGGMLType(name)
		if !ok {
			t.Fatal(name)
		}
		data, err := hex.DecodeString(block)
		if err != nil {
			t.Fatal(err)
		}
		want, got := make([]float32, 32), cacheNumbers()
		kind.Decode(want, data)
		keyCache(t, name, 32, nil).Round(got) // too short to be mixed
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("%s: number %d is %v, want %v", name, i, got[i], want[i])
			}
		}
	}
}

// cacheError returns the squared error of a cache on a position.
func cacheError(c Cache, position []float32) (sum float64) {
	x := append([]float32(nil), position...)
	c.Round(x)
	for i, v := range position {
		sum += math.Pow(float64(v-x[i]), 2)
	}
	return sum
}

// TestCacheMixes checks that an outlier of a head does less harm once it is mixed with the others,
// and that heads are mixed as llama.cpp does.
func TestCacheMixes(t *testing.T) {
	head := append(append(append(cacheNumbers(), cacheNumbers()...), cacheNumbers()...), cacheNumbers()...)
	head[5], head[64+5] = 200, 200
	kind, err := ParseCacheType("q4_0")
	if err != nil {
		t.Fatal(err)
	}
	values, err := kind.Values(128, nil)
	if err != nil {
		t.Fatal(err)
	}
	keys := keyCache(t, "q4_0", 128, nil)
	if keys.Mixed != 128 || values.Mixed != 64 {
		t.Errorf("%d keys and %d values are mixed", keys.Mixed, values.Mixed)
	}
	if mixed, plain := cacheError(keys, head), cacheError(keyCache(t, "plain-q4_0", 128, nil), head); mixed > plain/2 {
		t.Errorf("squared errors %v, without mixing %v", mixed, plain)
	}
	if _, err := kind.Values(80, nil); err == nil {
		t.Error("heads of 80 numbers are whole blocks")
	}
}

// TestCacheSorted checks that outliers which share a block leave the others their precision, in the
// order of each head.
func TestCacheSorted(t *testing.T) {
	position := make([]float32, 128)
	for i := range position {
		position[i] = 1 + float32(i%7)/16
	}
	for _, outlier := range []int{3, 40, 64 + 10, 64 + 63} { // two in each head, in different blocks
		position[outlier] = 256
	}
	peaks := make([]float32, len(position))
	for i, v := range position {
		peaks[i] = max(v, -v)
	}
	sorted, plain := cacheError(keyCache(t, "sorted-bfp4", 64, peaks), position), cacheError(keyCache(t, "bfp4", 64, nil), position)
	if sorted > 0.6*plain {
		t.Errorf("squared errors %v, without order %v", sorted, plain)
	}
}

// TestCacheFP8 checks that the scale of a layer brings its largest number to the largest of the
// format, and that larger ones are cut off.
func TestCacheFP8(t *testing.T) {
	c := keyCache(t, "fp8", 32, []float32{3, 7, 1})
	x := []float32{7, -7, 70, 1, 0, 0.001}
	c.Round(x)
	for i, want := range []float32{7, -7, 7, 1, 0, 0.001} {
		if d := math.Abs(float64(x[i] - want)); d > float64(want)/16 && d > 1e-6 {
			t.Errorf("number %d is %v, want about %v", i, x[i], want)
		}
	}
	if c := keyCache(t, "fp8", 32, []float32{0}); c.Scale != 1 {
		t.Errorf("scale %v of keys that are 0", c.Scale)
	}
}

// TestCacheFloats checks the mantissas of block floating point: whole numbers of a power of two, up
// to the largest magnitude.
func TestCacheFloats(t *testing.T) {
	x := make([]float32, 32)
	copy(x, []float32{7.9, -1.4, 1.5, 0.4, -0.6})
	keyCache(t, "bfp4", 32, nil).Round(x)
	for i, want := range []float32{7, -1, 2, 0, -1} {
		if x[i] != want {
			t.Errorf("number %d is %v, want %v", i, x[i], want)
		}
	}
}

// TestCacheTypes checks the names, sizes and needs of types.
func TestCacheTypes(t *testing.T) {
	for name, want := range map[string]struct {
		name       string
		bytes      int64 // of 64 numbers
		calibrated bool
	}{
		"f16": {"f16", 128, false}, "bf16": {"bf16", 128, false}, "q8_0": {"q8_0", 68, false}, "rotated-q4_0": {"q4_0", 36, false}, "plain-q4_0": {"plain-q4_0", 36, false},
		"fp8": {"fp8", 64, true}, "bfp4": {"bfp4", 34, false}, "plain-bfp5": {"bfp5", 42, false}, "sorted-bfp8": {"sorted-bfp8", 66, true}, "rotated-bfp4": {"rotated-bfp4", 34, false},
	} {
		c, err := ParseCacheType(name)
		if err != nil || c.String() != want.name || c.Bytes(1, 64) != want.bytes || c.Calibrated() != want.calibrated || c.Quantized() != (want.bytes < 128) {
			t.Errorf("%s reads as %v of %d bytes, calibrated %v: %v", name, c, c.Bytes(1, 64), c.Calibrated(), err)
		}
	}
	for _, name := range []string{"", "q6_K", "bfp", "bfp1", "bfp9", "bfp16", "sorted-fp8", "plain-f16", "mixed-q4_0", "Q4_0"} {
		if c, err := ParseCacheType(name); err == nil || !strings.Contains(err.Error(), "cache") {
			t.Errorf("%q reads as %v: %v", name, c, err)
		}
	}
	c, err := ParseCacheType("fp8")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Keys(64, nil); err == nil {
		t.Error("a cache in fp8 needs no calibration")
	}
}
