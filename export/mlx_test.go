package export

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// mlxSources returns a tiny folder of each family, most of whose rows have whole groups.
func mlxSources(t *testing.T) map[string]string {
	all := map[string]string{}
	for name, c := range modeltest.ConvertedFamilies() {
		all[name] = c.Folder(t)
	}
	for name, m := range modeltest.Families() {
		if m.Hidden, m.Heads, m.KVHeads, m.HeadDim, m.FFN = 64, 4, 2, 16, 256; name == "gpt2" {
			m.KVHeads = 4
		}
		m.Fill()
		all[name] = t.TempDir()
		m.Write(t, all[name])
	}
	return all
}

func openForMLX(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

// mlxNames are tensors that mlx-lm's models have under other names or in other shapes than
// transformers'. bench/peers/check_mlx.py has mlx-lm itself load all families.
var mlxNames = map[string][]string{
	"gpt2":        {"model.wte.scales", "model.h.0.attn.c_attn.biases"},
	"granitemoe":  {"model.layers.0.block_sparse_moe.switch_mlp.up_proj.scales", "model.layers.0.block_sparse_moe.router.layer.weight"},
	"mixtral":     {"model.layers.0.block_sparse_moe.switch_mlp.gate_proj.scales", "model.layers.0.block_sparse_moe.gate.weight"},
	"qwen3_moe":   {"model.layers.0.mlp.switch_mlp.down_proj.weight"},
	"qwen3_5_moe": {"language_model.model.layers.0.linear_attn.out_proj.scales", "language_model.model.layers.0.linear_attn.A_log", "language_model.lm_head.scales"},
	"gemma4_moe":  {"model.layers.0.experts.switch_glu.up_proj.scales"},
}

// Every matrix of a folder must read back as its level, bit for bit, whatever its family does to
// rows and columns, and the file must have the size that a search has counted.
func TestMLXRoundTrip(t *testing.T) {
	for name, source := range mlxSources(t) {
		t.Run(name, func(t *testing.T) {
			ck := openForMLX(t, source)
			sizes, err := MLXBytes(ck)
			require.NoError(t, err)
			cand, bytes := model.Variant{}, sizes.Fixed
			for i, m := range ck.Config().Matrices() {
				layout, err := sizes.Layout(fmt.Sprintf("%db-g%d", packed.AffineBits[i%6], 32<<(i%2)))
				require.NoError(t, err)
				n, unfit := sizes.Unit(m.Name, layout)
				if unfit != nil {
					layout.Group = 32
					n, unfit = sizes.Unit(m.Name, layout)
				}
				if unfit != nil || !sizes.Has(m.Name) || i == 4 {
					bytes += sizes.Dense(m.Name)
					continue
				}
				l, err := level.Parse("rtn-" + layout.String())
				require.NoError(t, err)
				dense, err := model.Dense(ck, m.Name)
				require.NoError(t, err)
				w, err := l.Build(model.Decode(dense).Data, m.Rows, m.Cols, nil)
				require.NoError(t, err)
				cand[m.Name], bytes = model.Replacement{Name: l.String(), Weights: w}, bytes+n
			}
			dir := filepath.Join(t.TempDir(), "mlx")
			_, err = MLX(dir, ck, cand, MLXOptions{})
			require.NoError(t, err)

			data, err := os.ReadFile(filepath.Join(dir, "model.safetensors"))
			require.NoError(t, err)
			head, _ := os.ReadFile(filepath.Join(dir, tiedHeadFile)) // only Gemma 3 has it
			require.EqualValues(t, bytes, len(data)+len(head))
			metadata, tensors, err := safetensors.Parse(data)
			require.NoError(t, err)
			require.Equal(t, "mlx", metadata["format"])
			var names []string
			for _, tensor := range tensors {
				names = append(names, tensor.Name)
			}
			require.Subset(t, names, mlxNames[name])

			back := openForMLX(t, dir)
			require.Empty(t, back.Warnings())
			require.False(t, back.Pictures())
			require.Len(t, back.Config().Matrices(), len(ck.Config().Matrices())-len(ck.Config().Idle()))
			for _, spec := range back.Config().Tensors() {
				got, err := back.Tensor(spec.Name)
				require.NoError(t, err)
				want, err := ck.Tensor(spec.Name)
				require.NoError(t, err)
				if level, ok := cand[unitOf(ck, spec.Name)]; ok {
					require.Equal(t, model.Decode(level.Weights), model.Decode(got.Weights()), spec.Name)
					continue
				}
				values := model.Decode(got.Weights()).Data
				for i, x := range model.Decode(want.Weights()).Data {
					if d := values[i] - x; max(d, -d) > max(1, x, -x)/128 { // rounded to 16 bits
						t.Fatalf("%s: number %d is %v, want %v", spec.Name, i, values[i], x)
					}
				}
			}
		})
	}
}

// unitOf returns the name of the unit that a tensor would be.
func unitOf(ck *model.Checkpoint, tensor string) string {
	if ck.Config().GGUFLayout() {
		return tensor
	}
	return strings.TrimSuffix(tensor, ".weight")
}

func TestMLXSettings(t *testing.T) {
	ck := openForMLX(t, modeltest.Folder(t))
	const unit = "model.layers.1.mlp.down_proj"
	with := func(name string) model.Variant {
		l, err := level.Parse(name)
		require.NoError(t, err)
		w, err := l.Build(make([]float32, 32*64), 32, 64, nil)
		require.NoError(t, err)
		return model.Variant{unit: {Name: name, Weights: w}}
	}
	dir := filepath.Join(t.TempDir(), "mlx")
	for want, cand := range map[string]model.Variant{
		"MLX loads levels like cd-4b-g64-f16":      with("q4_0"),
		"use levels that end in -f16":              with("rtn-4b-g64-bf16"),
		"cannot have dropped or narrowed matrices": {"model.layers.1.mlp": {Name: "drop"}},
	} {
		_, err := MLX(dir, ck, cand, MLXOptions{Dtype: "F16"})
		require.ErrorContains(t, err, want)
		require.NoDirExists(t, dir)
	}
	_, err := MLX(dir, ck, with("rtn-3b-g64-f16"), MLXOptions{Dtype: "F16"})
	require.NoError(t, err)
	data, err := os.ReadFile(filepath.Join(dir, "config.json"))
	require.NoError(t, err)
	var config map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(data, &config))
	require.JSONEq(t, `{"group_size": 64, "bits": 3, "mode": "affine", "`+unit+`": {"group_size": 64, "bits": 3, "mode": "affine"}}`, string(config["quantization"]))
	require.JSONEq(t, "true", string(config["tie_word_embeddings"]))

	// A folder for transformers that is made of it must not claim to be quantized.
	plain := filepath.Join(t.TempDir(), "hf")
	_, err = HuggingFace(plain, openForMLX(t, dir), nil, HFOptions{})
	require.NoError(t, err)
	data, err = os.ReadFile(filepath.Join(plain, "config.json"))
	require.NoError(t, err)
	require.NotContains(t, string(data), "quantization")
}
