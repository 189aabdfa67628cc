package taskmodel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/model/tokenizer"
)

func TestPromptsStartOnlyWithATokenThatTheModelKnowsThere(t *testing.T) {
	for family, c := range map[string]struct {
		tokenizer.Vocabulary
		want int
	}{
		"Gemma":   {tokenizer.Vocabulary{EOS: 1, AddBOS: true}, 0},
		"Llama 3": {tokenizer.Vocabulary{EOS: 1, ChatTemplate: "{{ bos_token }}"}, 0},
		"SmolLM2": {tokenizer.Vocabulary{EOS: 1, ChatTemplate: "<a>user<b>"}, 0},
		"SmolLM3": {tokenizer.Vocabulary{BOS: -1}, -1},
		"Qwen":    {tokenizer.Vocabulary{EOS: 1, ChatTemplate: "<c>user<b>"}, -1},
		"Granite": {tokenizer.Vocabulary{ChatTemplate: "<c>user<a>"}, -1},
	} {
		c.Tokens = []tokenizer.Token{controlToken("<a>"), controlToken("<b>"), controlToken("<c>")}
		require.Equal(t, c.want, usualStart(&c.Vocabulary), family)
	}
}
