package hub

import (
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/model/gguf"
)

func TestEmbedderIsRefusedBeforeItsWeights(t *testing.T) {
	var meta gguf.Metadata
	meta.Set("general.architecture", "qwen3")
	meta.Set("qwen3.pooling_type", uint32(3))
	files := smallModel()
	files["modules.json"] = `[{"type":"sentence_transformers.models.Pooling"}]`
	files["m.gguf"] = string(gguf.Header(meta, nil))
	w, _ := newTestHub(t)
	w.CheckConfig = func([]byte) error { return nil }
	w.Commit("o/n", files)
	for _, ref := range []string{"hf:o/n", "hf:o/n/m.gguf"} {
		_, err := w.Fetch(t.Context(), parse(t, ref), nil)
		wantError(t, err, true, "o/n", "embedding model")
	}
	got := strings.Join(tree(t, w.repo("snapshots")), " ")
	if strings.Contains(got, ".safetensors") || strings.Contains(got, ".gguf") {
		t.Errorf("downloaded %s, want no weights", got)
	}
}

func TestFetchFindsAllWeights(t *testing.T) {
	for _, test := range []struct {
		index string
		files []string
	}{
		{`"a":"model.safetensors","b":"extra.safetensors"`, []string{weightsFile, "extra.safetensors"}},
		{`"a":"old.safetensors"`, []string{weightsFile, "model_mtp.safetensors"}},
		{`"a":"model-00001-of-00005.safetensors"`, []string{"model-00001-of-00001.safetensors"}},
	} {
		files := map[string]string{configFile: "{}", indexFile: `{"weight_map":{` + test.index + `}}`}
		for _, name := range test.files {
			files[name] = name
		}
		w, _ := newTestHub(t)
		w.Commit("o/n", files)
		got := tree(t, w.fetch(t, "hf:o/n").Path)
		if len(got) != len(files) {
			t.Errorf("fetched %q, want %q", got, slices.Concat(test.files, []string{configFile, indexFile}))
		}
	}
}
