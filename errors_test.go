package paretopress_test

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

// mockHub points the library at a Hub on this machine.
func mockHub(t *testing.T) *hubtest.Server {
	server := hubtest.New(t)
	env := server.Env(t.TempDir())
	for _, name := range []string{"HF_ENDPOINT", "HF_HOME", "HF_HUB_CACHE", "HF_TOKEN", "HF_HUB_OFFLINE"} {
		t.Setenv(name, env(name))
	}
	return server
}

// requireCause checks that a job is refused with the cause want and no other.
func requireCause(t *testing.T, want error, job paretopress.Job, out string) error {
	t.Helper()
	_, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: t.TempDir(), Out: out})
	t.Log(err)
	require.ErrorIs(t, err, want)
	require.ErrorIs(t, err, paretopress.ErrUsage)
	require.NotRegexp(t, `(^| )--(model|size|memory|context|out|resume|force|types)\b`, err.Error())
	for _, other := range []error{
		paretopress.ErrModelNotFound, paretopress.ErrAccessDenied, paretopress.ErrDamaged, paretopress.ErrUnsupported,
		paretopress.ErrOutOfReach, paretopress.ErrFitsAlready, paretopress.ErrOutputTaken,
	} {
		if other != want {
			require.NotErrorIs(t, err, other)
		}
	}
	return err
}

func TestErrModelNotFound(t *testing.T) {
	mockHub(t).Commit("owner/empty", map[string]string{"README.md": "empty"})
	for _, model := range []string{"./nope", "models/llama", "hf:owner/nope", "hf:owner/empty/x.gguf"} {
		err := requireCause(t, paretopress.ErrModelNotFound, paretopress.Job{Model: model}, "")
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
}

func TestErrAccessDenied(t *testing.T) {
	mockHub(t).SetHook(func(w http.ResponseWriter, _ *http.Request) bool {
		hubtest.Refuse(w, http.StatusUnauthorized, "GatedRepo", "restricted")
		return true
	})
	_ = requireCause(t, paretopress.ErrAccessDenied, paretopress.Job{Model: "hf:owner/gated"}, "")
}

func TestErrDamaged(t *testing.T) {
	job := small(t)
	require.NoError(t, os.Truncate(filepath.Join(job.Model, "model.safetensors"), 5000))
	_ = requireCause(t, paretopress.ErrDamaged, job, "")
}

func TestErrUnsupported(t *testing.T) {
	job := small(t)
	require.NoError(t, os.WriteFile(filepath.Join(job.Model, "config.json"), []byte(`{"model_type": "novel"}`), 0o644))
	_ = requireCause(t, paretopress.ErrUnsupported, job, "")
}

func TestErrFitsAlready(t *testing.T) {
	_ = requireCause(t, paretopress.ErrFitsAlready, sized(small(t), "1GB"), "")
}

func TestErrOutputTaken(t *testing.T) {
	job, mine := small(t), filepath.Join(t.TempDir(), "mine.gguf")
	require.NoError(t, os.WriteFile(mine, []byte("mine"), 0o644))
	other := compress(t, sized(job, "36kB"), paretopress.Options{Data: t.TempDir()})
	for _, out := range []string{mine, other.Folder} {
		var setting *paretopress.SettingError
		require.ErrorAs(t, requireCause(t, paretopress.ErrOutputTaken, sized(job, "38kB"), out), &setting)
		require.Equal(t, "Options.Out", setting.Field)
	}
}

func TestErrOutOfReachHasTheSmallestSize(t *testing.T) {
	job := sized(small(t), "1kB")
	var size *paretopress.SizeError
	require.ErrorAs(t, requireCause(t, paretopress.ErrOutOfReach, job, ""), &size)
	require.Greater(t, size.Max, size.Min)
	job.Size, job.Sizes = "", []int64{size.Min}
	require.LessOrEqual(t, compress(t, job, paretopress.Options{Data: t.TempDir()}).Files[0].Bytes, size.Min)
}

func TestErrOutOfReachHasTheSmallestMemory(t *testing.T) {
	job := sized(small(t), "")
	job.Memory, job.ContextLength = 1000, 96
	var size *paretopress.SizeError
	require.ErrorAs(t, requireCause(t, paretopress.ErrOutOfReach, job, ""), &size)
	job.Memory = size.Min
	require.Contains(t, compress(t, job, paretopress.Options{Data: t.TempDir()}).Files[0].Start, "-c 96")
}

func TestErrorsNameTheirField(t *testing.T) {
	for field, job := range map[string]paretopress.Job{
		"Job.Size":                {Size: "big"},
		`Job.Settings["seq_len"]`: {Settings: map[string]string{"seq_len": "64"}},
		"Job.Sizes":               {Sizes: []int64{-1}},
		"Job.Texts":               {Texts: []string{"nope.txt"}},
		"Job.Runtime":             {Runtime: "abacus"},
		"Job.Memory":              {Memory: -1},
		"Job.ContextLength":       {Memory: 8 << 30, ContextLength: -1},
		`Job.Settings["seed"]`:    {Settings: map[string]string{"seed": "x"}},
	} {
		_, err := paretopress.Forecast(t.Context(), job, paretopress.Options{Data: t.TempDir()})
		var setting *paretopress.SettingError
		require.ErrorAs(t, err, &setting, field)
		require.Equal(t, field, setting.Field)
		require.ErrorContains(t, err, field)
	}
}
