package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestExportReportsTheSavingOfItsFiles(t *testing.T) {
	oneThread(t)
	env, source, out := dataEnv(t), modeltest.Multilingual(t, false), filepath.Join(t.TempDir(), "out")
	modeltest.Quantize(t, source, "gptq", `proj`, nil)
	size := func(path ...string) float64 {
		info, err := os.Stat(filepath.Join(path...))
		require.NoError(t, err)
		return float64(info.Size())
	}
	saved := func(args ...string) any {
		args = append([]string{"export", source, "--languages", "en", "--max-seqs", "1", "--seq-len", "16"}, args...)
		return object(t, env, args...)["saving"].(map[string]any)["saved_bytes"]
	}
	before := size(source, "model.safetensors")
	checkpoint, file := saved("--format", "hf", "--out", out), saved("--out", out+".gguf")
	require.Equal(t, before-size(out, "model.safetensors"), checkpoint)
	require.Equal(t, before-size(out+".gguf"), file)
	require.Equal(t, "gptq", quantizationOf(t, out))
}

func quantizationOf(t *testing.T, path string) string {
	ck, err := model.Open(path)
	require.NoError(t, err)
	require.NoError(t, ck.Close())
	return ck.Quantization()
}
