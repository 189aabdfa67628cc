package export

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// TestRelabel gives a file that somebody else has labelled our keys, in parts.
func TestRelabel(t *testing.T) {
	source := modeltest.Mixture()
	for key, value := range map[string]any{"general.quantized_by": "somebody", "general.base_model.1.name": "ancestor", "quantize.imatrix.file": "/home/somebody/x", "general.license.link": "old"} {
		source.Set(key, value)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "source.gguf"), source.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
	open := func(path string) *model.Checkpoint {
		ck, err := model.OpenAny(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ck.Close() })
		return ck
	}
	from := open(filepath.Join(dir, "source.gguf"))
	label := Label{Name: "n", Preset: "Q3_K_S", Origin: Origin{BaseModel: "o/n", License: "mit", Tags: []string{"safetensors", "chat", "base_model:x"}}}
	res, err := Relabel(filepath.Join(dir, "n.gguf"), from, label, GGUFOptions{Split: from.FileBytes() / 2})
	if err != nil || len(res.Files) < 2 {
		t.Fatalf("%v, %v", res.Files, err)
	}
	to := open(res.Files[0])
	meta := to.Metadata()
	for key, want := range map[string]string{"general.name": "n", "general.license": "mit", "general.base_model.0.repo_url": "https://huggingface.co/o/n",
		"general.quantized_by": "", "general.base_model.1.name": "", "quantize.imatrix.file": "", "general.license.link": ""} {
		if got := meta.String(key); got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	if tags := meta.Strings("general.tags"); !slices.Equal(tags, []string{"paretopress", "gguf", "chat"}) {
		t.Errorf("tags %v", tags)
	}
	if n, err := to.Parts()[0].Int("general.file_type", 0); n != 11 || err != nil {
		t.Errorf("general.file_type is %d, want Q3_K_S's 11: %v", n, err)
	}
	var copied []gguf.Tensor
	for _, part := range to.Parts() {
		copied = append(copied, part.Tensors...)
	}
	if !slices.EqualFunc(copied, from.Parts()[0].Tensors, func(a, b gguf.Tensor) bool {
		return a.Name == b.Name && a.Type == b.Type && bytes.Equal(a.Data, b.Data)
	}) {
		t.Error("the tensors have changed")
	}
	whole, err := Relabel(filepath.Join(dir, "whole.gguf"), to, label, GGUFOptions{})
	if err != nil || len(whole.Files) != 1 || whole.Bytes > from.FileBytes()+label.Bytes() {
		t.Errorf("joined again: %v with %d bytes, from %d and a label of %d: %v", whole.Files, whole.Bytes, from.FileBytes(), label.Bytes(), err)
	}
}

func TestEveryPresetHasAFileType(t *testing.T) {
	for _, name := range PresetNames() {
		if presetFileTypes[name] == 0 {
			t.Errorf("%s has no number in general.file_type", name)
		}
	}
}
