package vocab

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func open(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

func written(t *testing.T, c Cut) *model.Checkpoint {
	t.Helper()
	path := c.Path(t.TempDir(), "pruned")
	require.NoError(t, c.Write(t.Context(), path))
	return open(t, path)
}

// asGGUF returns a file of an unknown architecture with the tokenizer of a checkpoint. It has a
// Q8_0 embedding, and further float32 tensors with the given names and a row for each token.
func asGGUF(t *testing.T, dir string, keys map[string]any, names ...string) string {
	v := must(open(t, dir).Vocabulary())
	var meta gguf.Metadata
	meta.Set("general.architecture", "other")
	meta.Set("other.vocab_size", uint32(len(v.Tokens)))
	v.WriteGGUF(&meta)
	for key, value := range keys {
		meta.Set(key, value)
	}
	const q8 = 8
	tensors := []gguf.Tensor{{Name: "token_embd.weight", Shape: []int{len(v.Tokens), 32}, Type: q8}}
	for _, name := range names {
		tensors = append(tensors, gguf.Tensor{Name: name, Shape: []int{len(v.Tokens)}})
	}
	data, rng := gguf.Header(meta, tensors), rand.New(rand.NewPCG(1, 1))
	for _, tensor := range tensors {
		for range gguf.Padded(tensor.Bytes()) {
			data = append(data, byte(rng.IntN(60)))
		}
	}
	path := filepath.Join(t.TempDir(), "model.gguf")
	require.NoError(t, os.WriteFile(path, data, 0o644))
	return path
}

// withSentencePieceModel returns a checkpoint whose only tokenizer is a tokenizer.model.
func withSentencePieceModel(t *testing.T) string {
	dir := modeltest.Multilingual(t, true)
	require.NoError(t, os.Remove(filepath.Join(dir, "tokenizer.json")))
	data := must(os.ReadFile("../../model/tokenizer/testdata/spm.model"))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer.model"), data, 0o644))
	return dir
}

func randomText(rng *rand.Rand) (text []byte) {
	for range 1 + rng.IntN(3) {
		alphabets := []string{
			modeltest.Alphabets["en"], modeltest.Alphabets["ru"], modeltest.Alphabets["zh"], "the\n\t 19{",
			string([]rune{rng.Int32N(0x2500), 0x10000 + rng.Int32N(0x100000)}),
		}
		text = append(text, modeltest.Words(rng, alphabets[rng.IntN(len(alphabets))], 1)...)
	}
	return text
}

func TestAnyCutEncodesAnyTextAndSplitsKeptTextAsBefore(t *testing.T) {
	bpe, spm := modeltest.Multilingual(t, false), modeltest.Multilingual(t, true)
	for name, path := range map[string]string{
		"byte-level BPE":         bpe,
		"byte-level BPE in GGUF": asGGUF(t, bpe, nil),
		"whole words first":      asGGUF(t, bpe, map[string]any{"tokenizer.ggml.pre": "llama-bpe"}),
		"SentencePiece":          spm,
		"SentencePiece in GGUF":  asGGUF(t, spm, nil),
		"tokenizer.model":        withSentencePieceModel(t),
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				rng, ck := rand.New(rand.NewPCG(seed, 1)), open(t, path)
				kept := must(Complete(ck, func(int) bool { return rng.Uint64N(16) < seed }))
				require.Zero(t, len(kept)%RowMultiple)
				wide, narrow := must(ck.Tokenizer()), must(written(t, Cut{Model: ck, Kept: kept}).Tokenizer())
				same, others := 0, 0
				for range 500 {
					text := randomText(rng)
					before, after := wide.Encode(text), narrow.Encode(text)
					require.Equal(t, wide.Decode(before), narrow.Decode(after))
					require.Equal(t, wide.Decode(before), narrow.Decode(kept.Narrow(before, wide, narrow)))
					require.True(t, bytes.HasSuffix(narrow.Decode(after), text), "%q", text)
					if slices.ContainsFunc(before, func(id int32) bool { return !slices.Contains(kept, int(id)) }) {
						others++
						continue
					}
					same++
					require.Equal(t, before, kept.Widen(after), "%q", text)
				}
				require.Positive(t, min(same, others), "both kinds of text must occur")
			})
		}
	}
}

func everyFifth(id int) bool { return id%5 == 0 }

func TestRowsOfGGUFTensorsAreCopied(t *testing.T) {
	ck := open(t, asGGUF(t, modeltest.Multilingual(t, false), nil, "output.weight", "output.bias",
		"per_layer_token_embd.weight", "blk.1.nextn.embed_tokens.weight", "blk.1.nextn.shared_head_head.weight"))
	kept := must(Complete(ck, everyFifth))
	pruned := written(t, Cut{Model: ck, Kept: kept})
	require.Equal(t, kept, Match(ck, pruned))
	require.Equal(t, len(kept), must(pruned.Parts()[0].Int("other.vocab_size", 0)))
	for i, before := range ck.Parts()[0].Tensors {
		rows := slices.Collect(slices.Chunk(before.Data, len(before.Data)/before.Shape[0]))
		var want []byte
		for _, id := range kept {
			want = append(want, rows[id]...)
		}
		require.Equal(t, want, pruned.Parts()[0].Tensors[i].Data, before.Name)
	}
}

func TestSettingsNameTheSameTokens(t *testing.T) {
	dir := modeltest.Multilingual(t, false)
	keys := map[string]any{"tokenizer.ggml.eot_token_id": uint32(801), "tokenizer.ggml.suppress_tokens": []int32{702, 803}}
	for _, path := range []string{dir, asGGUF(t, dir, keys)} {
		ck := open(t, path)
		kept := must(Complete(ck, everyFifth))
		pruned := written(t, Cut{Model: ck, Kept: kept})
		before, after := must(ck.Generation()), must(pruned.Generation())
		require.Equal(t, before.Ends, kept.Widen(after.Ends))
		require.Equal(t, before.Sampling["suppress_tokens"], kept.Widen(after.Sampling["suppress_tokens"].([]int32)))
		require.Equal(t, must(ck.Vocabulary()).BOS, kept[must(pruned.Vocabulary()).BOS])
	}
}

func TestUnsafeModelsAreRefused(t *testing.T) {
	dir, noFallback := modeltest.Multilingual(t, false), modeltest.Multilingual(t, true)
	file := filepath.Join(noFallback, "tokenizer.json")
	edited := bytes.Replace(must(os.ReadFile(file)), []byte(`"byte_fallback":true`), []byte(`"byte_fallback":false`), 1)
	require.NoError(t, os.WriteFile(file, edited, 0o644))
	for want, path := range map[string]string{
		"hashes token ids (other.ple.ngram_size)": asGGUF(t, dir, map[string]any{"other.ple.ngram_size": uint32(3)}),
		"hashes token ids (blk.0.ffn_gate_tid2":   asGGUF(t, dir, nil, "blk.0.ffn_gate_tid2eid.weight"),
		"markov.weight seems to depend":           asGGUF(t, dir, nil, "markov.weight"),
		"no byte fallback":                        noFallback,
	} {
		_, err := Complete(open(t, path), everyFifth)
		require.ErrorContains(t, err, want)
	}
}

func TestScriptsOfLanguages(t *testing.T) {
	for _, c := range []struct {
		language   string
		keep, drop []string
	}{
		{"en", []string{" café", "Đặng", "e\u0301", "->", "😀", " π", "€", "\xf0\x9f"}, []string{" да", "中", "και", "\xe4\xb8"}},
		{"ja", []string{"日本", "です", "コード", "func", "\xe4\xb8"}, []string{"한", " für"}},
		{"sr", []string{"ђак"}, []string{"đak"}},
		{"sr-Latn", []string{"đak"}, []string{"ђак"}},
	} {
		_, scripts, err := ParseLanguages([]string{c.language})
		require.NoError(t, err)
		for _, token := range slices.Concat(c.keep, c.drop) {
			require.Equal(t, slices.Contains(c.keep, token), scripts.Spell(token), "%s: %q", c.language, token)
		}
	}
}

func TestUnknownLanguagesAreRefused(t *testing.T) {
	for _, name := range []string{"", "english", "xx", "und", "jp", "cn", "mul", "en de"} {
		_, _, err := ParseLanguages([]string{"de", name})
		require.ErrorContains(t, err, fmt.Sprintf("%q", name))
	}
}

func TestScriptNamesAreUnicodes(t *testing.T) {
	for _, names := range scriptNames {
		for name := range strings.FieldsSeq(names) {
			require.Contains(t, unicode.Scripts, name)
		}
	}
}

func TestRecordCausesNoWarning(t *testing.T) {
	kept := make(Kept, 256)
	for id := range kept {
		kept[id] = id
	}
	for name, family := range modeltest.ConvertedFamilies() {
		ck, record := open(t, family.Folder(t)), &Record{Languages: []string{"en"}}
		pruned := written(t, Cut{Model: ck, Kept: kept, Record: record})
		require.Equal(t, record, RecordOf(pruned), name)
		require.Equal(t, ck.Warnings(), pruned.Warnings(), name)
	}
}
