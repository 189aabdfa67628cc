package rundir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

func TestInitialStateIsComputedOncePerJob(t *testing.T) {
	levels := []search.Choice{{Name: "large", Bytes: 80}, {Name: "small", Bytes: 40}}
	job := search.Job{Space: &search.Space{Kind: jobs.SpaceQuant}, Table: &search.Table{}, SeqLen: 16, Windows: 8}
	for i, name := range []string{"a", "b"} {
		job.Space.Units = append(job.Space.Units, search.Unit{Name: name, Params: 80, Levels: levels})
		job.Table.Add([][]float32{{0.1}, {float32(1 + i)}}, []float64{1, 2}, 1, 16)
	}
	for size, want := range map[float64]search.Candidate{80: {1, 1}, 120: {1, 0}} {
		job.Target = search.Target{Kind: search.TargetSize, Value: size}
		computed, err := newOptimizer(jobs.MethodGuided, job)
		require.NoError(t, err)
		require.Equal(t, []search.Candidate{want}, computed.Progress().Incumbents)
		cached := lastInitial.Load()
		restored, err := newOptimizer(jobs.MethodGuided, job)
		require.NoError(t, err)
		require.Same(t, cached, lastInitial.Load())
		require.Equal(t, computed.Ask(1000), restored.Ask(1000))
	}
}
