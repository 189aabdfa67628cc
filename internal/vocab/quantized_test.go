package vocab

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestQuantizedOutputLayersArePruned(t *testing.T) {
	for _, method := range []string{"gptq", "awq", "compressed-tensors"} {
		dir := modeltest.Multilingual(t, false)
		modeltest.Quantize(t, dir, method, `proj|lm_head`, nil)
		ck := open(t, dir)
		kept := must(Complete(ck, everyFifth))
		pruned := written(t, Cut{Model: ck, Kept: kept})
		require.Equal(t, method, pruned.Quantization())
		before := model.Decode(must(ck.Tensor(model.Head)).Weights()).Data
		var want []float32
		for _, id := range kept {
			want = append(want, before[id*ck.Config().Hidden:][:ck.Config().Hidden]...)
		}
		require.Equal(t, want, model.Decode(must(pruned.Tensor(model.Head)).Weights()).Data, method)
	}
}

func TestQuantizationSettingsAreCopied(t *testing.T) {
	dir := modeltest.Multilingual(t, false)
	modeltest.Quantize(t, dir, "gptq", `proj`, nil)
	settings := []byte(`{"bits": 4}`)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "quantize_config.json"), settings, 0o644))
	ck := open(t, dir)
	pruned := written(t, Cut{Model: ck, Kept: must(Complete(ck, everyFifth))})
	require.Equal(t, settings, must(pruned.ReadFile("quantize_config.json")))
}
