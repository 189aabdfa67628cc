package model

import (
	"errors"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model/gguf"
)

// tinyGemma returns the GGUF file of a Gemma 3 of 12 layers.
func tinyGemma() *modeltest.GGUF {
	m := &modeltest.Model{Arch: "gemma3_text", Layers: 12, Hidden: 4, Heads: 2, KVHeads: 1, HeadDim: 2, FFN: 3, Vocab: 5, NormEps: 1e-5, Theta: 10000, Tied: true, Window: 9}
	m.Fill()
	return modeltest.NewGGUF(m)
}

// TestGGUFKeys checks that a key that changes the arithmetic is read or refused, and no other.
func TestGGUFKeys(t *testing.T) {
	for _, test := range []struct {
		key   string
		value any
		ok    bool
	}{
		{"gemma3.final_logit_softcapping", float32(30), false},
		{"gemma3.final_logit_softcapping", float32(0), true},
		{"gemma3.attention.causal", false, false},
		{"gemma3.attention.causal", true, true},
		{"gemma3.attention.key_length_swa", uint32(4), false},
		{"gemma3.attention.key_length_swa", uint32(2), true},
		{"gemma3.rope.scaling.attn_factor", float32(1.5), false},
		{"gemma3.logit_scale", float32(0.5), false},
		{"gemma3.logit_scale", float32(1), true},
		{"gemma3.nextn_predict_layers", uint32(1), false},
		{"gemma3.something_new", "x", false},
		{"prism.hadamard.version", uint32(1), false},
		{"gemma3.vocab_size", uint32(5), true},
		{"gemma3.expert_used_count", uint32(2), true},
		{"gemma3.pooling_type", uint32(0), true},
		{"gemma3.vision.block_count", uint32(27), true},
		{"gemma3.rope.scaling.finetuned", true, true},
		{"quantize.imatrix.file", "x", true},
		{"llama.logit_scale", float32(0.5), true},
	} {
		g := tinyGemma()
		g.Set(test.key, test.value)
		_, err := openGGUF(&file{data: g.Bytes()})
		if test.ok && err != nil || !test.ok && !errors.Is(err, ErrUnsupported) {
			t.Errorf("%s of %v: %v", test.key, test.value, err)
		}
	}
}

// TestGGUFWindows checks which layers of a Gemma 3 have a sliding window.
func TestGGUFWindows(t *testing.T) {
	list := func(every int) []int32 {
		windowed := make([]int32, 12)
		for i := range windowed {
			windowed[i] = int32(min((i+1)%every, 1))
		}
		return windowed
	}
	odd := list(3)
	odd[0] = 0
	for name, test := range map[string]struct {
		pattern any
		every   int // 0: refused
	}{
		"the usual": {nil, 6}, "a number": {uint32(4), 4}, "a list": {list(3), 3}, "all": {list(13), 13}, "none": {list(1), 1},
		"irregular": {odd, 0}, "too short": {odd[1:], 0},
	} {
		g := tinyGemma()
		g.Set("gemma3.attention.sliding_window_pattern", test.pattern)
		ck, err := openGGUF(&file{data: g.Bytes()})
		if err != nil {
			if test.every > 0 || !errors.Is(err, ErrUnsupported) && !errors.Is(err, ErrMalformed) {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		for i := range 12 {
			if full := ck.Config().Window(i) == 0; test.every == 0 || full != ((i+1)%test.every == 0) {
				t.Errorf("%s: layer %d has a window of %d", name, i, ck.Config().Window(i))
			}
		}
	}
}

// TestOllama opens a Gemma 3 as Ollama converts it.
func TestOllama(t *testing.T) {
	g := tinyGemma()
	want, err := openGGUF(&file{data: g.Bytes()})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"v.patch_embedding.weight", "v.blk.0.attn_q.weight", "mm.mm_input_projection.weight"} {
		g.Tensors = append(g.Tensors, modeltest.Tensor{Name: name, Dims: []uint64{2, 2}, Data: make([]byte, 16), Offset: -1})
	}
	g.Set("gemma3.vision.block_count", uint32(1))
	g.Set("gemma3.mm.tokens_per_image", uint32(256))
	ck, err := openGGUF(&file{data: g.Bytes()})
	if err != nil {
		t.Fatal(err)
	}
	if !ck.Pictures() || !ck.ForOllama() || len(ck.Names()) != len(want.Names()) || want.ForOllama() {
		t.Errorf("pictures %v, %v; tensors %v", ck.Pictures(), ck.ForOllama(), ck.Names())
	}

	g.Set("gemma3.attention.layer_norm_rms_epsilon", nil)
	g.Set("gemma3.rope.freq_base", nil)
	g.Set("gemma3.context_length", uint32(131072))
	g.Set("tokenizer.ggml.model", "llama")
	g.Set("tokenizer.ggml.tokens", []string{"a", "▁", "▁a", "c", "d", "<image_soft_token>"})
	g.Set("tokenizer.ggml.scores", []float32{-1, -2, -3, -4, -5, 0})
	g.Set("tokenizer.ggml.token_type", []int32{1, 1, 1, 1, 1, 3})
	if ck, err = openGGUF(&file{data: g.Bytes()}); err != nil {
		t.Fatal(err)
	}
	c := ck.Config()
	if c.RopeTheta != 1e6 || c.LocalTheta != 10000 || c.NormEps != float64(float32(1e-6)) || c.RopeScaling == nil || c.RopeScaling.Factor != 8 {
		t.Errorf("%+v, scaling %+v", c, c.RopeScaling)
	}
	if v, err := ck.Vocabulary(); err != nil || len(v.Tokens) != 5 || v.AddSpacePrefix {
		t.Errorf("vocabulary %+v, %v", v, err)
	}

	g.Set("gemma3.context_length", uint32(32768))
	g.Set("gemma3.rope.global.freq_base", float32(5e5))
	g.Set("gemma3.rope.local.freq_base", float32(300))
	if ck, err = openGGUF(&file{data: g.Bytes()}); err != nil {
		t.Fatal(err)
	}
	if c := ck.Config(); c.RopeTheta != 5e5 || c.LocalTheta != 300 || c.RopeScaling != nil {
		t.Errorf("%+v", c)
	}
}

// TestOllamaCapDoesNotDependOnSize checks that only the default of Ollama's first converter is
// ignored.
func TestOllamaCapDoesNotDependOnSize(t *testing.T) {
	for key, ignored := range map[string]bool{"gemma3.rope.global.freq_base": true, "gemma3.rope.local.freq_base": false} {
		for _, blocks := range []uint32{2, 26} {
			g := tinyGemma()
			g.Set("gemma3.block_count", blocks)
			g.Set("gemma3.final_logit_softcapping", float32(30))
			g.Set(key, float32(1e4))
			file, err := gguf.Parse(g.Bytes())
			if err != nil {
				t.Fatal(err)
			}
			if has := fromOllama(file).Has("gemma3.final_logit_softcapping"); has == ignored {
				t.Errorf("%s with %d blocks: the cap stays: %v, want %v", key, blocks, has, !ignored)
			}
		}
	}
}
