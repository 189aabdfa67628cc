package importer

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// TestConverterLayouts imports each of two files of one model into the other. They differ only in
// which tensors are joined or left out, so every level must equal the model's own matrix.
func TestConverterLayouts(t *testing.T) {
	without := func(prefix string) func([]gguf.Tensor) []gguf.Tensor {
		return func(tensors []gguf.Tensor) []gguf.Tensor {
			return slices.DeleteFunc(tensors, func(t gguf.Tensor) bool { return strings.HasPrefix(t.Name, prefix) })
		}
	}
	withUnusedKeys := func(tensors []gguf.Tensor) []gguf.Tensor {
		tensors = without("blk.5.attn_k")(tensors)
		for _, t := range tensors {
			if rest, ok := strings.CutPrefix(t.Name, "blk.1.attn_k"); ok {
				t.Name = "blk.5.attn_k" + rest
				tensors = append(tensors, t)
			}
		}
		return tensors
	}
	for _, test := range []struct {
		name, family string
		edit         func([]gguf.Tensor) []gguf.Tensor
	}{
		{"joined gate", "qwen3_5", modeltest.Join("attn_qkv_gate", "attn_qkv", "attn_gate")},
		{"joined decay", "qwen3_5", modeltest.Join("ssm_beta_alpha", "ssm_beta", "ssm_alpha")},
		{"fused attention", "qwen3_5", modeltest.Join("attn_qkv", "attn_q", "attn_k", "attn_v")},
		{"fused experts", "qwen3_5_moe", modeltest.Join("ffn_gate_up_exps", "ffn_gate_exps", "ffn_up_exps")},
		{"no MTP head", "qwen3_5", without("blk.4.")},
		{"unused keys", "gemma4", withUnusedKeys},
	} {
		t.Run(test.name, func(t *testing.T) {
			source := openModel(t, modeltest.ConvertedFamilies()[test.family].Folder(t))
			plain := theirGGUF(t, source, "Q8_0.gguf", packed.Q8_0, 1)
			edited := fileOf(t, "Q8_0.gguf", modeltest.EditGGUF(t, runtest.ReadFile(t, plain), test.edit))
			require.NotEqual(t, len(tensorsOf(t, plain)), len(tensorsOf(t, edited)))
			for own, theirs := range map[string]string{plain: edited, edited: plain} {
				ck, got := openModel(t, own), 0
				f, err := openGGUF(ck, "x", theirs)
				require.NoError(t, err)
				require.NoError(t, f.read(func(m model.Module, _ level.Level, w packed.Matrix) error {
					require.True(t, slices.Equal(scaled(t, ck, m.Name, 1).Data, model.Decode(w).Data), m.Name)
					got++
					return nil
				}))
				require.GreaterOrEqual(t, got, len(ck.Config().Matrices())-len(ck.Config().Idle()))
			}
		})
	}
}
