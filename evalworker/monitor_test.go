package evalworker

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestMonitor checks that the best of a search comes from the same windows and never rises, that it
// is cheap, and that a search in which it is never scored has the same results.
func TestMonitor(t *testing.T) {
	t.Parallel()
	model, change := modeltest.Folder(t), func(j *jobs.Run) { j.Budget = 4000 }
	folder := runtest.NewFolder(t, model, change)
	var shown []payload.Progress
	_, err := RunLocal(t.Context(), folder, 0, Options{}, func(step string, p payload.Progress) {
		if step == payload.PhaseSearch {
			shown = append(shown, p)
		}
	})
	require.NoError(t, err)
	f := runtest.DecodeFront(t, folder)
	r, err := rundir.OpenSearch(folder)
	require.NoError(t, err)
	part, err := r.Windows(rundir.PartSearch)
	require.NoError(t, err)
	var first, last rundir.Monitor
	for n := range f.Steps {
		step, err := r.ReadStep(n)
		require.NoError(t, err)
		m := r.Observe(step.Monitor, part)
		if first.Windows == nil {
			first = m
		} else {
			require.Equal(t, first.Windows, m.Windows)
			require.LessOrEqual(t, m.Best, last.Best)
		}
		last = m
	}
	require.Positive(t, last.Best)
	require.Less(t, last.Best, first.Best)
	require.LessOrEqual(t, last.Tokens-first.Tokens, f.Tokens/25)
	want := payload.State{Tokens: f.Tokens, Candidates: int64(f.Candidates), Best: last.Best}.Progress(4000)
	got := shown[len(shown)-1]
	require.Equal(t, [2]int64{want.Done, want.Total}, [2]int64{got.Done, got.Total})
	require.Contains(t, got.Note, want.Note[:len(want.Note)-len("generation 0")])

	// A new workbench counts the candidates of a resumed search from its log.
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	adv, err := w.Advance(t.Context(), payload.AdvanceInput{Folder: folder, Step: f.Steps - 2, Budget: 4000}, runtest.Quiet)
	require.NoError(t, err)
	require.EqualValues(t, f.Candidates, adv.Asked)

	unwatched := runtest.NewFolder(t, model, change)
	steps(t, unwatched, func() *Workbench { return w }, func(ask string, batches [][2]int) {
		var a rundir.Ask // without the monitor's trial
		require.NoError(t, durable.ReadJSON(filepath.Join(unwatched, ask), &a))
		for _, b := range batches {
			if b[1] <= len(a.Trials) {
				_, err := w.Evaluate(t.Context(), payload.EvaluateInput{Folder: unwatched, Ask: ask, From: b[0], To: b[1]}, runtest.Quiet)
				require.NoError(t, err)
			}
		}
	})
	for _, name := range []string{jobdir.Front, jobdir.Evaluations} {
		require.Equal(t, runtest.ReadFile(t, filepath.Join(folder, name)), runtest.ReadFile(t, filepath.Join(unwatched, name)), name)
	}
}
