package model

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

func openConverted(t *testing.T, c *modeltest.Converted) *Checkpoint {
	t.Helper()
	ck, err := Open(c.Folder(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

// sameKey reports whether a key has a value that JSON has decoded.
func sameKey(g *gguf.File, key string, want any) bool {
	if text, ok := want.(string); ok {
		return g.Metadata.String(key) == text
	}
	list, isList := want.([]any)
	if !isList {
		got, err := g.Float(key, math.NaN())
		return err == nil && got == want
	}
	var bools []bool
	var ints []int
	for _, x := range list {
		if b, ok := x.(bool); ok {
			bools = append(bools, b)
		} else {
			ints = append(ints, int(x.(float64)))
		}
	}
	encoded := gguf.Encode(ints)
	if bools != nil {
		encoded = gguf.Encode(bools)
	}
	return slices.ContainsFunc(g.Metadata, func(e gguf.Entry) bool { return e.Key == key && slices.Equal(e.Value, encoded) })
}

// TestConvertedLikeLlamaCpp compares keys and tensors with those of llama.cpp's converter, both as
// numbers and as the bytes of a file.
func TestConvertedLikeLlamaCpp(t *testing.T) {
	for name, c := range modeltest.ConvertedFamilies() {
		if c.File == nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			ck := openConverted(t, c)
			file := ck.Parts()[0]
			for key, want := range c.Keys {
				if !sameKey(file, key, want) {
					t.Errorf("key %s is not %v", key, want)
				}
			}
			if got, want := ck.Names(), slices.Sorted(maps.Keys(c.File)); !slices.Equal(got, want) {
				t.Fatalf("tensors %v, want %v", got, want)
			}
			for _, listed := range file.Tensors {
				tensor, _ := ck.Tensor(listed.Name)
				numbers, sum := Decode(tensor.Weights()).Data, 0.0
				for i, x := range numbers {
					sum += float64(x) * math.Sin(float64(i+1))
				}
				rest, ok := strings.CutPrefix(c.File[listed.Name], fmt.Sprintf("%s %v ", tensor.Type, tensor.Shape))
				if want, _ := strconv.ParseFloat(rest, 64); !ok || math.Abs(sum-want) > 1e-5*max(1, math.Abs(want)) {
					t.Errorf("%s is %s %v %g, want %s", listed.Name, tensor.Type, tensor.Shape, sum, c.File[listed.Name])
				}
				stored, _ := ck.StoredBytes(listed.Name)
				data, _ := io.ReadAll(stored) // in pieces that are no whole rows
				if !slices.Equal(data, listed.Type.AppendFloats(nil, numbers)) {
					t.Errorf("the bytes of %s are not its numbers", listed.Name)
				}
			}
		})
	}
}

// TestConvertedFromConfigAlone checks that forecasts before a download see the model of the folder.
func TestConvertedFromConfigAlone(t *testing.T) {
	for name, c := range modeltest.ConvertedFamilies() {
		text, _ := json.Marshal(c.Config)
		got, err := ParseConfig(text)
		ck := openConverted(t, c)
		if want := ck.Config(); err != nil || !slices.Equal(got.Matrices(), want.Matrices()) || got.Parameters() != want.Parameters() || got.Experts != want.Experts {
			t.Errorf("%s: %v\n%+v\n%+v", name, err, got.Matrices(), want.Matrices())
		}
		if want := c.Config["vision_config"] != nil; ck.Pictures() != want {
			t.Errorf("%s: pictures: %t", name, !want)
		}
	}
}

// TestConvertedWithoutHead opens a fine-tuned model, whose config.json still counts its lost head.
func TestConvertedWithoutHead(t *testing.T) {
	c := modeltest.ConvertedFamilies()["qwen3_5"]
	if len(openConverted(t, c).Config().MTP()) == 0 {
		t.Error("the head is not found")
	}
	maps.DeleteFunc(c.Shapes, func(name string, _ []int) bool { return strings.HasPrefix(name, "mtp.") })
	ck := openConverted(t, c)
	if g := ck.Parts()[0]; ck.Config().MTP() != nil || g.Has("qwen35.nextn_predict_layers") || !sameKey(g, "qwen35.block_count", 4.0) {
		t.Errorf("the file counts a head: %v", g.Metadata)
	}
}

func TestConvertedRefusals(t *testing.T) {
	const expert = "model.layers.1.mlp.experts.2.up_proj.weight"
	for _, c := range []struct {
		family, key string // key is a member of config.json, or a tensor
		value       any    // nil removes a tensor
		want        string
	}{
		{"qwen3_moe", expert, nil, "tensor " + expert + " is missing: check"},
		{"qwen3_moe", expert, []int{16, 64}, "has shape [16 64], want [32 64]"},
		{"qwen3_moe", "model.layers.0.mlp.gate.bias", []int{4}, "mlp.gate.bias: paretopress does not implement this part of architecture qwen3moe"},
		{"qwen3_moe", "lm_head.weight", nil, "set tie_word_embeddings"},
		{"qwen3_moe", "norm_topk_prob", false, "norm_topk_prob"},
		{"qwen3_moe", "mlp_only_layers", []int{0}, "layers without experts"},
		{"qwen3_moe", "num_hidden_layers", 1, "the file has 2 layers"},
		{"qwen3_moe", "num_experts_per_tok", 5, "num_experts_per_tok is 5"},
		{"qwen3_moe", "architectures", []string{"Qwen3MoeForSequenceClassification"}, "a classifier"},
		{"mixtral", "partial_rotary_factor", 0.5, "partial_rotary_factor"},
		{"mixtral", "hidden_act", "gelu", "hidden_act"},
		{"granitemoe", "num_local_experts", 3, "want [3 192 64]"},
		{"granitemoe", "attention_multiplier", "large", "attention_multiplier"},
		{"qwen3_5", "linear_num_value_heads", 5, "not a multiple"},
		{"qwen3_5", "linear_num_key_heads", 0, "linear_num_key_heads is 0"},
		{"qwen3_5", "layer_types", []string{"full_attention"}, "1 entries for 4 layers"},
		{"qwen3_5", "attn_output_gate", false, "attn_output_gate"},
		{"gemma4_moe", "use_bidirectional_attention", "all", "non-causal"},
		{"gemma4_moe", "per_layer_config", map[string]any{"1": map[string]int{"head_dim": 32}}, "layers of one type that differ"},
		{"gemma4_moe", "num_kv_shared_layers", 9, "num_kv_shared_layers is 9"},
	} {
		m := modeltest.ConvertedFamilies()[c.family]
		switch shape, _ := c.value.([]int); {
		case !strings.Contains(c.key, "."):
			m.Config[c.key] = c.value
		case shape == nil:
			delete(m.Shapes, c.key)
		default:
			m.Shapes[c.key] = shape
		}
		if _, err := OpenAny(m.Folder(t)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, %s: %v, want %q", c.family, c.key, err, c.want)
		}
	}
}

func FuzzConvertedConfig(f *testing.F) {
	for _, c := range modeltest.ConvertedFamilies() {
		text, _ := json.Marshal(c.Config)
		f.Add(text)
	}
	f.Fuzz(func(_ *testing.T, text []byte) { _, _ = ParseConfig(text) })
}

// TestBlockScaled decodes a stack of two matrices of 3 x 5 ones in FP8, in blocks of 2 x 3.
func TestBlockScaled(t *testing.T) {
	const one = 0x38
	tensors := func(shape ...int) *Checkpoint {
		scales := vectorOf([]float32{1, 2, 3, 4, 5, 6, 7, 8})
		scales.Name, scales.Shape = "w_scale_inv", shape
		w := Tensor{Name: "w", Shape: []int{2, 3, 5}, Type: "F8_E4M3", kind: notDecoded, data: slices.Repeat([]byte{one}, 30)}
		return &Checkpoint{tensors: map[string]Tensor{w.Name: w, scales.Name: scales}}
	}
	const config = `{"quantization_config": {"quant_method": "fp8", "weight_block_size": [2, 3]}}`
	c := tensors(2, 2, 2)
	if err := c.decompress([]byte(config)); err != nil || len(c.tensors) != 1 {
		t.Fatal(err, c.tensors)
	}
	want := []float32{1, 1, 1, 2, 2, 1, 1, 1, 2, 2, 3, 3, 3, 4, 4, 5, 5, 5, 6, 6, 5, 5, 5, 6, 6, 7, 7, 7, 8, 8}
	if w := c.tensors["w"]; !slices.Equal(Decode(w.Weights()).Data, want) || w.Check() != nil || w.storedAs() != packed.BF16 {
		t.Errorf("got %v", Decode(w.Weights()).Data)
	}
	if err := tensors(4, 2).decompress([]byte(config)); !errors.Is(err, ErrMalformed) {
		t.Errorf("scales of another shape: %v", err)
	}
}

func TestConvertedWarnsOfWindow(t *testing.T) {
	c := modeltest.ConvertedFamilies()["mixtral"]
	c.Config["sliding_window"] = 64
	dir := c.Folder(t)
	if err := os.WriteFile(filepath.Join(dir, GenerationFile), []byte(`{"do_sample": true, "top_k": 20}`), 0o644); err != nil {
		t.Fatal(err)
	}
	ck, err := OpenAny(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ck.Close() }()
	g, err := ck.Generation()
	if lines := ck.Warnings(); err != nil || len(g.Sampling) != 1 || len(lines) != 1 || !strings.Contains(lines[0], "window of 64") {
		t.Errorf("%v, %v, %v", g, lines, err)
	}
}

// TestUnknownMembers checks that a member of config.json that nothing reads is named, and that the
// usual ones are not.
func TestUnknownMembers(t *testing.T) {
	for name, c := range modeltest.ConvertedFamilies() {
		warnings := func() string {
			ck, err := OpenAny(c.Folder(t))
			if err != nil {
				return "error: " + err.Error()
			}
			defer func() { _ = ck.Close() }()
			return strings.Join(ck.Warnings(), "\n")
		}
		c.Config["unsloth_fixed"], c.Config["swiglu_limit"] = true, nil
		if got := warnings(); strings.Contains(got, "config.json has") || strings.HasPrefix(got, "error") {
			t.Errorf("%s: %s", name, got)
		}
		c.Config["swiglu_limit"] = 7
		want := "swiglu_limit in config.json may ask for arithmetic"
		if slices.Contains(tolerant, familyOf(c.Config["model_type"].(string)).types[0]) {
			want = "config.json has swiglu_limit, which"
		}
		if got := warnings(); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
		c.Config["auto_map"] = map[string]string{"AutoModelForCausalLM": "modeling.Own"}
		if got := warnings(); !strings.HasPrefix(got, "error") || !strings.Contains(got, "swiglu_limit in config.json") {
			t.Errorf("%s: with code of its own: %q", name, got)
		}
	}
}
