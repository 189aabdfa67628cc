package workflows_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/worker"

	"github.com/paretopress/paretopress/workflows"
)

// TestReplay replays recorded histories. It fails if the code now decides differently than it did
// when they were recorded, which would break runs in progress. The histories are recorded by
//
//	go test ./internal/app/devserver -run TestRuns -record
//
// A change that breaks the replay needs workflow.GetVersion; record again only to add histories.
func TestReplay(t *testing.T) {
	files, err := filepath.Glob("testdata/histories/*.json")
	require.NoError(t, err)
	seen := map[string]bool{}
	for _, f := range files {
		name := strings.TrimSuffix(filepath.Base(f), ".json")
		kind, _, _ := strings.Cut(name, "-")
		seen[kind] = true
		t.Run(name, func(t *testing.T) {
			r := worker.NewWorkflowReplayer()
			workflows.Register(r)
			require.NoError(t, r.ReplayWorkflowHistoryFromJSONFile(quiet, f))
		})
	}
	for _, kind := range []string{"fresh", "grouped", "relayed", "continued", "retried", "poisoned", "failed", "paused", "stopped", "cancelled", "shared", "trained", "refined", "healed", "subnets", "examples"} {
		require.True(t, seen[kind], "no history of a run that was %s", kind)
	}
}
