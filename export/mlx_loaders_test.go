package export

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// objectIn returns an object at the top level of a JSON file.
func objectIn(t *testing.T, dir, file, key string) (object map[string]any) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, file))
	require.NoError(t, err)
	var all map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(data, &all))
	require.NoError(t, json.Unmarshal(all[key], &object), key)
	return object
}

func TestMLXNestsQwen35(t *testing.T) {
	for _, family := range []string{"qwen3_5", "qwen3_5_moe"} {
		dir := filepath.Join(t.TempDir(), "mlx")
		_, err := MLX(dir, openForMLX(t, modeltest.ConvertedFamilies()[family].Folder(t)), nil, MLXOptions{})
		require.NoError(t, err)
		text := objectIn(t, dir, "config.json", "text_config")
		require.Equal(t, family+"_text", text["model_type"])
		require.Contains(t, text["rope_parameters"], "mrope_section")
	}
}

func TestMLXTiedHeadOfGemma3(t *testing.T) {
	ck := openForMLX(t, mlxSources(t)["gemma3"])
	l, err := level.Parse("rtn-6b-g32-bf16")
	require.NoError(t, err)
	c := ck.Config()
	w, err := l.Build(make([]float32, c.Vocab*c.Hidden), c.Vocab, c.Hidden, nil)
	require.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "mlx")
	_, err = MLX(dir, ck, model.Variant{c.EmbeddingUnit(): {Name: l.String(), Weights: w}}, MLXOptions{ShardBytes: 200_000})
	require.NoError(t, err)

	quantization := objectIn(t, dir, "config.json", "quantization")
	require.Equal(t, quantization["model.embed_tokens"], quantization["lm_head"])
	files := objectIn(t, dir, "model.safetensors.index.json", "weight_map")
	require.Equal(t, tiedHeadFile, files["lm_head.scales"])
	require.Equal(t, tiedHeadFile, files["lm_head.biases"])
	require.NotContains(t, files, "lm_head.weight")
	require.True(t, openForMLX(t, dir).Config().TieEmbeddings)
}

// Every tensor that a fold changes must be written with the fold, including routers and norms.
func TestMLXOfFoldedModel(t *testing.T) {
	for family, source := range mlxSources(t) {
		ck, fold := openForMLX(t, source), model.Fold{}
		for norm := range ck.Config().Foldable() {
			fold[norm] = map[int]int{3: 2}
		}
		folded, err := ck.WithFold(fold)
		require.NoError(t, err)
		dir := filepath.Join(t.TempDir(), "mlx")
		_, err = MLX(dir, folded, nil, MLXOptions{})
		require.NoError(t, err)
		back := openForMLX(t, dir)
		for _, name := range back.Names() {
			want, err := folded.Tensor(name)
			require.NoError(t, err)
			if !want.Folded() {
				continue
			}
			got, err := back.Tensor(name)
			require.NoError(t, err)
			x := model.Decode(want.Weights()).Data[3]
			require.InDelta(t, x, model.Decode(got.Weights()).Data[3], float64(max(1, x, -x))/128, "%s: %s", family, name)
		}
	}
}

func TestMLXGraniteNeedsNoEmbeddingMultiplier(t *testing.T) {
	ck, dir := openForMLX(t, modeltest.ConvertedFamilies()["granitemoe"].Folder(t)), filepath.Join(t.TempDir(), "mlx")
	_, err := MLX(dir, ck, nil, MLXOptions{})
	require.NoError(t, err)
	source, _ := ck.Config().Structure()
	got, _ := openForMLX(t, dir).Config().Structure()
	require.EqualValues(t, 12, source.EmbeddingScale)
	require.EqualValues(t, 1, got.EmbeddingScale)
	require.InEpsilon(t, source.ResidualScale/12, got.ResidualScale, 1e-6)
	require.InEpsilon(t, source.NormEps/144, got.NormEps, 1e-6)
}
