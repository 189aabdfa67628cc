package export

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// gemmaFolder returns a folder with a tiny Gemma 3.
func gemmaFolder(t *testing.T, layers int, config map[string]any) *model.Checkpoint {
	t.Helper()
	m := modeltest.Model{Arch: "gemma3_text", Layers: layers, Hidden: 32, Heads: 2, KVHeads: 1, HeadDim: 8, FFN: 32, Vocab: 256, NormEps: 1e-6, Theta: 10000, Tied: true, Window: 9, Config: config}
	m.Fill()
	dir := t.TempDir()
	m.Write(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer(), 0o600); err != nil {
		t.Fatal(err)
	}
	return openModel(t, dir)
}

// TestGemma3Windows checks that a GGUF file has the windows and the rotary base of the folder,
// where they are not what llama.cpp takes for granted.
func TestGemma3Windows(t *testing.T) {
	for _, test := range []struct {
		every int
		theta float64
	}{{2, 300}, {6, 10000}, {7, 10000}} {
		ck := gemmaFolder(t, 6, map[string]any{"sliding_window_pattern": test.every, "rope_local_base_freq": test.theta})
		path := filepath.Join(t.TempDir(), "out.gguf")
		if _, err := GGUF(path, ck, nil, GGUFOptions{}); err != nil {
			t.Fatal(err)
		}
		out := openModel(t, path)
		got, want := out.Config(), ck.Config()
		for b := range want.Layers {
			if got.Window(b) != want.Window(b) {
				t.Errorf("every %d: block %d has a window of %d, want %d", test.every, b, got.Window(b), want.Window(b))
			}
		}
		if got.LocalTheta != want.LocalTheta {
			t.Errorf("rotary base %v, want %v", got.LocalTheta, want.LocalTheta)
		}
		text := string(out.Metadata()[0].Value)
		for _, e := range out.Metadata() {
			text += e.Key + "\n"
		}
		if usual := !strings.Contains(text, "sliding_window_pattern") && !strings.Contains(text, "freq_base_swa"); usual != (test.every == 6) {
			t.Errorf("every %d: keys %s", test.every, text)
		}
	}
}

// TestGemma3Scale checks that nothing is written whose attention llama.cpp would scale otherwise.
// It knows the model of 27B by its 62 blocks.
func TestGemma3Scale(t *testing.T) {
	drop := func(blocks ...string) model.Variant {
		cand := model.Variant{}
		for _, b := range blocks {
			cand["blk."+b+".attn"], cand["blk."+b+".ffn"] = model.Replacement{Name: "drop"}, model.Replacement{Name: "drop"}
		}
		return cand
	}
	large := gemmaFolder(t, 62, map[string]any{"query_pre_attn_scalar": 16, "sliding_window_pattern": 6})
	if got := large.Config().AttentionScale; got != 1/math.Sqrt(16) {
		t.Fatalf("scale %v", got)
	}
	for name, test := range map[string]struct {
		ck   *model.Checkpoint
		cand model.Variant
		want string
	}{
		"whole":       {large, nil, ""},
		"without one": {large, drop("61"), "keep all blocks"},
		"small":       {gemmaFolder(t, 2, nil), drop("1"), ""},
		"of its own":  {gemmaFolder(t, 2, map[string]any{"query_pre_attn_scalar": 32}), nil, "write a Hugging Face checkpoint"},
	} {
		_, err := GGUFBytes(test.ck, test.cand, GGUFOptions{})
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

// TestGemma3Pictures writes the text model of a Gemma 3 that also reads pictures.
func TestGemma3Pictures(t *testing.T) {
	plain := gemmaFolder(t, 2, nil)
	text, err := plain.ReadFile("config.json")
	if err != nil {
		t.Fatal(err)
	}
	ck := gemmaFolder(t, 2, map[string]any{"model_type": "gemma3", "architectures": []string{"Gemma3ForConditionalGeneration"}, "text_config": json.RawMessage(text),
		"vision_config": map[string]int{"hidden_size": 8}})
	folder, file := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "out.gguf")
	inFolder, err := HuggingFace(folder, ck, nil, HFOptions{Dtype: "F32"})
	if err != nil {
		t.Fatal(err)
	}
	inFile, err := GGUF(file, ck, nil, GGUFOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(inFolder.Notes, textOnly) || !slices.Contains(inFile.Notes, noPictures) {
		t.Errorf("notes %q and %q", inFolder.Notes, inFile.Notes)
	}
	for _, path := range []string{folder, file} {
		out := openModel(t, path)
		if out.Pictures() || out.Config().Arch != "gemma3_text" || !slices.Equal(out.Names(), plain.Names()) {
			t.Errorf("%s: %+v", path, out.Config())
		}
	}
}
