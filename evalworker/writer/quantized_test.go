package writer

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// withTwoExperts exports a checkpoint with its experts 1 and 3. The export compares their weights.
func withTwoExperts(t *testing.T, dir string) (source, written *model.Checkpoint, res Result) {
	open := func(path string) *model.Checkpoint {
		ck, err := model.Open(path)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, ck.Close()) })
		return ck
	}
	source = open(dir)
	keep := map[int][]int{}
	for b := range source.Config().Layers {
		keep[b] = []int{1, 3}
	}
	in := Input{Format: FormatHuggingFace, Experts: 2, Out: filepath.Join(t.TempDir(), "out")}
	choose := func() (map[int][]int, []string, error) { return keep, nil, nil }
	res, err := WriteExperts(t.Context(), source, in, choose, func(payload.Progress) {})
	require.NoError(t, err)
	return source, open(in.Out), res
}

func TestFewerExpertsStayQuantized(t *testing.T) {
	for _, c := range []struct{ family, method, pattern string }{
		{"mixtral", "gptq", `proj|experts`},
		{"qwen3_moe", "awq", `proj`},
		{"qwen3_5_moe", "fp8", `experts`},
		{"granitemoe", "fp8", `_linear|router`},
		{"gemma4_moe", "fp8", `experts`},
		{"qwen3_vl_moe", "compressed-tensors", `self_attn`},
	} {
		t.Run(c.family, func(t *testing.T) {
			dir := modeltest.ConvertedFamilies()[c.family].Folder(t)
			modeltest.Quantize(t, dir, c.method, c.pattern, nil)
			source, written, _ := withTwoExperts(t, dir)
			require.Equal(t, c.method, written.Quantization())
			require.Equal(t, 2, written.Config().Experts.Count)
			require.Equal(t, source.Config().MTPLayers, written.Config().MTPLayers)
			require.Less(t, written.FileBytes(), source.FileBytes())
		})
	}
}

func TestSettingsFollowRenumberedExperts(t *testing.T) {
	const experts = "model.layers.0.mlp.experts."
	dir := modeltest.ConvertedFamilies()["qwen3_moe"].Folder(t)
	ignored := []string{experts + "0.up_proj", experts + "3.down_proj", "lm_head"}
	modeltest.Quantize(t, dir, "compressed-tensors", `self_attn`, map[string]any{"ignore": ignored})
	_, written, _ := withTwoExperts(t, dir)
	config, err := written.ReadFile("config.json")
	require.NoError(t, err)
	require.Contains(t, strings.Join(strings.Fields(string(config)), ""), `"ignore":["`+experts+`1.down_proj","lm_head"]`)
}

func TestPackedRouterIsDecodedWithNote(t *testing.T) {
	dir := modeltest.ConvertedFamilies()["mixtral"].Folder(t)
	modeltest.Quantize(t, dir, "gptq", `block_sparse_moe`, nil)
	_, written, res := withTwoExperts(t, dir)
	require.Empty(t, written.Quantization())
	require.Contains(t, strings.Join(res.Notes, "\n"), "gate.qweight packs several experts together")
}
