package engine

import (
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// TestDeltaNetSameBits checks that neither threads nor neighbouring windows change a result. The
// windows have several row blocks, across whose ends the convolution and the state must reach.
func TestDeltaNetSameBits(t *testing.T) {
	c := modeltest.ConvertedFamilies()["qwen3_5_moe"]
	_, windows := wideMixture()
	windows[1] = windows[1][:37]
	for _, numerics := range []Numerics{Exact, Fast} {
		var gradients []map[string][]float32
		var scores [][]WindowScore
		for _, threads := range []int{1, 3} {
			m, _ := loadMixture(t, c, Options{Threads: threads, Numerics: numerics})
			gradients = append(gradients, gradientsOf(t, m, windows))
			out, err := m.Score(t.Context(), windows[threads/2:], nil, []model.Variant{nil}, nil)
			if err != nil || out[0].Err != nil {
				t.Fatal(err, out)
			}
			scores = append(scores, out[0].Windows)
		}
		if !reflect.DeepEqual(gradients[0], gradients[1]) || !reflect.DeepEqual(scores[0][1:], scores[1]) {
			t.Errorf("%v: the results depend on the batch", numerics)
		}
	}
}

// TestJoinedModules computes a file in which llama.cpp's converter has joined the modules of delta
// nets and fused the experts.
func TestJoinedModules(t *testing.T) {
	c := modeltest.ConvertedFamilies()["qwen3_5_moe"]
	apart, ck := loadMixture(t, c, Options{})
	file := modeltest.EditGGUF(t, gguf.Header(ck.Parts()[0].Metadata, nil), func(tensors []gguf.Tensor) []gguf.Tensor {
		for _, x := range ck.Parts()[0].Tensors {
			r, err := ck.StoredBytes(x.Name)
			if err != nil {
				t.Fatal(err)
			}
			x.Data, _ = io.ReadAll(r) // from memory
			tensors = append(tensors, x)
		}
		tensors = modeltest.Join("attn_qkv_gate", "attn_qkv", "attn_gate")(tensors)
		tensors = modeltest.Join("ssm_beta_alpha", "ssm_beta", "ssm_alpha")(tensors)
		return modeltest.Join("ffn_gate_up_exps", "ffn_gate_exps", "ffn_up_exps")(tensors)
	})
	path := filepath.Join(t.TempDir(), "m.gguf")
	if err := os.WriteFile(path, file, 0o644); err != nil {
		t.Fatal(err)
	}
	written, err := model.OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = written.Close() }()
	joined, err := Load(written, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer joined.Close()
	want, got := gradientsOf(t, apart, [][]int32{c.Tokens}), gradientsOf(t, joined, [][]int32{c.Tokens})
	for name, parts := range map[string][]string{
		"ssm_beta_alpha": {"ssm_beta", "ssm_alpha"}, "attn_qkv_gate": {"attn_qkv", "attn_gate"},
		"ffn_down_exps": {"ffn_down_exps"}, "ffn_up_shexp": {"ffn_up_shexp"},
	} {
		var whole []float32
		for _, part := range parts {
			whole = append(whole, want["blk.0."+part+".weight"]...)
		}
		tolerance := 1e-4 * slices.Max(whole) // the gradients of inputs are summed in another order
		if !slices.EqualFunc(got["blk.0."+name+".weight"], whole, func(x, y float32) bool { return max(x-y, y-x) <= tolerance }) {
			t.Errorf("%s has other gradients than %v", name, parts)
		}
	}
}
