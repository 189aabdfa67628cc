package choices

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestMain(m *testing.M) {
	llamatest.Serve()
	os.Exit(m.Run())
}

func open(t *testing.T, path string) *model.Checkpoint {
	ck, err := model.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, ck.Close()) })
	return ck
}

// questions returns four choices for each length of a question. So few tokens are used that some
// choices are equal, or are prefixes of others.
func questions(lengths ...int) (tokens task.Tokens) {
	rng := rand.New(rand.NewPCG(1, 2))
	draw := func(n int) (text []int32) {
		for range n {
			text = append(text, 10+rng.Int32N(3))
		}
		return text
	}
	for _, n := range lengths {
		question := draw(n)
		for range 4 {
			tokens.Windows = append(tokens.Windows, slices.Concat(question, draw(1+rng.IntN(5))))
			tokens.Starts = append(tokens.Starts, n)
		}
	}
	return tokens
}

func TestSharedPrefixesDoNotChangeScores(t *testing.T) {
	rt, err := llama.NewRuntime(t.Context(), llama.Options{Folder: llamatest.Libraries(t), Getenv: os.Getenv}, 1)
	require.NoError(t, err)
	defer rt.Close()
	tokens := questions(append(slices.Repeat([]int{1, 2, 9, 40}, 6), 600)...)
	families := modeltest.ConvertedFamilies()
	for _, name := range []string{"smollm3", "gemma4", "qwen3_5"} { // full, sliding and recurrent attention
		_, err := rt.Load(t.Context(), open(t, families[name].Folder(t)))
		require.NoError(t, err)
		got, err := Score(t.Context(), rt, nil, tokens, Options{})
		require.NoError(t, err)
		oneByOne := struct{ evaluator.Runtime }{rt}
		want, err := Score(t.Context(), oneByOne, nil, tokens, Options{})
		require.NoError(t, err)
		require.InDeltaSlice(t, want, got, 0.05, name)
	}
}

// limited is a runtime that scores a passage by its length, and is canceled after some passages.
type limited struct {
	evaluator.Runtime
	left int
}

func (*limited) String() string { return "limited" }

func (r *limited) NLL(_ context.Context, p evaluator.Passage) (float64, error) {
	if r.left == 0 {
		return 0, context.Canceled
	}
	r.left--
	return float64(len(p.Tokens)), nil
}

func TestOnlyMissingScoresAreComputed(t *testing.T) {
	ck, o := open(t, modeltest.Folder(t)), Options{Dir: filepath.Join(t.TempDir(), "scores")}
	tokens := questions(slices.Repeat([]int{7}, 100)...)
	_, err := Score(t.Context(), &limited{left: chunkSize + 1}, ck, tokens, o)
	require.ErrorIs(t, err, context.Canceled)

	nll, err := Score(t.Context(), &limited{left: len(tokens.Windows) - chunkSize}, ck, tokens, o)
	require.NoError(t, err)
	for i, window := range tokens.Windows {
		require.Equal(t, float64(len(window)), nll[i])
	}

	_, err = Score(t.Context(), &limited{}, open(t, modeltest.FolderWithHugeInputs(t)), tokens, o)
	require.ErrorIs(t, err, context.Canceled, "another model must not get these scores")
	_, err = Score(t.Context(), &limited{}, ck, questions(slices.Repeat([]int{8}, 100)...), o)
	require.ErrorIs(t, err, context.Canceled, "other questions must not get these scores")
	_, err = Score(t.Context(), &limited{}, ck, tokens, Options{Dir: o.Dir, Variant: "fast"})
	require.ErrorIs(t, err, context.Canceled, "other settings must not get these scores")
}
