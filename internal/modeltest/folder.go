package modeltest

import (
	"encoding/json"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Folder returns a new folder with a tiny random Llama of two layers whose tokens are the bytes: 32
// hidden features, 64 channels, tied embeddings, 64 positions.
func Folder(tb testing.TB) string {
	tb.Helper()
	return FolderOf(tb, Model{Layers: 2, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64})
}

// FolderWithHugeInputs is like [Folder], but one input of the first down_proj is so large that the
// sum of its block overflows 16 bits. Its weights are as much smaller, so the model is the same.
func FolderWithHugeInputs(tb testing.TB) string {
	tb.Helper()
	const hidden, ffn, factor = 32, 64, 1 << 15
	return FolderOf(tb, Model{Layers: 2, Hidden: hidden, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: ffn}, func(weights map[string][]float32) {
		for i := range hidden {
			weights["model.layers.0.mlp.up_proj.weight"][i] *= factor
			weights["model.layers.0.mlp.down_proj.weight"][i*ffn] /= factor
		}
	})
}

// FolderOf is like [Folder], but the model has the given dimensions, and its weights are changed by
// the given functions.
func FolderOf(tb testing.TB, m Model, changes ...func(weights map[string][]float32)) string {
	tb.Helper()
	m.Arch, m.Vocab, m.NormEps, m.Theta, m.Tied, m.Positions = "llama", 256, 1e-5, 10000, true, 64
	m.Fill()
	for name, w := range m.Weights { // scale every matrix to the size of the query weights, so that each sub-block matters
		factor := float32(1)
		switch part := name[strings.LastIndexByte(strings.TrimSuffix(name, ".weight"), '.')+1:]; part {
		case "embed_tokens.weight":
			factor = float32(2 / math.Sqrt(float64(m.Hidden)))
		case "v_proj.weight", "o_proj.weight", "gate_proj.weight", "up_proj.weight", "down_proj.weight":
			factor = 2
		}
		for i := range w {
			w[i] *= factor
		}
	}
	for _, change := range changes {
		change(m.Weights)
	}
	dir := tb.TempDir()
	m.Write(tb, dir)
	if err := os.WriteFile(filepath.Join(dir, "tokenizer.json"), ByteTokenizer(), 0o644); err != nil {
		tb.Fatal(err)
	}
	return dir
}

// ByteTokenizer returns a tokenizer.json whose tokens are the bytes.
func ByteTokenizer() []byte {
	vocab := map[string]int{}
	other := rune(256)
	for b := range 256 { // GPT-2's printable stand-ins for bytes
		r := rune(b)
		if !(b >= '!' && b <= '~' || b >= 0xa1 && b <= 0xac || b >= 0xae) {
			r = other
			other++
		}
		vocab[string(r)] = b
	}
	data, err := json.Marshal(map[string]any{
		"version": "1.0", "added_tokens": []any{},
		"pre_tokenizer": map[string]any{"type": "ByteLevel", "add_prefix_space": false, "trim_offsets": true, "use_regex": true},
		"decoder":       map[string]any{"type": "ByteLevel", "add_prefix_space": true, "trim_offsets": true, "use_regex": true},
		"model":         map[string]any{"type": "BPE", "vocab": vocab, "merges": []any{}},
	})
	if err != nil {
		panic(err) // cannot fail: the value is fixed
	}
	return data
}

// Prose returns n bytes of English words.
func Prose(n int) []byte {
	rng := rand.New(rand.NewPCG(1, 2))
	words := strings.Fields("light is refracted by the second prism and the colours of its rays are not changed at all")
	var b strings.Builder
	for b.Len() < n {
		b.WriteString(words[rng.IntN(len(words))] + " ")
	}
	return []byte(b.String()[:n])
}

// Chat returns the folder of a tiny model with a chat template, and a file with a text for it of
// some 30 windows of 64 tokens.
func Chat(t testing.TB) (folder, text string) {
	t.Helper()
	folder = FolderOf(t, Model{Layers: 3, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 64, Config: map[string]any{"max_position_embeddings": 128}})
	text = filepath.Join(t.TempDir(), "text")
	template := `{% for m in messages %}{{ m.role }}: {{ m.content }}{% endfor %}`
	if err := errors.Join(os.WriteFile(filepath.Join(folder, "chat_template.jinja"), []byte(template), 0o644), os.WriteFile(text, Prose(4096), 0o644)); err != nil {
		t.Fatal(err)
	}
	return folder, text
}
