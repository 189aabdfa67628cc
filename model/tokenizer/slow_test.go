package tokenizer

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/fault"
)

// slowFiles returns vocab.json and merges.txt with the content of a tokenizer.json, whose added
// tokens are in added_tokens.json.
func slowFiles(t *testing.T, path, class string) map[string][]byte {
	t.Helper()
	var j tokenizerJSON
	if err := json.Unmarshal(readFile(t, path), &j); err != nil {
		t.Fatal(err)
	}
	merges, added := "#version: 0.2\n", map[string]int64{}
	for _, m := range j.Model.Merges {
		merges += m[0] + " " + m[1] + "\n"
	}
	for _, a := range j.Added {
		added[a.Content] = a.ID
		delete(j.Model.Vocab, a.Content)
	}
	return map[string][]byte{
		"vocab.json": []byte(asJSON(t, j.Model.Vocab)), "merges.txt": []byte(merges), "added_tokens.json": []byte(asJSON(t, added)),
		"tokenizer_config.json": fmt.Appendf(nil, `{"tokenizer_class":%q}`, class),
	}
}

// TestSlow compares tokenizers without tokenizer.json with the same ones that have it.
func TestSlow(t *testing.T) {
	var cases []tokenCase
	if err := json.Unmarshal(readFile(t, filepath.Join(tokenizerFolder, "cases.json")), &cases); err != nil {
		t.Fatal(err)
	}
	for kind, class := range map[string]string{"qwen2": "Qwen2Tokenizer", "qwen35": "Qwen2Tokenizer", "gpt2": "GPT2TokenizerFast"} {
		f := folder(720, slowFiles(t, filepath.Join(tokenizerFolder, kind+".json"), class))
		if kind == "qwen35" {
			f.Arch = "qwen3_5_text"
		}
		tok, err := f.Tokenizer()
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range cases {
			if got := tok.Encode(c.bytes(t)); !slices.Equal(got, c.IDs[kind]) {
				t.Errorf("%s: %.80q gives %v, want %v", kind, c.bytes(t), got, c.IDs[kind])
			}
		}
		if v, err := f.Vocabulary(); err != nil || v.NFC != (kind != "gpt2") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

// TestSlowSpecial checks the numbers of special tokens.
func TestSlowSpecial(t *testing.T) {
	files := map[string][]byte{
		"vocab.json": []byte(`{"a":0,"b":1,"ab":2,"<|end|>":3}`), "merges.txt": []byte("a b\n"),
		"tokenizer_config.json": []byte(`{"eos_token":"<|end|>","pad_token":{"content":"<|pad|>"},"unk_token":null,"added_tokens_decoder":{"4":{"content":"<|x|>","special":true}}}`),
	}
	f := folder(8, files)
	f.Arch = "qwen2"
	tok, err := f.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	if got := tok.Encode([]byte("ab<|x|>ba<|pad|><|end|>")); !slices.Equal(got, []int32{2, 4, 1, 0, 5, 3}) {
		t.Errorf("got %v", got)
	}
	f.Arch = "llama"
	if _, err := f.Tokenizer(); !errors.Is(err, fault.ErrUnsupported) || !strings.Contains(err.Error(), "tokenizer_class") {
		t.Errorf("a class that is not known: %v", err)
	}
}
