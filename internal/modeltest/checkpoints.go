package modeltest

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Checkpoint is a tiny Hugging Face checkpoint whose tokens are the bytes. It has at least two
// layers and two KV heads, and the rows of its matrices are multiples of 32 long.
type Checkpoint struct {
	Name string
	// Write writes the checkpoint into a new directory and returns its path.
	Write func(testing.TB) string
}

// Checkpoints lists a checkpoint for each model family and for each of its variants with different
// arithmetic, always in the same order. It is meant for tests that hold for every family.
func Checkpoints() []Checkpoint {
	var all []Checkpoint
	models := Families()
	for _, name := range []string{"llama", "mistral", "qwen2", "qwen3", "gpt2", "gemma3"} {
		all = append(all, Checkpoint{name, models[name].writeQuantizable})
	}
	converted := ConvertedFamilies()
	for _, name := range slices.Sorted(maps.Keys(converted)) {
		if c := converted[name]; c.File != nil { // The others repeat one of these.
			all = append(all, Checkpoint{name, c.Folder})
		}
	}
	return all
}

// writeQuantizable writes a model like t whose rows consist of whole quantization blocks.
func (t *Model) writeQuantizable(tb testing.TB) string {
	tb.Helper()
	m := *t
	m.Hidden, m.Heads, m.KVHeads, m.HeadDim, m.FFN = 64, 4, 2, 16, 96
	if m.Arch == "gpt2" {
		m.KVHeads = m.Heads
	}
	m.Fill()
	dir := tb.TempDir()
	m.Write(tb, dir)
	if err := os.WriteFile(filepath.Join(dir, "tokenizer.json"), ByteTokenizer(), 0o644); err != nil {
		tb.Fatal(err)
	}
	return dir
}
