package paretopress_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/results"
)

// compressUntil cancels a call at the first report that meets a condition.
func compressUntil(t *testing.T, job paretopress.Job, data string, enough func(paretopress.Progress) bool) paretopress.Result {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	res, err := paretopress.Compress(ctx, job, paretopress.Options{Data: data, Progress: func(p paretopress.Progress) {
		if enough(p) {
			cancel()
		}
	}})
	require.ErrorIs(t, err, context.Canceled)
	return res
}

// requireBestFile checks that a result's file holds the best model that the run's log knows.
func requireBestFile(t *testing.T, res paretopress.Result) {
	t.Helper()
	front, err := results.ReadFrontSoFar(res.Folder)
	require.NoError(t, err)
	best, err := front.Lookup(front.Files[0].ID)
	require.NoError(t, err)
	require.Len(t, res.Files, 1)
	require.Equal(t, best.ID, res.Files[0].ID)
	require.True(t, evalworker.Wrote(res.Folder, front.Files[0], best), "the file holds another model")
}

func TestCanceledSearchReturnsBestFile(t *testing.T) {
	for name, limit := range map[string]time.Duration{"budget": 0, "time limit": time.Hour} {
		t.Run(name, func(t *testing.T) {
			job, data := small(t), t.TempDir()
			job.Time = limit
			maps.Copy(job.Settings, map[string]string{"method": "evopress", "budget": "1M", "target": "bpw=6"})
			afterSteps := func(n int) paretopress.Result {
				return compressUntil(t, job, data, func(p paretopress.Progress) bool {
					if p.Step == paretopress.StepSearch {
						n--
					}
					return n < 0
				})
			}
			early := afterSteps(4)
			requireBestFile(t, early)
			later := afterSteps(8)
			requireBestFile(t, later)
			require.NotEqual(t, early.Files[0].SHA256, later.Files[0].SHA256, "the search has found nothing better")
		})
	}
}

func TestCanceledHealingReturnsBestFileAndResumes(t *testing.T) {
	job, data := small(t), t.TempDir()
	maps.Copy(job.Settings, map[string]string{"heal": "best", "heal-steps": "2"})
	canceled := compressUntil(t, job, data, func(p paretopress.Progress) bool { return p.Step == paretopress.StepTrain })
	requireBestFile(t, canceled)
	require.NotNil(t, canceled.Files[0].KL)

	checking := func(p paretopress.Progress) bool { return p.Step == paretopress.StepCheckFiles }
	resumed, whole := compressUntil(t, job, data, checking), compressUntil(t, job, t.TempDir(), checking)
	require.Equal(t, whole.Files[0].SHA256, resumed.Files[0].SHA256)
	require.NotEqual(t, canceled.Files[0].SHA256, resumed.Files[0].SHA256, "the file was not healed")
}
