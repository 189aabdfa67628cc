package vocab

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model/tokenizer"
)

func TestAddedWordsDifferFromMarkers(t *testing.T) {
	for word, texts := range map[bool][]string{
		true:  {"数据模型", " кто-то", "▁Нью▁Йорк", "COVID-19", "नमस्ते"},
		false: {"<think>", "</思考>", "◁think▷", "✿RESULT✿", "【答案】", "### Ответ:", "a<br>b", "\n\n", "  ", ""},
	} {
		for _, text := range texts {
			require.Equal(t, word, addedWord(tokenizer.Token{Text: text, Type: tokenizer.TokenUserDefined}), "%q", text)
			require.False(t, addedWord(tokenizer.Token{Text: text, Type: tokenizer.TokenControl}), "%q", text)
		}
	}
}

// withAddedTokens returns a checkpoint that has three more tokens in place of its padding.
func withAddedTokens(t *testing.T, texts ...string) string {
	dir := modeltest.Multilingual(t, false)
	modeltest.EditJSON(t, filepath.Join(dir, "tokenizer.json"), func(file map[string]any) {
		added := file["added_tokens"].([]any)
		first := added[len(added)-1].(map[string]any)["id"].(float64) + 1
		for i, text := range texts {
			added = append(added, map[string]any{"id": int(first) + i, "content": text})
		}
		file["added_tokens"] = added
	})
	return dir
}

func TestOnlyOrdinaryAddedWordsArePruned(t *testing.T) {
	markers := withAddedTokens(t, "кошка", "<think>", "✿RESULT✿")
	named := withAddedTokens(t, "кошка", "пусто", "ответ")
	modeltest.EditJSON(t, filepath.Join(named, "tokenizer_config.json"), func(config map[string]any) {
		config["pad_token"] = "пусто"
	})
	require.NoError(t, os.WriteFile(filepath.Join(named, "chat_template.jinja"), []byte("ответ:"), 0o644))
	for _, path := range []string{markers, asGGUF(t, markers, nil), named, asGGUF(t, named, nil)} {
		ck := open(t, path)
		kept, word := must(Complete(ck, func(int) bool { return false })), ck.Config().Vocab-3
		require.False(t, slices.Contains(kept, word), "the ordinary word is removed")
		require.Subset(t, kept, []int{word + 1, word + 2})
		pruned := written(t, Cut{Model: ck, Kept: kept})
		require.Equal(t, kept, Match(ck, pruned))
		text := []byte(must(Texts(ck))[word+1])
		require.Equal(t, []int32{int32(word + 1)}, kept.Widen(must(pruned.Tokenizer()).Encode(text)))
	}
}
