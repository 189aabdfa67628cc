package paretopress_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// english returns a job that prunes a multilingual model. Half the lines of its text are Russian.
func english(t *testing.T) paretopress.Job {
	job, rng := small(t), rand.New(rand.NewPCG(1, 2))
	job.Model, job.Languages = modeltest.Multilingual(t, false), []string{"en"}
	var lines []string
	for i := range 120 {
		lines = append(lines, modeltest.Words(rng, modeltest.Alphabets[[]string{"en", "ru"}[i%2]], 10))
	}
	require.NoError(t, os.WriteFile(job.Text, []byte(strings.Join(lines, "\n")), 0o644))
	return job
}

func TestPrunedVocabulary(t *testing.T) {
	job, o := english(t), paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "run")}
	result, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	file, copies := result.Files[0], filepath.Join(o.Data, "pruned")

	t.Run("the result says what was lost", func(t *testing.T) {
		require.Contains(t, filepath.Base(file.Path), "-vocab-en-")
		require.Contains(t, string(read(t, file.Path+".md")), "The vocabulary is pruned from")
		require.Contains(t, string(read(t, filepath.Join(o.Out, "report.html"))), "Measured on held-out text")
		require.Contains(t, strings.Join(result.Notes, "\n"), "probability to removed tokens")
	})
	t.Run("removed languages do not calibrate", func(t *testing.T) {
		r, err := rundir.Open(o.Out)
		require.NoError(t, err)
		windows, err := r.Windows(rundir.PartCalibration)
		require.NoError(t, err)
		ck, err := model.OpenAny(file.Path)
		require.NoError(t, err)
		tokenizer, err := ck.Tokenizer()
		require.NoError(t, errors.Join(err, ck.Close()))
		require.NotRegexp(t, `\p{Cyrillic}`, string(tokenizer.Decode(slices.Concat(windows.Tokens...))))
	})
	t.Run("pruning alone has no KL divergence", func(t *testing.T) {
		paths, _ := filepath.Glob(filepath.Join(copies, "*", "*"))
		score, err := paretopress.Evaluate(t.Context(), paretopress.Evaluation{Model: paths[0], Teacher: job.Model, Text: job.Text}, o)
		require.NoError(t, err)
		require.Zero(t, score.KL.Value)
		loss := score.Vocabulary // A random model spreads its probability evenly.
		require.InDelta(t, 1-float64(loss.After)/float64(loss.Before), loss.Removed, 0.05)
		require.Greater(t, loss.Length, 1.1)
	})
	t.Run("one check takes pruned and whole vocabularies", func(t *testing.T) {
		c := paretopress.Checking{Original: job.Model, Files: []string{file.Path, job.Model}, MaxTokens: 4}
		checks, err := paretopress.Check(t.Context(), c, o)
		require.NoError(t, err)
		require.Positive(t, checks[0].Vocabulary.Removed)
		require.Equal(t, checks[1].Prompts-1, checks[0].Prompts, "the Chinese prompt is left out")
		require.Zero(t, checks[1].Short.KL.Value)
	})
	t.Run("another model does not resume the run", func(t *testing.T) {
		other := job
		other.Model = modeltest.Multilingual(t, true)
		_, err := paretopress.Compress(t.Context(), other, o)
		require.ErrorContains(t, err, "another vocabulary")
	})
	t.Run("a deleted copy is made again", func(t *testing.T) {
		want := read(t, file.Path)
		require.NoError(t, errors.Join(os.RemoveAll(copies), os.Remove(file.Path)))
		_, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		require.Equal(t, want, read(t, file.Path))
	})
	t.Run("the copy is removed with its last run", func(t *testing.T) {
		require.NoError(t, paretopress.Remove(t.Context(), paretopress.Removal{Run: o.Out}, o))
		left, err := os.ReadDir(copies)
		require.NoError(t, err)
		require.Empty(t, left)
	})
}
