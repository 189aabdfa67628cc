package model

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// mustOpenAny opens a model of any family until the test ends.
func mustOpenAny(t *testing.T, path string) *Checkpoint {
	t.Helper()
	ck, err := OpenAny(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ck.Close() })
	return ck
}

func wantSameTensors(t *testing.T, got, want *Checkpoint) {
	t.Helper()
	if !maps.EqualFunc(got.tensors, want.tensors, Tensor.equal) {
		t.Errorf("got tensors %v, want %v with the same values", got.Names(), want.Names())
	}
}

func wantOneWarning(t *testing.T, ck *Checkpoint, want string) {
	t.Helper()
	if got := ck.Warnings(); len(got) != 1 || !strings.Contains(got[0], want) {
		t.Errorf("got warnings %q, want one with %q", got, want)
	}
}

func TestPrefixesAndEncoders(t *testing.T) {
	qwen := modeltest.ConvertedFamilies()["qwen3_5"]
	gemma := func(testing.TB) string { return folderOf(t, modeltest.Families()["gemma3"]) }
	for _, folder := range []func(testing.TB) string{modeltest.Folder, qwen.Folder, gemma} {
		want := mustOpenAny(t, folder(t))
		for _, prefix := range []string{"", "model.model.", "model.language_model.language_model.", "backbone."} {
			dir := folder(t)
			rewrite(t, dir, renaming("model.", prefix))
			rewrite(t, dir, with(prefix+"visual.blocks.0.norm1.weight", "F32", 4))
			got := mustOpenAny(t, dir)
			wantSameTensors(t, got, want)
			if !got.Pictures() {
				t.Errorf("prefix %q: the vision encoder is not reported", prefix)
			}
		}
	}
}

func inMTP(name string, _ []int) bool { return strings.HasPrefix(name, "mtp.") }

func TestMTPInItsOwnFile(t *testing.T) {
	trunk, head := modeltest.ConvertedFamilies()["qwen3_5"], modeltest.ConvertedFamilies()["qwen3_5"]
	want := openConverted(t, trunk)
	maps.DeleteFunc(trunk.Shapes, inMTP)
	maps.DeleteFunc(head.Shapes, func(name string, _ []int) bool { return !inMTP(name, nil) })
	weights := readFile(t, head.Folder(t), weightsFile)

	dir := trunk.Folder(t)
	writeFile(t, dir, "mtp.safetensors", weights)
	wantSameTensors(t, mustOpenAny(t, dir), want)

	dir = trunk.Folder(t)
	writeFile(t, dir, indexFile, []byte(`{"weight_map":{"a":"model.safetensors","mtp.fc.weight":"extra.safetensors"}}`))
	wantOneWarning(t, mustOpenAny(t, dir), "extra.safetensors")
	writeFile(t, dir, "extra.safetensors", weights)
	wantSameTensors(t, mustOpenAny(t, dir), want)
}

func TestUnusableMTPIsLeftOut(t *testing.T) {
	c := modeltest.ConvertedFamilies()["qwen3_5_moe"]
	all := maps.Clone(c.Shapes)
	maps.DeleteFunc(c.Shapes, inMTP)
	want := openConverted(t, c)
	wantOneWarning(t, want, "no weights for it")
	for cause, change := range map[string]func(){
		"mlp.gate.weight has shape": func() { c.Shapes["mtp.layers.0.mlp.gate.weight"] = []int{9, 32} },
		"mtp.fc.weight is missing":  func() { delete(c.Shapes, "mtp.fc.weight") },
		"several MTP heads":         func() { c.Shapes["mtp.layers.1.input_layernorm.weight"] = []int{32} },
	} {
		c.Shapes = maps.Clone(all)
		change()
		got := openConverted(t, c)
		wantSameTensors(t, got, want)
		wantOneWarning(t, got, cause)
	}
}

func TestOtherHeadsGetWarnings(t *testing.T) {
	for tensor, want := range map[string]string{
		"v_head.summary.weight": "value head", "model.mtp.fc.weight": "MTP", "model.layers.2.eh_proj.weight": "MTP",
	} {
		dir := modeltest.Folder(t)
		rewrite(t, dir, with(tensor, "F32", 1, 32))
		wantOneWarning(t, mustOpen(t, dir), want)
	}
}

func TestGGUFThatLacksItsDeclaredMTP(t *testing.T) {
	for _, blocks := range []uint32{2, 3} {
		g, dir := modeltest.Drafting(), t.TempDir()
		g.Without(2, "")
		g.Set("qwen35.rope.dimension_sections", []int32{22, 21, 21, 0}) // which the engine computes
		g.Set("qwen35.block_count", blocks)
		writeFile(t, dir, "m.gguf", g.Bytes())
		ck := mustOpenAny(t, dir+"/m.gguf")
		wantOneWarning(t, ck, "MTP")
		_, known := ck.Config().Structure()
		file := ck.Parts()[0]
		if n := most(file, "qwen35.block_count"); !known || n != 2 || file.Has("qwen35.nextn_predict_layers") {
			t.Errorf("got %d blocks and a known structure: %v; want 2, true and no declared head", n, known)
		}
	}
}

func TestIndexOfAnotherModelIsIgnored(t *testing.T) {
	from, dir := modeltest.Folder(t), t.TempDir()
	writeFile(t, dir, "config.json", readFile(t, from, "config.json"))
	writeFile(t, dir, "model-00001-of-00001.safetensors", readFile(t, from, weightsFile))
	writeFile(t, dir, indexFile, []byte(`{"weight_map":{"a":"model-00001-of-00005.safetensors"}}`))
	wantSameTensors(t, mustOpen(t, dir), mustOpen(t, from))
}

func TestGemma4WithoutLayerScalar(t *testing.T) {
	c := modeltest.ConvertedFamilies()["gemma4"]
	maps.DeleteFunc(c.Shapes, func(name string, _ []int) bool { return strings.HasSuffix(name, "layer_scalar") })
	ck := openConverted(t, c)
	wantOneWarning(t, ck, "layer_scalar")
	if got := Decode(ck.tensors["blk.0.layer_output_scale.weight"].Weights()).Data; !slices.Equal(got, []float32{1}) {
		t.Errorf("got the factor %v, want 1", got)
	}
}

func TestOpenRefusesOtherPurposes(t *testing.T) {
	embedder, classifier, dir := modeltest.Folder(t), modeltest.Folder(t), t.TempDir()
	writeFile(t, embedder, "modules.json", []byte(`[{"type":"sentence_transformers.models.Pooling"}]`))
	rewrite(t, classifier, with("score.weight", "F32", 1, 32))
	g := modeltest.NewGGUF(modeltest.Families()["llama"])
	g.Tensor("output.weight").Name = "cls.output.weight"
	writeFile(t, dir, "m.gguf", g.Bytes())
	for _, path := range []string{embedder, classifier, dir + "/m.gguf"} {
		if _, err := OpenAny(path); !wrongPurpose(err) || strings.Contains(err.Error(), "--outfile") {
			t.Errorf("got %v, want a refusal for the model's purpose and no other advice", err)
		}
	}
}
