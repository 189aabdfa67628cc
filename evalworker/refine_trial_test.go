package evalworker

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// deepModel returns a checkpoint that has just enough blocks for a trial on two of them. Whether
// refinement improves random weights is a matter of chance, and with this shape it does.
func deepModel(t *testing.T) string {
	t.Helper()
	return modeltest.FolderOf(t, modeltest.Model{Layers: 11, Hidden: 32, Heads: 2, KVHeads: 1, HeadDim: 16, FFN: 96})
}

func TestPlanAfterTrial(t *testing.T) {
	deep := deepModel(t)
	for name, test := range map[string]struct {
		stopped bool
		refine  string
		left    time.Duration
		number  int
		tokens  int64 // 0 if nothing is refined
	}{
		"enough gain":          {tokens: 256},
		"too little gain":      {stopped: true},
		"forced by a time":     {stopped: true, left: time.Hour, tokens: 256},
		"about as many tokens": {stopped: true, refine: "250", tokens: 256},
		"fewer tokens":         {stopped: true, refine: "128", number: 1, tokens: 128},
		"more tokens":          {stopped: true, refine: "512", number: 1, tokens: 512},
	} {
		t.Run(name, func(t *testing.T) {
			folder := runtest.NewFolder(t, deep, refined)
			w := NewWorkbench(Options{})
			defer func() { _ = w.Close() }()
			require.NoError(t, (&local{bench: w, folder: folder}).prepare(t.Context()))
			plan := func(v *payload.Verdict, left time.Duration) payload.PlanRefiningResult {
				out, err := w.PlanRefining(t.Context(), payload.PlanRefiningInput{Folder: folder, Verdict: v, Left: left}, runtest.Quiet)
				require.NoError(t, err)
				return out
			}
			plan(nil, 0)
			plan(&payload.Verdict{Trial: &payload.RefinementTrial{Gain: 0.035, Stopped: test.stopped, Tokens: 256}}, 0)
			require.NoError(t, jobs.Limit(folder, jobs.Limits{Budget: 1, Refine: test.refine}))
			got := plan(nil, test.left)
			if test.tokens == 0 {
				require.Nil(t, got.Next)
				require.Regexp(t, "predicts 3 % lower.*--refine 256$", got.Note)
				return
			}
			require.NotNil(t, got.Next)
			require.Equal(t, test.number, got.Next.Number)
			require.Equal(t, test.tokens, got.Next.Tokens)
		})
	}
}

func TestInterruptedTrialPredictsTheSame(t *testing.T) {
	deep := deepModel(t)
	calm, folder := runtest.NewFolder(t, deep, refined), runtest.NewFolder(t, deep, refined)
	runtest.Run(t, calm, Options{Threads: 1})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := RunLocal(ctx, folder, 0, Options{Threads: 2, Cache: 1}, func(_ string, p payload.Progress) {
		if p.Note == payload.NoteTrial+"block 2 of 2" {
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	runtest.Run(t, folder, Options{Threads: 2})
	require.NotNil(t, bestOf(t, calm).RefinementTrial)
	require.Equal(t, bestOf(t, calm).RefinementTrial, bestOf(t, folder).RefinementTrial)
}

// stopAfterTrial runs a trial and stores that it stopped, whatever it predicts for random weights.
func stopAfterTrial(t *testing.T, folder string) {
	t.Helper()
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := RunLocal(ctx, folder, 0, Options{}, func(activity string, _ payload.Progress) {
		if activity == workflows.ActivityRefine {
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	out, err := w.Refine(t.Context(), payload.RefineInput{Folder: folder}, runtest.Quiet)
	require.NoError(t, err)
	out.Verdict.Trial.Stopped = true
	_, err = w.PlanRefining(t.Context(), payload.PlanRefiningInput{Folder: folder, Verdict: out.Verdict}, runtest.Quiet)
	require.NoError(t, err)
}

// forcedAfterTrial runs a job whose trial stops, and forces its refinement. It returns the run
// directory and the progress of the forced refinement.
func forcedAfterTrial(t *testing.T) (folder string, progress []payload.Progress) {
	t.Helper()
	folder = runtest.NewFolder(t, deepModel(t), refined)
	stopAfterTrial(t, folder)
	runtest.Run(t, folder, Options{})
	require.True(t, bestOf(t, folder).RefinementTrial.Stopped)
	require.Nil(t, bestOf(t, folder).Refined)
	require.NoError(t, jobs.Limit(folder, jobs.Limits{Budget: 1, Refine: "256"}))
	_, err := RunLocal(t.Context(), folder, 0, Options{Threads: 1}, func(activity string, p payload.Progress) {
		if activity == workflows.ActivityRefine && p.Total > 0 {
			progress = append(progress, p)
		}
	})
	require.NoError(t, err)
	return folder, progress
}

func TestForcedRefinementAfterTrial(t *testing.T) {
	folder, progress := forcedAfterTrial(t)
	t.Run("keeps the blocks of the trial", func(t *testing.T) {
		built := map[int64]bool{}
		for _, p := range progress {
			built[blockOf(p)] = built[blockOf(p)] || strings.Contains(p.Note, "_proj")
		}
		require.Equal(t, []bool{false, false, true, true}, []bool{built[0], built[1], built[2], built[10]})
	})
	t.Run("reports progress on one scale", func(t *testing.T) {
		last := progress[len(progress)-1]
		require.Equal(t, last.Total, last.Done)
		for i, p := range progress[:len(progress)-1] {
			require.Equal(t, last.Total, p.Total)
			require.LessOrEqual(t, p.Done, progress[i+1].Done, "after %s", p.Note)
		}
	})
	t.Run("counts the pass through the trial's blocks as progress", func(t *testing.T) {
		done := map[string]int64{}
		for _, p := range progress {
			done[p.Note] = p.Done
		}
		require.Greater(t, done["block 2 of 11"], done["block 1 of 11"])
	})
	t.Run("can be rebuilt in one go", func(t *testing.T) {
		require.NotNil(t, bestOf(t, folder).Refined)
		want := fileOf(t, folder)
		require.NoError(t, os.RemoveAll(filepath.Join(folder, jobdir.Refined)))
		files, _ := filepath.Glob(filepath.Join(folder, "*.gguf"))
		require.NoError(t, os.Remove(files[0]))
		require.True(t, string(want) == string(fileOf(t, folder)), "the rebuilt file differs")
	})
}
