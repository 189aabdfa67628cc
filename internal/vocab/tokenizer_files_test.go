package vocab

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// requireSameTokens checks that a text of kept tokens is encoded as before, and returns the pruned
// model.
func requireSameTokens(t *testing.T, ck *model.Checkpoint, text string) *model.Checkpoint {
	kept := must(Complete(ck, func(int) bool { return false }))
	pruned := written(t, Cut{Model: ck, Kept: kept})
	require.Less(t, len(kept), ck.Config().Vocab)
	require.Equal(t, kept, Match(ck, pruned))
	want := must(ck.Tokenizer()).Encode([]byte(text))
	require.Equal(t, want, kept.Widen(must(pruned.Tokenizer()).Encode([]byte(text))))
	require.Empty(t, pruned.Warnings())
	return pruned
}

func TestTokensOutsideTokenizerJSONAreRenumbered(t *testing.T) {
	for _, shift := range []int{0, -300, 1} { // The listed ids may be wrong.
		for _, file := range []string{"tokenizer_config.json", "added_tokens.json"} {
			dir := modeltest.Multilingual(t, false)
			first := open(t, dir).Config().Vocab - 3
			modeltest.EditJSON(t, filepath.Join(dir, file), func(members map[string]any) {
				decoder := map[string]any{}
				for i, text := range []string{"кошка", "<think>", "<tool>"} {
					if file == "added_tokens.json" {
						members[text] = first + i + shift
						continue
					}
					decoder[fmt.Sprint(first+i+shift)] = map[string]any{"content": text}
					members["added_tokens_decoder"] = decoder
				}
			})
			pruned := requireSameTokens(t, open(t, dir), "<tool><think><|im_end|>")
			require.NotContains(t, string(must(pruned.ReadFile(file))), "кошка")
		}
	}
}

func TestTekkenBecomesTokenizerJSON(t *testing.T) {
	dir := modeltest.Multilingual(t, false)
	rows := open(t, dir).Config().Vocab
	const special = 20
	var tokens []map[string][]byte
	for rank := range rows - special {
		text := []byte{byte(rank)}
		if rank >= 256 {
			text = []byte{byte('a' + rank%26), byte('A' + (rank-256)/26)}
		}
		tokens = append(tokens, map[string][]byte{"token_bytes": text})
	}
	const pattern = `[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]*[\p{Ll}\p{Lm}\p{Lo}\p{M}]+|` +
		`[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]+[\p{Ll}\p{Lm}\p{Lo}\p{M}]*|` +
		`\p{N}| ?[^\s\p{L}\p{N}]+[\r\n/]*|\s*[\r\n]+|\s+(?!\S)|\s+`
	tekken := must(json.Marshal(map[string]any{"config": map[string]any{"pattern": pattern}, "vocab": tokens}))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tekken.json"), tekken, 0o644))
	require.Empty(t, requireSameTokens(t, open(t, dir), "<|im_end|>").Glob("tekken.json"))
	require.NoError(t, os.Remove(filepath.Join(dir, "tokenizer.json")))
	require.Empty(t, requireSameTokens(t, open(t, dir), "[INST]12[/INST]").Glob("tekken.json"))
}
