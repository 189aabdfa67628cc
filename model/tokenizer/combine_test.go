package tokenizer

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Package internal/tokenfuzz compares most combinations of files with transformers. These tests
// cover what its checkpoints do not contain.

// tinyFolder returns a checkpoint with the tokens a, b, ab and <s>, and with more files. post is its
// post-processor.
func tinyFolder(rows int, post string, more map[string]string) *Folder {
	files := map[string][]byte{jsonFile: []byte(`{"added_tokens":[{"id":3,"content":"<s>","special":true}],
		"pre_tokenizer":{"type":"ByteLevel","add_prefix_space":false},"decoder":{"type":"ByteLevel"},
		"post_processor":` + post + `,"model":{"vocab":{"a":0,"b":1,"ab":2},"merges":["a b"]}}`)}
	for name, text := range more {
		files[name] = []byte(text)
	}
	return folder(rows, files)
}

const (
	pieceBOS  = `{"SpecialToken":{"id":"<s>"}}`
	pieceText = `{"Sequence":{"id":"A"}}`
	postBOS   = `{"type":"TemplateProcessing","single":[` + pieceBOS + `,` + pieceText + `]}`
)

// llama.cpp's converter takes every Llama with 49,152 rows for Granite, which has no BOS token.
func TestSizeDoesNotDecideBOS(t *testing.T) {
	v, err := tinyFolder(49152, postBOS, nil).Vocabulary()
	if err != nil {
		t.Fatal(err)
	}
	if !v.AddBOS || v.BOS != 3 {
		t.Errorf("got AddBOS %v and BOS %d, want true and 3", v.AddBOS, v.BOS)
	}
}

func TestFolderWarnings(t *testing.T) {
	const rowless = `{"added_tokens_decoder":{"4":{"content":"<image>"}},"image_token":"<image>"`
	for _, test := range []struct {
		name, post string
		files      map[string]string
		about      string
		warned     bool
	}{
		{"lost characters", "null", nil, `loses the characters`, true},
		{"a stale id", strings.Replace(postBOS, "]}", `],"special_tokens":{"<s>":{"ids":[7]}}}`, 1), nil, "the id 7", true},
		{"two first tokens", strings.Replace(postBOS, pieceBOS, pieceBOS+","+pieceBOS, 1), nil, "several tokens", true},
		{"one first token", postBOS, nil, "post-processor", false},
		{"an image token without a row", "null", map[string]string{configFile: rowless + `}`}, "<image>", false},
		{"a template's token without a row", "null", map[string]string{configFile: rowless + `,"chat_template":"<image>"}`}, "<image>", true},
		{"split special tokens", "null", map[string]string{configFile: `{"split_special_tokens":true}`}, "split_special_tokens", true},
		{"other pieces", "null", map[string]string{piecesFile: string(tinyPieces())}, "different vocabularies", true},
	} {
		warnings := tinyFolder(4, test.post, test.files).Read().Warnings()
		got := slices.ContainsFunc(warnings, func(line string) bool { return strings.Contains(line, test.about) })
		if got != test.warned {
			t.Errorf("%s: got %q; want a warning with %q: %v", test.name, warnings, test.about, test.warned)
		}
	}
}

func TestSpaceBeforeEachWordIsNoLoss(t *testing.T) {
	data := strings.Replace(string(readFile(t, filepath.Join(tokenizerFolder, "qwen2.json"))), `"add_prefix_space":false`, `"add_prefix_space":true`, 1)
	r := folder(720, map[string][]byte{jsonFile: []byte(data)}).Read()
	tok, err := r.Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	if got := string(tok.Decode(tok.Encode([]byte("x7")))); got != " x 7" || len(r.Warnings()) > 0 {
		t.Errorf("got %q and the warnings %q, want %q and none", got, r.Warnings(), " x 7")
	}
}

func TestBrokenOlderFileCountsOnlyIfItIsRead(t *testing.T) {
	files := map[string]string{specialFile: "{"}
	if _, err := tinyFolder(4, "null", files).Tokenizer(); err == nil || !strings.Contains(err.Error(), specialFile) {
		t.Errorf("without added_tokens_decoder: got %v, want an error that names %s", err, specialFile)
	}
	files[configFile] = `{"added_tokens_decoder":{"3":{"content":"<s>"}}}`
	if _, err := tinyFolder(4, "null", files).Tokenizer(); err != nil {
		t.Errorf("with added_tokens_decoder: got %v, want no error", err)
	}
}

func TestAddedWordDecodesAsItIsWritten(t *testing.T) {
	tok, err := tinyFolder(5, "null", map[string]string{addedFile: `{"café":4}`}).Tokenizer()
	if err != nil {
		t.Fatal(err)
	}
	if got := string(tok.Decode(tok.Encode([]byte("café")))); got != "café" {
		t.Errorf("got %q, want café", got)
	}
}

func TestTemplateGetsOtherSpecialTokens(t *testing.T) {
	const definition = `{% set eot_token = "<s>" %}` + "\n"
	const template = "{{ eos_token }}{{ eot_token }}{{ my_pad_token }}"
	// A checkpoint that was exported from a GGUF file has the definition already.
	for _, given := range []string{template, definition + template} {
		files := map[string]string{configFile: `{"eos_token":"<s>","eot_token":"<s>","pad_token":"<s>"}`, templateFile: given}
		v, err := tinyFolder(4, "null", files).Vocabulary()
		if err != nil {
			t.Fatal(err)
		}
		if v.ChatTemplate != definition+template {
			t.Errorf("got %q, want %q", v.ChatTemplate, definition+template)
		}
	}
}

func FuzzTekken(f *testing.F) {
	f.Add([]byte(`{"config":{"pattern":"\\p{N}+","default_vocab_size":4,"default_num_special_tokens":1},
		"special_tokens":[{"rank":0,"token_str":"<s>"}],"vocab":[{"token_bytes":"YQ=="},{"token_bytes":"Yg=="},{"token_bytes":"YWI="}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		tok, err := (&Folder{Files: map[string][]byte{TekkenFile: data}, Rows: 100}).Tokenizer()
		if err != nil {
			return
		}
		for _, id := range tok.Encode([]byte("ab<s>b a")) {
			if id < 0 || int(id) >= tok.Vocab() {
				t.Errorf("got token %d in a vocabulary of %d", id, tok.Vocab())
			}
		}
	})
}
