package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

func TestFailuresAsJSON(t *testing.T) {
	const id = "tiny-0123abcd"
	dir := runtest.NewFolder(t, modeltest.Folder(t), nil)
	require.NoError(t, jobs.WriteID(dir, id))
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for name, test := range map[string]struct {
		ctx  context.Context
		args []string
		code int
		run  string
	}{
		"wrong flag":     {t.Context(), []string{"run", "--sise", "2MB"}, exitUsage, ""},
		"refused job":    {t.Context(), []string{"run", "--size", "1kB"}, exitUsage, ""},
		"other settings": {t.Context(), []string{"run", "--resume", "--out", dir, "--seed", "9"}, exitUsage, id},
		"not running":    {t.Context(), []string{"jobs", "pause", dir}, exitFailed, id},
		"interrupted":    {interrupted, []string{"run", "--resume", "--out", dir}, exitInterrupted, id},
	} {
		t.Run(name, func(t *testing.T) {
			r := callIn(test.ctx, dataEnv(t), append(test.args, "--json")...)
			var got failure
			require.NoError(t, json.Unmarshal([]byte(r.out), &got), r.err)
			require.Equal(t, []any{test.code, test.code, test.run}, []any{r.code, got.ExitCode, got.Run}, r.err)
			require.NotEmpty(t, got.Error)
			require.Contains(t, r.err, test.run)
		})
	}
}

func TestFailureAfterResultPrintsNoSecondValue(t *testing.T) {
	var out bytes.Buffer
	s := newSession(Options{Args: []string{"check", "--json"}, Stdout: &out, Stderr: io.Discard})
	require.NoError(t, s.PrintJSON(1))
	s.reportFailure(errors.New("the file has failed its check"), exitFailed)
	require.Equal(t, "1", strings.TrimSpace(out.String()))
}
