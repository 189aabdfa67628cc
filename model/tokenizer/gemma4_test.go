package tokenizer

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// gemma4Folder returns a folder of Gemma 4 with pairs of replacements made in its tokenizer.json.
func gemma4Folder(t *testing.T, replace ...string) *Folder {
	t.Helper()
	text := string(readFile(t, filepath.Join(spmFolder(), "gemma4.json")))
	f := folder(832, map[string][]byte{
		"tokenizer.json":        []byte(strings.NewReplacer(replace...).Replace(text)),
		"tokenizer_config.json": []byte(`{"bos_token":"<bos>","eos_token":"<turn|>","mask_token":"<mask>"}`),
	})
	f.Arch = "gemma4_unified"
	return f
}

// TestGemma4Tokens compares with the reference tokenizer, from a folder to GGUF and back.
func TestGemma4Tokens(t *testing.T) {
	f := gemma4Folder(t)
	v, err := f.Vocabulary()
	if err != nil {
		t.Fatal(err)
	}
	g := asGGUF(t, v)
	g.File = g.File.With(map[string]any{"tokenizer.ggml.add_bos_token": false}) // llama.cpp ignores it
	w, err := g.Vocabulary()
	if err != nil {
		t.Fatal(err)
	}
	if a, b := asJSON(t, v), asJSON(t, w); a != b {
		t.Errorf("from GGUF comes a vocabulary that ends in\n%s, want\n%s", b[len(b)-200:], a[len(a)-200:])
	}
	made, err := w.TokenizerJSON()
	if err != nil {
		t.Fatal(err)
	}
	for name, read := range map[string]func() (*Tokenizer, error){
		"folder": f.Tokenizer, "GGUF": g.Tokenizer, "back": func() (*Tokenizer, error) { return Parse(made) },
	} {
		t.Run(name, func(t *testing.T) {
			tok, err := read()
			if err != nil {
				t.Fatal(err)
			}
			compareTokens(t, filepath.Join(spmFolder(), "gemma4_cases.json"), map[string]*Tokenizer{"gemma4": tok})
		})
	}
}

// TestGemma4Keys checks the metadata against those of llama.cpp's converter.
func TestGemma4Keys(t *testing.T) {
	for arch, model := range map[string]string{"gemma4": "gemma4", "gemma4_text": "gemma4", "gemma3_text": "llama"} {
		f := gemma4Folder(t)
		f.Arch = arch
		v, err := f.Vocabulary()
		if err != nil {
			t.Fatal(err)
		}
		var m gguf.Metadata
		v.WriteGGUF(&m)
		if got := m.String("tokenizer.ggml.model"); got != model {
			t.Errorf("%s: model %q, want %q", arch, got, model)
		}
		if model != "gemma4" {
			continue
		}
		var keys []string
		for _, e := range m {
			keys = append(keys, strings.TrimPrefix(e.Key, "tokenizer.ggml."))
		}
		slices.Sort(keys)
		want := "add_bos_token add_space_prefix bos_token_id eos_token_id mask_token_id merges model padding_token_id scores token_type tokens unknown_token_id"
		if got := strings.Join(keys, " "); got != want {
			t.Errorf("%s: keys %s, want %s", arch, got, want)
		}
		if ids := []int{v.Pad, v.BOS, v.Unknown, v.Mask, v.EOS}; !slices.Equal(ids, []int{0, 2, 3, 4, 16}) || !v.AddBOS || v.AddSpacePrefix {
			t.Errorf("%s: special tokens %v, BOS added %v, space added %v", arch, ids, v.AddBOS, v.AddSpacePrefix)
		}
		for text, kind := range map[string]TokenType{
			"<unk>": TokenControl, "<|turn>": TokenControl, "<|channel>": TokenUserDefined, `<|"|>`: TokenUserDefined,
			"<unused0>": TokenNormal, "\n\n": TokenNormal, "▁▁": TokenNormal, "<0x0A>": TokenByte,
		} {
			if want := (Token{text, kind, -1000}); !slices.Contains(v.Tokens, want) {
				t.Errorf("%s: no token %+v", arch, want)
			}
		}
	}
}

// TestGemma4Beyond checks tokenizers with which llama.cpp would encode text otherwise.
func TestGemma4Beyond(t *testing.T) {
	for want, replace := range map[string][]string{
		"a space before the text":  {`"normalizer":{`, `"normalizer":{"type":"Sequence","normalizers":[{"type":"Prepend","prepend":"▁"},{`, `,"pre_tokenizer"`, `]},"pre_tokenizer"`},
		"with ignore_merges":       {`"ignore_merges":false`, `"ignore_merges":true`},
		"without byte_fallback":    {`"byte_fallback":true`, `"byte_fallback":false`},
		"without the token <0x41>": {"<0x41>", "<A>"},
		`a merge of "a" and "\n"`:  {"<unused0>", `a\n`, `"merges":[`, `"merges":[["a","\n"],`},
	} {
		v, err := gemma4Folder(t, replace...).Vocabulary()
		if err != nil {
			t.Fatalf("%s: %v", want, err)
		}
		if err := v.CheckGGUF(); !errors.Is(err, fault.ErrUnsupported) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want an error with %q", err, want)
		}
	}
}
