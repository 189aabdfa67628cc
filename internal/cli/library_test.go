package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/internal/devserver"
)

// TestLibraryWritesTheSame compares the command with the library, by itself and as a workflow.
func TestLibraryWritesTheSame(t *testing.T) {
	t.Parallel()
	job := paretopress.Job{Size: "2.4MB", Settings: map[string]string{"seq-len": "64", "max-windows": "32", "calibration-tokens": "1024", "types": "q4_0,q5_0"}}
	args := []string{"run", "--size", job.Size}
	for key, value := range job.Settings {
		args = append(args, "--"+key, value)
	}
	want := object(t, dataEnv(t), args...)

	server, err := devserver.Start(devserver.Options{DataDir: t.TempDir(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Stop(t.Context())) }()
	c, err := client.DialContext(t.Context(), client.Options{HostPort: server.Address(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	defer c.Close()
	for _, on := range []client.Client{nil, c} {
		got, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: t.TempDir(), Client: on})
		require.NoError(t, err)
		require.Equal(t, want["run"], got.ID)
		for key, path := range map[string]string{"file": got.Files[0].Path, "front": filepath.Join(got.Folder, "front.json")} {
			a, err := os.ReadFile(want[key].(string))
			require.NoError(t, err)
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			require.True(t, bytes.Equal(a, b), path)
		}
		_, err = c.DescribeWorkflowExecution(t.Context(), got.ID, "")
		require.Equal(t, on != nil, err == nil, "it was a workflow")
	}
}
