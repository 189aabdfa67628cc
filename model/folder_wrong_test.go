package model

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWrongFolder checks that errors say what a folder is, and what to give instead.
func TestWrongFolder(t *testing.T) {
	const pointerText = pointer + "v1\noid sha256:1234\nsize 5\n"
	for want, files := range map[string]map[string]string{
		"it is an adapter of o/n; merge":                        {"adapter_config.json": `{"base_model_name_or_path":"o/n"}`, "adapter_model.safetensors": "x"},
		"/a.gguf, the first of 2":                               {"a.gguf": "x", "b.gguf": "x"},
		"the model is in":                                       {"snapshots/0123abc/config.json": "{}"},
		"/checkpoint-9":                                         {"checkpoint-9/config.json": "{}"},
		"but pytorch_model.bin, which is not read":              {"config.json": "{" + llamaJSON + "}", "pytorch_model.bin": "x"},
		"config.json: the file is only a Git LFS pointer":       {"config.json": pointerText},
		"model.safetensors: the file is only a Git LFS pointer": {"config.json": "{" + llamaJSON + "}", "model.safetensors": pointerText},
	} {
		dir := t.TempDir()
		for name, text := range files {
			if err := os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755); err != nil {
				t.Fatal(err)
			}
			writeFile(t, dir, name, []byte(text))
		}
		_, err := Open(dir)
		if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v, want %q", err, want)
		}
	}
	dir := folderOf(t, small())
	writeFile(t, dir, "tokenizer.json", []byte(pointerText))
	if _, err := Open(dir); err == nil || !strings.Contains(err.Error(), "git lfs pull") {
		t.Errorf("a pointer for the tokenizer: %v", err)
	}
}
