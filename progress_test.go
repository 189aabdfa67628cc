package paretopress

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/workload"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The test plays a run that keeps exactly to its forecast. In each stage, the time left must be the
// rest of the forecast, and the overall progress the part of it that has passed.
func TestForecastTimeLeftAndProgressAgree(t *testing.T) {
	model, text := modeltest.Chat(t)
	settings := map[string]string{"seq-len": "64", "calibration-tokens": "512"}
	job := Job{Model: model, Text: text, Size: "30kB,36kB", Quick: true, Settings: settings}
	rs, err := Options{Data: t.TempDir()}.resolver(nil)
	require.NoError(t, err)
	defer rs.CloseModels()
	p, _, err := plan(t.Context(), rs, job, "", false)
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(p.Folder, 0o755))
	require.NoError(t, p.Write())
	bench := evalworker.NewWorkbench(rs.Options())
	defer func() { _ = bench.Close() }()
	prepared, err := bench.Prepare(t.Context(), payload.PrepareInput{Folder: p.Folder}, func(payload.Progress) {})
	require.NoError(t, err)
	overall := newOverallProgress(nil, true)
	overall.count(t.Context(), rs, p)

	// The times are stretched and the blocks are many, so that rounding does not matter.
	const stretch, blocks, written = 1e6, 1000, 1e6
	ck, err := rs.OpenAny(t.Context(), model)
	require.NoError(t, err)
	planned := forecast.WorkOf(p.Job, ck.Config())
	planned.Speed, planned.Writes = workload.UsualSpeed, written
	outlook := forecast.Ahead(ck.Config(), planned)
	total, token := stretch*outlook.Levels.Seconds(), stretch*outlook.Text.Seconds()/written
	prepared.Blocks = blocks

	w, passed := prepared.Work, 0.0
	for _, stage := range []struct {
		step          string
		picked        int
		work, perUnit int64 // perUnit is multiplied by the number of blocks.
	}{
		{StepBuildLevels, 0, w.Calibration, w.Calibration},
		{StepMeasureCosts, 0, w.Costs, w.Costs},
		{StepBuildLevels, 2, 2 * (w.Blocks + w.Head), 2 * w.Blocks},
	} {
		running := payload.Pending{
			Activity: stage.step, Running: true,
			Progress: payload.Progress{Total: blocks}, UnitSeconds: token * float64(stage.perUnit) / blocks,
		}
		status := payload.Status{
			Phase: payload.PhaseBank, Prepared: &prepared, Picked: stage.picked, Pending: []payload.Pending{running},
		}
		require.InEpsilon(t, total-passed, ui.TimeLeftOf(status, time.Time{}).File, 0.005, stage.step)
		overall.update(Progress{Step: stage.step, Done: blocks, Total: blocks})
		passed += token * float64(stage.work)
		require.InDelta(t, passed/total, overall.last.Overall, 0.001, stage.step)
	}
	require.InEpsilon(t, total, passed+2*token*float64(w.File), 0.001)
}

func TestStepsOfTheSearchDoNotAdvanceOtherStages(t *testing.T) {
	o := newOverallProgress(nil, false)
	o.update(Progress{Step: StepSearch, Done: 1, Total: 2})
	half := o.last.Overall
	require.Positive(t, half)
	for _, step := range []string{StepEvaluate, StepBuildLevels, StepWriteFiles, StepPaused} {
		o.update(Progress{Step: step, Done: 1, Total: 1})
		require.Equal(t, half, o.last.Overall, step)
	}
	o.update(Progress{Step: workflows.ActivityFinalists})
	o.update(Progress{Step: StepEvaluate, Done: 1, Total: 1})
	require.Greater(t, o.last.Overall, half)
}
