package paretopress_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker/front"
)

// TestOwnOptimizer runs the optimiser of the example, and goes on with a larger budget.
func TestOwnOptimizer(t *testing.T) {
	job, o := small(t), paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "run")}
	job.NoCheck, job.Settings["method"], job.Settings["target"] = true, "own:climb", "bpw=6.5"
	for steps, budget := range []string{"128", "256"} {
		job.Settings["budget"] = budget
		res, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		require.FileExists(t, res.Files[0].Path)
		f, err := front.Read(res.Folder)
		require.NoError(t, err)
		require.Equal(t, steps+1, f.Steps)
	}
	job.Settings["method"] = "own:other"
	_, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: t.TempDir()})
	require.Equal(t, "method", paretopress.SettingOf(err))
}
