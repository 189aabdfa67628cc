package evalworker

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A small MoE model calibrates on half of the default tokens, unless the user has chosen a number
// or the run began with an earlier version.
func TestExpertsCalibrationTokens(t *testing.T) {
	source := modeltest.ConvertedFamilies()["mixtral"].Folder(t)
	w := NewWorkbench(Options{Threads: 1})
	defer func() { _ = w.Close() }()
	newFolder := func(tokens int64) string {
		return runtest.NewFolder(t, source, func(j *jobs.Run) {
			runtest.Deployable(j)
			runtest.WriteFile(t, j.Text, modeltest.Prose(100_000))
			j.QuantMethod, j.CalibrationTokens = jobs.QuantCD, tokens
		})
	}
	for given, want := range map[int64]int{0: 8192, 12288: 12288} {
		folder := newFolder(given)
		for range 2 { // The second call resumes the run.
			_, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
			require.NoError(t, err)
		}
		r, err := rundir.Open(folder)
		require.NoError(t, err)
		windows, err := r.Windows(rundir.PartCalibration)
		require.NoError(t, err)
		require.Equal(t, want, windows.Len()*r.Job.SeqLen)
		require.Equal(t, builder.LateScalesVersion, r.Prepared.Experts)
	}

	folder := newFolder(0)
	o, err := inputs.Open(t.Context(), w.host, folder, runtest.Quiet)
	require.NoError(t, err)
	defer w.host.Pool.Release(o.Slot)
	whole := o
	r, _, err := o.Plan(folder, false)
	require.NoError(t, err)
	r.Prepared.Experts = builder.ExpertsVersion
	runtest.WriteFile(t, filepath.Join(folder, jobdir.Prepared), durable.EncodeJSON(r.Prepared))
	earlier, _, err := whole.Plan(folder, false)
	require.NoError(t, err)
	require.Equal(t, builder.ExpertsVersion, earlier.Prepared.Experts)
	require.Len(t, earlier.Prepared.Calibration, jobs.DefaultCalibrationTokens/r.Job.SeqLen)
}
