package pairing

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/vocab"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

type (
	version = modeltest.Version
	object  = map[string]any
)

func open(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

func asGGUF(t *testing.T, ck *model.Checkpoint) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "m.gguf")
	_, err := export.PlainGGUF(path, ck, packed.F32)
	require.NoError(t, err)
	return path
}

func compared(t *testing.T, original, file version) *Match {
	t.Helper()
	m, err := Compare(open(t, original.Folder(t)), open(t, file.Folder(t)))
	require.NoError(t, err)
	return m
}

func kinds(r *Report) (all []string) {
	if r == nil {
		return nil
	}
	for _, d := range r.Differences {
		all = append(all, d.Kind)
	}
	return all
}

func splitDigits(tokenizer object) {
	digits := object{"type": "Digits", "individual_digits": true}
	tokenizer["pre_tokenizer"] = object{"type": "Sequence", "pretokenizers": []any{digits, tokenizer["pre_tokenizer"]}}
}

func dropMerges(tokenizer object) {
	bpe := tokenizer["model"].(object)
	bpe["merges"] = bpe["merges"].([]any)[:100]
}

func prependSpace(tokenizer object) {
	prepend := object{"type": "Prepend", "prepend": "▁"}
	tokenizer["normalizer"] = object{"type": "Sequence", "normalizers": []any{prepend, tokenizer["normalizer"]}}
}

func TestDifferencesAreNamedInEveryFormat(t *testing.T) {
	for name, test := range map[string]struct {
		file  version
		kinds []string
		says  string
	}{
		"same":          {},
		"same, SPM":     {file: version{SentencePiece: true}},
		"padding":       {file: version{Padding: 30}, says: "only by padding"},
		"order":         {version{Swapped: [][2]int{{'e', 700}}}, []string{KindOrder}, "2 tokens"},
		"extra":         {version{Added: []string{"<tool>"}, Padding: 3}, []string{KindExtra}, `1 token that the original lacks, such as "<tool>"`},
		"no BOS":        {version{Settings: object{"add_bos_token": false}}, []string{KindAddBOS}, "adds no BOS token"},
		"other BOS":     {version{Settings: object{"bos_token": "<|im_end|>"}}, []string{KindAddBOS}, `the BOS token "<|im_end|>"`},
		"other EOS":     {version{Settings: object{"eos_token": "<|begin|>"}}, []string{KindEOS}, `EOS token is "<|begin|>"`},
		"template":      {version{Settings: object{"chat_template": "{{ messages[0].content }}"}}, []string{KindTemplate}, "chat template"},
		"merges":        {version{Edit: dropMerges}, []string{KindSplitting}, "other merges"},
		"space prefix":  {version{SentencePiece: true, Edit: prependSpace}, []string{KindSplitting}, "add_space_prefix"},
		"renamed token": {version{Renamed: map[string]string{"<|im_end|>": "</s>"}, Settings: object{"eos_token": "</s>"}}, []string{KindRenamed}, `"</s>" instead of "<|im_end|>"`},
	} {
		t.Run(name, func(t *testing.T) {
			original := open(t, version{SentencePiece: test.file.SentencePiece}.Folder(t))
			file := open(t, test.file.Folder(t))
			for _, pair := range [][2]*model.Checkpoint{
				{original, file}, {original, open(t, asGGUF(t, file))}, {open(t, asGGUF(t, original)), file},
			} {
				m, err := Compare(pair[0], pair[1])
				require.NoError(t, err)
				r := m.Report()
				require.Equal(t, test.kinds, kinds(r), "%q", r.Lines())
				require.Contains(t, strings.Join(r.Lines(), "\n"), test.says)
				require.Equal(t, r.TokenizesDifferently(), r.Closeness(0) != objective.Closeness(0))
			}
		})
	}
}

// Both tokenizers have a token for "12", which only one of them can produce.
func TestOtherPreTokenizer(t *testing.T) {
	withNumber := func(tokenizer object) {
		bpe := tokenizer["model"].(object)
		merges := bpe["merges"].([]any)
		last := ""
		for text, id := range bpe["vocab"].(object) {
			if id == 899.0 {
				last = text
			}
		}
		delete(bpe["vocab"].(object), last)
		bpe["vocab"].(object)["12"] = 899
		merges = slices.DeleteFunc(merges, func(merge any) bool {
			pair := merge.([]any)
			return pair[0] == last || pair[1] == last || pair[0].(string)+pair[1].(string) == last
		})
		bpe["merges"] = append(merges, []any{"1", "2"})
	}
	r := compared(t, version{Edit: withNumber}, version{Edit: func(o object) { withNumber(o); splitDigits(o) }}).Report()
	require.Equal(t, []string{KindSplitting}, kinds(r))
	require.Contains(t, r.Differences[0].Text, "pre-tokenizer")
	require.NotContains(t, r.Closeness(0), "as good as")
}

func TestSpaceBesideAddedTokensIsMinor(t *testing.T) {
	strip := func(tokenizer object) { tokenizer["added_tokens"].([]any)[0].(object)["lstrip"] = true }
	r := compared(t, version{Edit: strip}, version{}).Report()
	require.Equal(t, []string{KindSpacing}, kinds(r))
	require.False(t, r.TokenizesDifferently())
}

// Llama 2 puts no second space before a text that begins with one, and its GGUF file does.
func TestLeadingSpaceIsMinor(t *testing.T) {
	settings := object{"tokenizer_class": "LlamaTokenizer", "add_prefix_space": true}
	original := open(t, version{SentencePiece: true, Settings: settings}.Folder(t))
	m, err := Compare(original, open(t, asGGUF(t, original)))
	require.NoError(t, err)
	require.Equal(t, []string{KindSpacing}, kinds(m.Report()))
}

func TestUnknownPreTokenizerStillHasItsTokensCompared(t *testing.T) {
	path := asGGUF(t, open(t, version{Swapped: [][2]int{{'e', 'f'}}}.Folder(t)))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, []byte(strings.Replace(string(data), "gpt-2", "gpt-9", 1)), 0o644))
	m, err := Compare(open(t, version{}.Folder(t)), open(t, path))
	require.NoError(t, err)
	require.Equal(t, []string{KindOrder, KindUnknown}, kinds(m.Report()))
}

func TestOtherVocabularyIsRefused(t *testing.T) {
	_, err := Compare(open(t, version{}.Folder(t)), open(t, version{SentencePiece: true}.Folder(t)))
	require.ErrorIs(t, err, fault.ErrJob)
	require.ErrorContains(t, err, "different vocabulary")
}

func TestMissingTokenIsSplit(t *testing.T) {
	m := compared(t, version{Added: []string{"<tool>"}, Padding: 1}, version{Padding: 2})
	require.Equal(t, []string{KindMissing}, kinds(m.Report()))
	tool := Unpaired(m.FileRows())[0]
	spelled := m.Spell([]int32{'a', tool, tool + 1})
	require.Empty(t, Unpaired(m.ToFile(spelled)))
	tokenizer, err := m.original.Tokenizer()
	require.NoError(t, err)
	require.Equal(t, "a<tool>", string(tokenizer.Decode(spelled)))
}

func TestTeacherNeedsARowForEveryToken(t *testing.T) {
	student := version{Added: []string{"<tool>"}}
	_, err := compared(t, version{}, student).TeacherRows()
	require.ErrorContains(t, err, `lacks 1 token of the model, such as "<tool>"`)
	rows, err := compared(t, version{Padding: 8}, student).TeacherRows()
	require.NoError(t, err)
	require.Empty(t, Unpaired(rows))
}

func TestPrunedVocabulary(t *testing.T) {
	full := open(t, version{}.Folder(t))
	kept, err := vocab.Complete(full, func(id int) bool { return id%5 == 0 })
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "pruned")
	require.NoError(t, vocab.Cut{Model: full, Kept: kept}.Write(t.Context(), path))
	pruned := open(t, path)

	m, err := Compare(full, pruned)
	require.NoError(t, err)
	require.Equal(t, kept, m.Kept)
	require.Nil(t, m.Report())

	m, err = Compare(pruned, full)
	require.NoError(t, err)
	require.Equal(t, []string{KindExtra}, kinds(m.Report()), "shifted ids are not another order")
}
