package vocab

import (
	"encoding/json"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// addedWord reports whether a token was added to a vocabulary as an ordinary word or phrase. Added
// tokens such as <think> or ✿RESULT✿ mark structure instead, and runtimes look them up by name even
// if no chat template has them.
func addedWord(t tokenizer.Token) bool {
	text := strings.Trim(t.Text, " ▁")
	first, _ := utf8.DecodeRuneInString(text)
	last, _ := utf8.DecodeLastRuneInString(text)
	inWord := func(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Number) }
	marks := func(r rune) bool { return r != '▁' && unicode.In(r, unicode.Symbol, unicode.Ps, unicode.Pe) }
	return t.Type == tokenizer.TokenUserDefined && inWord(first) && inWord(last) && !strings.ContainsFunc(text, marks)
}

// namedTexts returns the tokens that a model's settings refer to by their text or by their role.
// transformers would add such a token again, with an id that has no row.
func namedTexts(ck *model.Checkpoint, v *tokenizer.Vocabulary) map[string]bool {
	named := map[string]bool{}
	for _, id := range []int{v.BOS, v.EOS, v.Unknown, v.Pad, v.Mask} {
		if id >= 0 && id < len(v.Tokens) {
			named[v.Tokens[id].Text] = true
		}
	}
	for _, name := range []string{"tokenizer_config.json", "special_tokens_map.json", model.GenerationFile} {
		var settings map[string]any
		data, _ := ck.ReadFile(name) // These files are optional.
		_ = json.Unmarshal(data, &settings)
		delete(settings, "added_tokens_decoder")
		addStrings(named, settings)
	}
	return named
}

// addStrings adds all strings in a JSON value to a set.
func addStrings(set map[string]bool, value any) {
	switch value := value.(type) {
	case string:
		set[value] = true
	case []any:
		for _, element := range value {
			addStrings(set, element)
		}
	case map[string]any:
		for _, member := range value {
			addStrings(set, member)
		}
	}
}
