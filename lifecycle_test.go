package paretopress_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
)

func forecast(t *testing.T, job paretopress.Job, o paretopress.Options) paretopress.Estimate {
	t.Helper()
	e, err := paretopress.Forecast(t.Context(), job, o)
	require.NoError(t, err)
	return e
}

func TestTypedFieldsEqualSettings(t *testing.T) {
	base, o := small(t), paretopress.Options{Data: t.TempDir()}
	typed, untyped := sized(base, ""), sized(base, "36kB")
	typed.Text, typed.Texts = "", []string{base.Text}
	typed.Sizes, typed.Seed, typed.Runtime = []int64{36e3}, 7, paretopress.RuntimeGGUF
	untyped.Settings["seed"] = "7"
	require.Equal(t, forecast(t, untyped, o).ID, forecast(t, typed, o).ID)
}

func TestForecastCreatesNoRun(t *testing.T) {
	job, o := sized(small(t), "36kB"), paretopress.Options{Data: t.TempDir()}
	e := forecast(t, job, o)
	require.Positive(t, e.InitialFile)
	require.Greater(t, e.DiskBytes, int64(36e3))
	require.NoDirExists(t, filepath.Join(o.Data, "runs"))
	require.Equal(t, e.Folder, compress(t, job, o).Folder)
	require.Equal(t, e.ID, forecast(t, job, o).ID)
}

func TestForecastDownloadsNoWeights(t *testing.T) {
	job, server, files := sized(small(t), "36kB"), mockHub(t), map[string]string{}
	for _, name := range []string{"config.json", "tokenizer.json", "model.safetensors"} {
		files[name] = string(read(t, filepath.Join(job.Model, name)))
	}
	server.Commit("owner/tiny", files)
	job.Model = "hf:owner/tiny"
	for range 2 {
		e := forecast(t, job, paretopress.Options{Data: t.TempDir()})
		require.GreaterOrEqual(t, int(e.DownloadBytes), len(files["model.safetensors"]))
	}
}

func TestOverallProgressRisesToOne(t *testing.T) {
	job := small(t)
	job.NoCheck = true
	var seen []float64
	compress(t, job, paretopress.Options{Data: t.TempDir(), Progress: func(p paretopress.Progress) {
		seen = append(seen, p.Overall)
	}})
	require.IsNonDecreasing(t, seen)
	require.Equal(t, len(seen)-1, slices.Index(seen, 1))
	seen = slices.Compact(seen)
	require.Greater(t, len(seen), 8)
}

func TestLogLevels(t *testing.T) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	job := paretopress.Job{Size: "Q4_K_M,big"} // The size of the preset is logged as a note.
	_, err := paretopress.Forecast(t.Context(), job, paretopress.Options{Data: t.TempDir(), Logger: logger})
	require.ErrorIs(t, err, paretopress.ErrUsage)
	require.Regexp(t, `^.*level=WARN.*Job.Model is empty.*\n$`, log.String())
}

func TestFreshOutAfterCancel(t *testing.T) {
	job, data := sized(small(t), "36kB"), t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := paretopress.Options{Data: data, Out: t.TempDir(), Progress: func(p paretopress.Progress) {
		if p.Step == paretopress.StepBuildLevels {
			cancel()
		}
	}}
	first, err := paretopress.Compress(ctx, job, o)
	require.ErrorIs(t, err, context.Canceled)
	o.Out = t.TempDir()
	second := compress(t, job, o)
	require.NotEqual(t, first.ID, second.ID)
	require.NoError(t, paretopress.Remove(t.Context(), paretopress.Removal{Run: first.ID}, o))
	require.NoDirExists(t, first.Folder)
	require.Equal(t, second, compress(t, job, o))
}

func TestRemoveKeepsWhatIsStillNeeded(t *testing.T) {
	t.Chdir(t.TempDir())
	job, o := small(t), paretopress.Options{Data: "data"}
	a, b := compress(t, sized(job, "36kB"), o), compress(t, sized(job, "38kB"), o)
	banks, err := filepath.Glob(filepath.Join(o.Data, "banks", "*", "manifest.json"))
	require.NoError(t, err)
	require.Len(t, banks, 1)
	require.NoError(t, paretopress.Remove(t.Context(), paretopress.Removal{Run: a.ID, Bank: true}, o))
	require.FileExists(t, a.Files[0].Path)
	require.FileExists(t, banks[0])

	mine := filepath.Join(b.Folder, "mine.txt")
	require.NoError(t, os.WriteFile(mine, nil, 0o644))
	require.NoError(t, paretopress.Remove(t.Context(), paretopress.Removal{Run: b.Folder, Files: true, Bank: true}, o))
	require.NoFileExists(t, b.Files[0].Path)
	require.NoFileExists(t, banks[0])
	require.FileExists(t, mine)
}

func TestRemoveRefusesARunInUse(t *testing.T) {
	data, out := t.TempDir(), t.TempDir()
	var err error
	remove := sync.OnceFunc(func() {
		err = paretopress.Remove(t.Context(), paretopress.Removal{Run: out}, paretopress.Options{Data: data})
	})
	o := paretopress.Options{Data: data, Out: out, Progress: func(paretopress.Progress) { remove() }}
	compress(t, sized(small(t), "36kB"), o)
	require.ErrorIs(t, err, paretopress.ErrUnavailable)
}

func TestRemoveTakesTheOutputPath(t *testing.T) {
	o := paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "small.gguf")}
	res := compress(t, sized(small(t), "36kB"), o)
	require.NoError(t, paretopress.Remove(t.Context(), paretopress.Removal{Run: o.Out, Files: true}, o))
	require.NoDirExists(t, res.Folder)
	require.FileExists(t, o.Out)
}
