package tokenizer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// gemma4Visible are the special tokens that llama.cpp's chat parser looks for in an answer. As
// control tokens they would be gone from the text before it sees them.
var gemma4Visible = []string{
	"<|channel>", "<channel|>", "<|tool_call>", "<tool_call|>", "<|tool_response>", "<tool_response|>", `<|"|>`,
}

// gemma4Vocabulary returns the vocabulary of a tokenizer of SentencePiece's kind in the form that
// llama.cpp has for Gemma 4. The merges decide, and all tokens have the same score.
func (j *tokenizerJSON) gemma4Vocabulary(s *tokenizerSpec) *Vocabulary {
	v := newVocabulary(Gemma4)
	v.BOS, v.EOS, v.Pad = int(s.id("<bos>")), int(s.id("<eos>")), int(s.id("<pad>")) // if no file gives them
	if s.unk != "" {
		v.Unknown = int(s.id(s.unk))
	}
	v.Tokens = s.vocabularyTokens()
	for _, a := range j.Added {
		switch {
		case a.Special:
			v.Tokens[a.ID].Type = TokenControl
		case strings.Trim(a.Content, spmSpace) != "": // llama.cpp would print a run of spaces as ▁
			v.Tokens[a.ID].Type = TokenUserDefined
		}
	}
	for id := range v.Tokens {
		t := &v.Tokens[id]
		t.Score = addedScore
		if slices.Contains(gemma4Visible, t.Text) {
			t.Type = TokenUserDefined
		}
	}
	prefix, err := s.spacePrefix()
	if prefix || s.whole || !s.fallback {
		err = fault.Unsupported("Gemma 4 with a space before the text, with ignore_merges or without byte_fallback, which GGUF cannot represent")
	}
	for b := range 256 {
		if id := s.id(byteToken(byte(b))); id >= 0 {
			v.Tokens[id].Type = TokenByte
		} else {
			err = cmp.Or(err, fault.Unsupported("byte_fallback without the token %s", byteToken(byte(b))))
		}
	}
	for _, m := range s.merges {
		// A space separates the two tokens in GGUF, and llama.cpp merges runs of line ends apart
		// from the text between them.
		if both := m[0] + m[1]; strings.Contains(both, " ") || strings.Contains(both, "\n") && strings.Trim(both, "\n") != "" {
			err = cmp.Or(err, fault.Unsupported("a merge of %q and %q, which GGUF cannot represent", m[0], m[1]))
		}
		v.Merges = append(v.Merges, m[0]+" "+m[1])
	}
	v.beyond = inFile(jsonFile, err)
	return v
}
