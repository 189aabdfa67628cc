package export

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/quant"
)

// cachedInFP8 returns how large keys and values of a candidate become on the text that [nll]
// scores, and the candidate with a cache in FP8.
func cachedInFP8(t *testing.T, ck *model.Checkpoint, c model.Variant) ([]model.CachePeaks, model.Variant) {
	t.Helper()
	m, err := engine.Load(ck, engine.Options{Threads: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	tok, err := ck.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	peaks, err := m.CachePeaks(t.Context(), [][]int32{tok.Encode(builtin.Text(7, 2<<10))[:128]}, c)
	if err != nil {
		t.Fatal(err)
	}
	kind, err := quant.ParseCacheType("fp8")
	if err != nil {
		t.Fatal(err)
	}
	rounded := func(of func(model.CachePeaks) []float32) (r model.Replacement) {
		r.Name = "fp8"
		for _, p := range peaks {
			if of(p) == nil {
				r.Layers = append(r.Layers, nil)
				continue
			}
			one, err := kind.Keys(ck.Config().HeadDim, of(p))
			if err != nil {
				t.Fatal(err)
			}
			r.Layers = append(r.Layers, one)
		}
		return r
	}
	v := model.Variant{
		model.CacheKeys:   rounded(func(p model.CachePeaks) []float32 { return p.Keys }),
		model.CacheValues: rounded(func(p model.CachePeaks) []float32 { return p.Values }),
	}
	for unit, l := range c {
		v[unit] = l
	}
	return peaks, v
}

// TestCacheInFP8 checks what a folder says of its cache, with compressed weights and without, that
// a dropped layer takes its scales along, and the size of all.
func TestCacheInFP8(t *testing.T) {
	ck := openModel(t, model.Builtin)
	for name, levels := range map[string]map[string]string{
		"dense": nil,
		"int8":  {"_proj*": "int8", "model.layers.0.self_attn": "drop", "model.layers.0.mlp": "drop"},
	} {
		c := candidate(t, ck, levels)
		peaks, _ := cachedInFP8(t, ck, c)
		o := HFOptions{Format: FormatCompressed, Runtime: RuntimeVLLM, Cache: peaks}
		r, got := write(t, ck, c, o)
		config := configOf(t, got)["quantization_config"].(map[string]any)
		scheme, err := json.Marshal(config["kv_cache_scheme"])
		if err != nil {
			t.Fatal(err)
		}
		if want := `{"dynamic":false,"group_size":null,"num_bits":8,"strategy":"tensor","symmetric":true,"type":"float"}`; string(scheme) != want {
			t.Errorf("%s: kv_cache_scheme %s, want %s", name, scheme, want)
		}
		kept := peaks[len(peaks)-r.Layers:]
		for i, p := range got.CachePeaks() {
			if k, v := slices.Max(kept[i].Keys), slices.Max(kept[i].Values); math.Abs(float64(p.Keys[0]/k-1)) > 1e-6 || math.Abs(float64(p.Values[0]/v-1)) > 1e-6 {
				t.Errorf("%s: layer %d has room for keys up to %v and values up to %v, want %v and %v", name, i, p.Keys, p.Values, k, v)
			}
		}
		with, err := HFPlan(ck, c, o)
		if err != nil {
			t.Fatal(err)
		}
		o.Cache = nil
		without, err := HFPlan(ck, c, o)
		if err != nil {
			t.Fatal(err)
		}
		if got.FileBytes() != with || r.Layers == len(peaks) && with-without != cacheScaleBytes(t, ck) {
			t.Errorf("%s: %d bytes, %d are planned, and %d without a cache", name, got.FileBytes(), with, without)
		}
	}
}

// TestCacheInFP8Refused checks which folders have no such cache.
func TestCacheInFP8Refused(t *testing.T) {
	ck := openModel(t, model.Builtin)
	for want, o := range map[string]HFOptions{
		"--runtime vllm": {Cache: make([]model.CachePeaks, ck.Config().Layers)},
		"of 1 layers":    {Cache: make([]model.CachePeaks, 1), Runtime: RuntimeVLLM},
	} {
		if _, err := HFPlan(ck, nil, o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
}

// TestVLLMMemory compares the cache of the builtin model, which has 6 layers with 2 heads of 32
// numbers, with what vLLM allocates for one text.
func TestVLLMMemory(t *testing.T) {
	ck := openModel(t, model.Builtin)
	h, err := VLLMMemoryOf(ck)
	if err != nil {
		t.Fatal(err)
	}
	h = h.With(1000)
	for name, want := range map[string]int64{"f16": 2 * 2 * 6 * 64 * (112 + 16), "fp8": 2*6*64*(112+16) + cacheScaleBytes(t, ck)} {
		kind, err := quant.ParseCacheType(name)
		if err != nil {
			t.Fatal(err)
		}
		if m, err := h.At(100, kind, kind); err != nil || m != (Memory{Weights: 1000, Cache: want}) {
			t.Errorf("%s: %+v, want a cache of %d bytes: %v", name, m, want, err)
		}
	}
}

func cacheScaleBytes(t *testing.T, ck *model.Checkpoint) int64 {
	t.Helper()
	n, err := hfCacheBytes(ck)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
