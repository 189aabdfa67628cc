package rundir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
)

func TestDriveFromAnotherSystem(t *testing.T) {
	drive := t.TempDir()
	want := filepath.Join(drive, "data", "banks", "0123")
	require.NoError(t, os.MkdirAll(want, 0o755))
	for _, job := range []jobs.Run{
		{Bank: `E:\data\banks`, Model: `E:\models\small`},
		{Bank: "/media/ssd/data/banks", Model: "/media/ssd/models/small"},
	} {
		require.Equal(t, "small", job.ModelName())
		for _, run := range []string{"out", "data/runs/id"} {
			require.Equal(t, want, movedBank(filepath.Join(drive, run), job.Bank, "0123"))
			require.Empty(t, movedBank(filepath.Join(drive, run), job.Bank, "4567"))
		}
	}
}
