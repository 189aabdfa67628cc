package evalworker

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestStoredScoresDoNotCountAsWork(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	runtest.Run(t, folder, Options{})
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	work := func() (tokens int64, windows int) {
		p, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
		require.NoError(t, err)
		f, err := w.Finalists(t.Context(), payload.FinalistsInput{Folder: folder, Step: p.Step}, runtest.Quiet)
		require.NoError(t, err)
		return p.Work.Finalists, f.Work[0].Windows
	}
	finished, windows := work()
	require.Zero(t, windows)

	run, err := rundir.Open(folder)
	require.NoError(t, err)
	ask, err := run.ReadAsk(jobdir.Final)
	require.NoError(t, err)
	part, err := run.Windows(ask.Part)
	require.NoError(t, err)
	trial := ask.Trials[0]
	require.EqualValues(t, len(trial.Windows)*run.Prepared.SeqLen, finished, "only a new file would be measured")

	_, digest, err := run.IdentifyIn(ask, trial, part)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(folder, jobdir.Scores, digest+".json")))
	unfinished, windows := work()
	require.Equal(t, len(trial.Windows), windows)
	require.Greater(t, unfinished, finished)
}
