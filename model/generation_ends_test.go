package model

import (
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// withEnds opens a chat model whose end token is "a", number 97, with a list of end tokens.
func withEnds(t *testing.T, list string) *Checkpoint {
	dir := modeltest.Folder(t)
	writeFile(t, dir, "tokenizer_config.json", []byte(`{"eos_token":"a","chat_template":"{{ eos_token }}"}`))
	writeFile(t, dir, GenerationFile, []byte(`{"eos_token_id":`+list+`}`))
	return mustOpen(t, dir)
}

func TestStaleEndTokenIsNamed(t *testing.T) {
	if got := withEnds(t, "98").Warnings(); len(got) != 1 || !strings.Contains(got[0], `"a" (97) is missing`) {
		t.Errorf("got the warnings %q, want one about token 97", got)
	}
	if got := withEnds(t, "[98,97]").Warnings(); len(got) != 0 {
		t.Errorf("got the warnings %q, want none", got)
	}
}

func TestEndTokenWithoutAKeyIsKnownEarly(t *testing.T) {
	got := withEnds(t, "[97,98,99,100]").GGUFTokenizerNotes()
	if len(got) != 1 || !strings.Contains(got[0], "end token d (100)") {
		t.Errorf("got the notes %q, want one about token 100", got)
	}
}
