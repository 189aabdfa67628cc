package export

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// withFP8 writes a model in which every number of one module is 1.5 in F8_E4M3, with some scales.
func withFP8(t *testing.T, g *modeltest.GGUF, module string, scales []float32) string {
	t.Helper()
	data := modeltest.EditGGUF(t, g.Bytes(), func(tensors []gguf.Tensor) []gguf.Tensor {
		w := &tensors[slices.IndexFunc(tensors, func(t gguf.Tensor) bool { return t.Name == module+".weight" })]
		w.Type, w.Data = packed.F8E4M3, slices.Repeat([]byte{0x3c}, len(w.Data)/w.Type.BlockBytes()*w.Type.Block())
		for _, suffix := range []string{".scale", ".input_scale"} {
			tensors = append(tensors, gguf.Tensor{Name: module + suffix, Shape: []int{len(scales)}, Data: packed.F32.AppendFloats(nil, scales)})
		}
		return tensors
	})
	path := filepath.Join(t.TempDir(), "fp8.gguf")
	require.NoError(t, os.WriteFile(path, data, 0o644))
	return path
}

// The scale of an FP8 matrix must be applied exactly once, in the source and in all that is written.
func TestFP8Source(t *testing.T) {
	llama := modeltest.Families()["llama"]
	llama.FFN = 64
	llama.Fill()
	const experts = "blk.0.ffn_up_exps"
	for unit, test := range map[string]struct {
		file   *modeltest.GGUF
		module string
		scales []float32
	}{
		"model.layers.0.mlp.down_proj": {modeltest.NewGGUF(llama), "blk.0.ffn_down", []float32{0.25}},
		experts + ".weight":            {modeltest.KnownMixture(), experts, []float32{0.25, 3}},
	} {
		source, dir := withFP8(t, test.file, test.module, test.scales), t.TempDir()
		ck := openForMLX(t, source)
		copied, plain, quantized := filepath.Join(dir, "copied"), filepath.Join(dir, "plain"), filepath.Join(dir, "quantized")
		_, err := GGUF(copied, ck, nil, GGUFOptions{})
		require.NoError(t, err)
		_, err = PlainGGUF(plain, ck, packed.F32)
		require.NoError(t, err)
		_, err = RoundGGUF(quantized, ck, level.Assignment{unit: eightBits}, GGUFOptions{})
		require.NoError(t, err)
		for _, path := range []string{source, copied, plain, quantized} {
			back := openForMLX(t, path)
			_, known := back.Config().Structure()
			require.True(t, known, "%s has a tensor that is no part of the model", path)
			w, err := model.Dense(back, unit)
			require.NoError(t, err)
			values := model.Decode(w).Data
			for i, got := range values {
				require.InEpsilon(t, 1.5*test.scales[i*len(test.scales)/len(values)], got, 1e-3, path)
			}
		}
	}
}

func TestFP8ScaleOfAnotherShape(t *testing.T) {
	_, err := model.OpenAny(withFP8(t, modeltest.KnownMixture(), "blk.0.ffn_up_exps", []float32{1, 2, 3}))
	require.ErrorContains(t, err, "blk.0.ffn_up_exps.scale has type f32 and shape [3], want 2 factors")
}
