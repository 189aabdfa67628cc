package tokenizer

import (
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model/gguf"
)

// vocabularyFromJSON reads a tokenizer.json as that of a family.
func vocabularyFromJSON(t *testing.T, family string, data []byte) *Vocabulary {
	t.Helper()
	f := &Folder{
		Files: map[string][]byte{"tokenizer.json": data}, Model: []byte("{}"), Arch: family, Rows: 832,
		Open: func(string) ([]byte, error) { return nil, fs.ErrNotExist },
	}
	v, err := f.Vocabulary()
	require.NoError(t, err)
	return v
}

// TestPhi3StripsInEveryFormat converts a tokenizer like Phi-3's to tokenizer.json and then to GGUF.
func TestPhi3StripsInEveryFormat(t *testing.T) {
	v := vocabularyFromJSON(t, "phi3", readFile(t, filepath.Join(tokenizerFolder, "spm.json")))
	v.phi3, v.Tokens[831] = true, Token{Text: "<|endoftext|>", Type: TokenControl}
	data, err := v.TokenizerJSON()
	require.NoError(t, err)
	var meta gguf.Metadata
	vocabularyFromJSON(t, "phi3", data).WriteGGUF(&meta)
	file, err := gguf.Parse(gguf.Header(meta, nil))
	require.NoError(t, err)
	tok, err := (&GGUF{File: file, Rows: 832}).Tokenizer()
	require.NoError(t, err)
	require.Equal(t, tok.Encode([]byte("</s>a")), tok.Encode([]byte("</s>\n a")))
	require.NotEqual(t, tok.Encode([]byte("<s>a")), tok.Encode([]byte("<s>\n a")))
}

func TestRenameGGUF(t *testing.T) {
	for _, c := range []struct{ old, name, want string }{
		{"Llama", "small", "small"},
		{"Llama", "", ""},
		{"Phi-4", "phi3-q4", "phi 3-q4"},
		{"Phi3", "phi-3-q4", "phi-3-q4"},
		{"Phi3", "small", "Phi-3 small"},
		{"Phi-3 small", "", "Phi-3"},
	} {
		var meta gguf.Metadata
		meta.Set(keyName, c.old)
		RenameGGUF(&meta, c.name)
		require.Equal(t, c.want, meta.String(keyName), "%+v", c)
	}
}

func TestPreTokenizerOfFamily(t *testing.T) {
	data := readFile(t, filepath.Join(tokenizerFolder, "gpt4o.json"))
	for family, want := range map[string]string{"muse_glimmer": "llama4", "phi3": "gpt-4o"} {
		require.Equal(t, want, vocabularyFromJSON(t, family, data).Pre, family)
	}
}

func TestIntegerScoresOfBPE(t *testing.T) {
	var meta gguf.Metadata
	vocabularyFromJSON(t, "mistral3", readFile(t, filepath.Join(tokenizerFolder, "tekken.json"))).WriteGGUF(&meta)
	meta.Set("tokenizer.ggml.scores", make([]int32, 832))
	file, err := gguf.Parse(gguf.Header(meta, nil))
	require.NoError(t, err)
	_, err = (&GGUF{File: file, Rows: 832}).Tokenizer()
	require.NoError(t, err)
}
