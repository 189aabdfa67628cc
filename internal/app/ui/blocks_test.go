package ui

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The two running activities have one block each, so only the workflow knows how far the step is.
func TestProgressOfSingleBlocks(t *testing.T) {
	running := payload.Pending{Activity: workflows.ActivityBuildLevels, Running: true}
	running.Progress = payload.Progress{Total: 1, Unit: "blocks"}
	st := payload.Status{Phase: payload.PhaseBank, Pending: []payload.Pending{running, running}}
	st.Blocks = payload.BlockProgress{Done: 5, Total: 20, Seconds: 10}

	_, part, note := fileStage(st)
	require.Equal(t, 0.25, part)
	require.Contains(t, note, "5 of 20 blocks")
	require.Equal(t, 70.0, TimeLeftOf(st, time.Now()).Step, "14 blocks are left for two workers")
}
