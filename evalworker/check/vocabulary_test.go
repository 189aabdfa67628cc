package check

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

type version = modeltest.Version

func openPath(t *testing.T, path string) *model.Checkpoint {
	t.Helper()
	ck, err := model.OpenAny(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

// checker runs an original in the engine, and returns a function that checks the GGUF file of a
// version.
func checker(t *testing.T, original version) func(version) Result {
	t.Helper()
	text := filepath.Join(t.TempDir(), "text")
	words := modeltest.Words(rand.New(rand.NewPCG(1, 1)), modeltest.Alphabets["en"], 20)
	require.NoError(t, os.WriteFile(text, []byte(strings.Repeat(words+"<tool>", 20)), 0o644))
	prompt := Prompt{Name: "rain", Messages: []corpus.Message{{Role: corpus.RoleUser, Content: "rain at sea <|begin|>"}}}
	ck := openPath(t, original.Folder(t))
	m, err := Prepare(ck, Options{Prompts: []Prompt{prompt}, MaxTokens: 6, Text: text})
	require.NoError(t, err)
	rt, quiet := evaluator.EngineRuntime(evaluator.Options{Threads: 1}), func(payload.Progress) {}
	t.Cleanup(rt.Close)
	require.NoError(t, m.Run(t.Context(), rt, ck, quiet))
	return func(v version) Result {
		path := filepath.Join(t.TempDir(), "m.gguf")
		_, err := export.PlainGGUF(path, openPath(t, v.Folder(t)), packed.F32)
		require.NoError(t, err)
		r, err := m.Compare(t.Context(), openPath(t, path), quiet)
		require.NoError(t, err)
		return r
	}
}

func TestReorderedFileAnswersLikeTheOriginal(t *testing.T) {
	var swapped [][2]int
	for id := range 400 {
		swapped = append(swapped, [2]int{id, 899 - id})
	}
	r := checker(t, version{})(version{Swapped: swapped})
	require.True(t, r.Passed, r.Verdict)
	require.Equal(t, [2]int{1, 0}, [2]int{r.Same, r.Departures})
	require.InDelta(t, 0, r.Short.KL.Value, 1e-5)
	require.True(t, r.Tokenizer.Has(pairing.KindOrder))
}

func TestPaddingChangesNoDivergence(t *testing.T) {
	want := checker(t, version{})(version{Damaged: true}).Short.KL.Value
	check := checker(t, version{Padding: 10})
	for _, padding := range []int{0, 10, 30} {
		require.InEpsilon(t, want, check(version{Damaged: true, Padding: padding}).Short.KL.Value, 1e-4, "%d rows", padding)
	}
}

func TestAnswersWithPaddingAreNamed(t *testing.T) {
	r := checker(t, version{})(version{Padding: 30})
	require.Zero(t, r.Departures)
	require.Contains(t, strings.Join(r.Notes, "\n"), "answers contain padding tokens")
}

// The prompt has neither the missing token nor a need for BOS, so only the vocabularies show them.
func TestDifferenceThatNoPromptShowsIsNamed(t *testing.T) {
	check := checker(t, version{Added: []string{"<tool>"}})
	for kind, v := range map[string]version{
		pairing.KindMissing: {},
		pairing.KindAddBOS:  {Added: []string{"<tool>"}, Settings: map[string]any{"add_bos_token": false}},
	} {
		r := check(v)
		require.InDelta(t, 0, r.Short.KL.Value, 1e-5, kind)
		require.True(t, r.Tokenizer.Has(kind), kind)
		require.Contains(t, r.Verdict, "tokenizer", kind)
		require.NotContains(t, r.Short.Words, "as good as", kind)
	}
}

func TestSpacingThatGGUFCannotExpressIsNoFault(t *testing.T) {
	strip := func(tokenizer map[string]any) { tokenizer["added_tokens"].([]any)[0].(map[string]any)["lstrip"] = true }
	r := checker(t, version{Edit: strip})(version{})
	require.Empty(t, r.Problems)
	require.True(t, r.Tokenizer.Has(pairing.KindSpacing))
}
