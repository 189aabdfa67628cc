package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/search"
)

// once scores the first pick and ends.
type once struct {
	Pick search.Candidate
	Told bool
}

func (o *once) Ask(int64) []search.Trial {
	if o.Told {
		return nil
	}
	return []search.Trial{{Candidate: o.Pick, Windows: []int{0}}}
}

func (o *once) Tell([]search.Result) error { o.Told = true; return nil }
func (o *once) State() ([]byte, error)     { return json.Marshal(o) }
func (o *once) Progress() search.Progress {
	return search.Progress{Incumbents: []search.Candidate{o.Pick}}
}

func init() {
	search.Register("once", search.Method{
		New: func(job search.Job) (search.Optimizer, error) {
			pick, err := job.FirstPick()
			return &once{Pick: pick}, err
		},
		Restore: func(_ *search.Space, _ *search.Table, state []byte) (search.Optimizer, error) {
			o := new(once)
			return o, json.Unmarshal(state, o)
		},
	})
}

// TestOwnParts runs jobs that need what only some workers have, beside a worker that has none of it
// and would fail them.
func TestOwnParts(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs sh")
	}
	t.Parallel()
	server, err := devserver.Start(devserver.Options{DataDir: t.TempDir(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Stop(t.Context())) }()
	dir, model := t.TempDir(), modeltest.Folder(t)
	text, script := filepath.Join(dir, "text"), filepath.Join(dir, "score.sh")
	require.NoError(t, os.WriteFile(text, modeltest.Prose(600), 0o644))
	require.NoError(t, os.WriteFile(script, []byte(`echo "{\"size\": $(wc -c < "$1")}"`), 0o644))
	line := "sh " + script + " {file}"

	working, stop := context.WithCancel(t.Context())
	stopped := make(chan result)
	for _, flags := range [][]string{nil, {"--allow-command", "sizer=" + line}} {
		env := dataEnv(t)
		go func() {
			stopped <- callIn(working, env, append([]string{"worker", "--address", server.Address()}, flags...)...)
		}()
	}
	defer func() { stop(); <-stopped; <-stopped }()

	env := dataEnv(t)
	job := []string{"run", "--address", server.Address(), "--model", model, "--text", text, "--bpw", "6", "--types", "q8_0,q4_0", "--seq-len", "32", "--no-check",
		"--fitness", "size", "--offspring", "2", "--generations", "1", "--fitness-command"}
	for _, command := range []string{"sizer", line} {
		out := t.TempDir()
		got := call(t, env, append(job, command, "--out", out)...)
		require.Zero(t, got.code, got.err)
		require.Regexp(t, `size IN THE SEARCH +HELD OUT\n[0-9a-f]{12}\* `, got.out)
		f, err := front.Read(out)
		require.NoError(t, err)
		best, _ := f.Best()
		require.InDelta(t, best.Bytes, best.HeldOut.Numbers["size"], 200, "the command gets the candidate's file")
	}
	for _, more := range [][]string{nil, {"--store", t.TempDir()}} {
		got := call(t, env, append(append(job, line, "--detach", "--seed", "1"), more...)...)
		require.Equal(t, 2, got.code)
		require.Contains(t, got.err, "cannot run commands on the workers")
	}

	c, err := client.DialContext(t.Context(), client.Options{HostPort: server.Address(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	defer c.Close()
	own := paretopress.Job{Model: model, Text: text, NoCheck: true, Settings: map[string]string{"method": "own:once", "target": "bpw=6", "types": "q8_0,q4_0", "seq-len": "32"}}
	res, err := paretopress.Compress(t.Context(), own, paretopress.Options{Data: t.TempDir(), Client: c})
	require.NoError(t, err)
	require.FileExists(t, res.Files[0].Path)
	f, err := front.Read(res.Folder)
	require.NoError(t, err)
	require.Equal(t, 1, f.Candidates)
}
