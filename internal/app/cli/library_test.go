package cli

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/log"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows"
)

// serverAndClient starts a server without workers, which ends with the test.
func serverAndClient(t *testing.T) (*devserver.Server, client.Client) {
	t.Helper()
	server, err := devserver.Start(devserver.Options{DataDir: t.TempDir(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, server.Stop(context.Background())) })
	c, err := client.DialContext(t.Context(), client.Options{HostPort: server.Address(), Namespace: devserver.DefaultNamespace})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return server, c
}

// TestLibraryWritesTheSame compares the command with the library, by itself and as a workflow.
func TestLibraryWritesTheSame(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	model, text := modeltest.Chat(t)
	job := paretopress.Job{Settings: map[string]string{"model": model, "text": text, "target": "bpw=5", "seq-len": "64", "types": "q4_0,q8_0", "budget": "2000"}}
	args := []string{"run", "--no-check=false"}
	for key, value := range job.Settings {
		args = append(args, "--"+key, value)
	}
	// The library looks for llama.cpp in this process's environment, and the check depends on it.
	sameRuntime := func() map[string]string {
		env := dataEnv(t)
		for _, name := range []string{"PARETOPRESS_LLAMA", "PATH", "HOME", "LD_LIBRARY_PATH"} {
			env[name] = os.Getenv(name)
		}
		return env
	}
	want := object(t, sameRuntime(), args...)

	server, c := serverAndClient(t)
	// A worker with a store takes some of the steps, and must not give its store to a job without.
	working, stop := context.WithCancel(t.Context())
	env, store, stopped := sameRuntime(), t.TempDir(), make(chan result)
	go func() { stopped <- callIn(working, env, "worker", "--address", server.Address(), "--store", store) }()
	defer func() { stop(); <-stopped }()
	for _, on := range []client.Client{nil, c} {
		ctx, cancel := context.WithCancel(t.Context())
		o := paretopress.Options{Data: t.TempDir(), Client: on, Progress: func(paretopress.Progress) { cancel() }}
		if got, err := paretopress.Compress(ctx, job, o); err != nil { // unless a workflow was faster than the first question
			require.ErrorIs(t, err, context.Canceled)
			require.Equal(t, on == nil, catalog.Interrupted(got.Folder), "a server would halt a workflow whose folder says so")
		}
		got, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		require.Equal(t, want["answers"].([]any)[0].(map[string]any)["check"].(map[string]any)["verdict"], got.Files[0].Check.Verdict)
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

// TestLibraryAtWork holds a call of the library in its first step, while commands and a second call
// turn to its run.
func TestLibraryAtWork(t *testing.T) {
	t.Parallel()
	env, out := dataEnv(t), filepath.Join(t.TempDir(), "run")
	model, text := modeltest.Chat(t)
	job := paretopress.Job{Model: model, Text: text, Quick: true, Settings: map[string]string{"size": "36kB", "seq-len": "64", "types": "q4_0,q8_0"}}
	o := paretopress.Options{Data: env["PARETOPRESS_DATA"], Out: out}
	held := false
	first := o
	first.Progress = func(p paretopress.Progress) {
		if held || p.Step != workflows.ActivityPrepare {
			return
		}
		held = true
		assert.Contains(t, call(t, env, "jobs", "--json").out, `"state": "running"`)
		assert.Contains(t, call(t, env, "jobs", "show", out, "--json").out, `"state": "running"`)
		for _, args := range [][]string{{"jobs", "rm", out}, {"jobs", "cancel", out}, {"run", "--resume", "--out", out}} {
			r := call(t, env, args...)
			assert.Equal(t, exitLater, r.code, "%v: %s", args, r.err)
		}
		named := filepath.Join(t.TempDir(), "x.gguf")
		r := call(t, env, "run", model, "--text", text, "--size", "36kB", "--seq-len", "64", "--types", "q4_0,q8_0", "--resume", "--out", named)
		assert.Equal(t, exitLater, r.code, r.err)
		assert.NoFileExists(t, filepath.Join(out, jobdir.Named), "a command that is refused leaves the folder as it is")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		second := o
		second.Progress = func(p paretopress.Progress) { assert.NotEqual(t, workflows.ActivityPrepare, p.Step) }
		_, err := paretopress.Compress(ctx, job, second)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
	}
	_, err := paretopress.Compress(t.Context(), job, first)
	require.NoError(t, err)
	require.True(t, held)
	require.Contains(t, call(t, env, "jobs").out, catalog.StateQuick)
	require.NoError(t, catalog.MarkStopped(out, catalog.StateKilled))
	require.Equal(t, catalog.StateKilled, object(t, env, "jobs", "show", out)["state"])
	require.Equal(t, exitFailed, call(t, env, "jobs", "watch", out).code)

	o.Client, err = client.NewLazyClient(client.Options{HostPort: closedPort(t), Logger: log.NewStructuredLogger(slog.New(slog.DiscardHandler))})
	require.NoError(t, err)
	defer o.Client.Close()
	job.Quick = false
	_, err = paretopress.Compress(t.Context(), job, o)
	require.ErrorIs(t, err, paretopress.ErrUnavailable)
}

// cue is a writer that calls a function when some text is written to it.
type cue struct {
	text string
	do   func()
}

func (c cue) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(c.text)) {
		c.do()
	}
	return len(p), nil
}

// TestLibraryWaitsForCommand asks for the first file of a run that a command is taking to its end.
// The call must wait, and must not put the first file in the place of the finished one.
func TestLibraryWaitsForCommand(t *testing.T) {
	t.Parallel()
	env := dataEnv(t)
	model, text := modeltest.Chat(t)
	job := paretopress.Job{Quick: true, Settings: map[string]string{"model": model, "text": text, "size": "36kB", "seq-len": "64", "types": "q4_0,q8_0"}}
	args := []string{"run", "--no-check"}
	for key, value := range job.Settings {
		args = append(args, "--"+key, value)
	}
	started, code := make(chan struct{}), make(chan int, 1)
	held, release := context.WithCancel(t.Context())
	go func() {
		hold := cue{"folder  ", func() { close(started); <-held.Done() }}
		code <- Run(t.Context(), Options{Args: args, Stdout: io.Discard, Stderr: hold, Getenv: func(key string) string { return env[key] }})
	}()
	select {
	case <-started:
	case c := <-code:
		t.Fatalf("the command has ended with %d", c)
	}
	res, err := paretopress.Compress(t.Context(), job, paretopress.Options{
		Data:     env["PARETOPRESS_DATA"],
		Logger:   slog.New(slog.NewTextHandler(cue{"waiting for it to finish", release}, nil)),
		Progress: func(p paretopress.Progress) { assert.Equal(t, workflows.ActivityWriteFiles, p.Step) },
	})
	assert.Error(t, held.Err(), "the call has not waited")
	release()
	require.Equal(t, exitOK, <-code)
	require.NoError(t, err)
	require.NotNil(t, res.Files[0].KL)
}

// TestLibraryObeysCommands pauses the workflow of a call twice, and then cancels it.
func TestLibraryObeysCommands(t *testing.T) {
	t.Parallel()
	server, c := serverAndClient(t)
	env, out := dataEnv(t), filepath.Join(t.TempDir(), "run")
	env["TEMPORAL_ADDRESS"] = server.Address()
	model, text := modeltest.Chat(t)
	job := paretopress.Job{Model: model, Text: text, Settings: map[string]string{"method": "nsga2", "budget": "100000000", "seq-len": "64", "types": "q4_0,q8_0"}}
	var shown map[string]any
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	res, err := paretopress.Compress(ctx, job, paretopress.Options{Data: env["PARETOPRESS_DATA"], Out: out, Client: c, Progress: func(p paretopress.Progress) {
		switch {
		case shown != nil:
		case p.Step == "search":
			object(t, env, "jobs", "pause", out)
		case p.Step == "paused":
			assert.Equal(t, true, object(t, env, "jobs", "pause", out)["paused"])
			shown = object(t, env, "jobs", "show", out)
			object(t, env, "jobs", "cancel", out)
		}
	}})
	require.ErrorIs(t, err, context.Canceled)
	require.ErrorContains(t, err, "cancelled on the server")
	require.Equal(t, res.ID, shown["id"])
	require.Equal(t, "paused", shown["state"])

	t.Run("a call works only on its own job", func(t *testing.T) { testOwnJobOnly(t, c) }) // A server is slow to start.
}

// testOwnJobOnly abandons a job, and runs the same job in another data directory. The first one
// must stand still until an ordinary worker comes.
func testOwnJobOnly(t *testing.T, c client.Client) {
	model, text := modeltest.Chat(t)
	job := paretopress.Job{Model: model, Text: text, Size: "36kB", Quick: true, Settings: map[string]string{"seq-len": "64", "types": "q4_0,q8_0"}}
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	brief, cancel := context.WithCancel(ctx)
	defer cancel()
	cancelling, err := client.NewClientFromExisting(c, client.Options{
		Namespace: devserver.DefaultNamespace, Interceptors: []interceptor.ClientInterceptor{&afterStart{do: cancel}},
	})
	require.NoError(t, err)
	defer cancelling.Close()
	left, err := paretopress.Compress(brief, job, paretopress.Options{Data: t.TempDir(), Client: cancelling})
	require.ErrorIs(t, err, context.Canceled)

	own, err := paretopress.Compress(ctx, job, paretopress.Options{Data: t.TempDir(), Client: c})
	require.NoError(t, err)
	require.FileExists(t, own.Files[0].Path)
	require.NoFileExists(t, filepath.Join(left.Folder, jobdir.First))

	worker, err := evalworker.New(c, evalworker.Options{})
	require.NoError(t, err)
	require.NoError(t, worker.Start())
	defer func() { require.NoError(t, worker.Stop()) }()
	require.NoError(t, workflows.Await(ctx, c, left.ID))
}

// afterStart calls a function as soon as its client has started a workflow.
type afterStart struct {
	interceptor.ClientInterceptorBase
	interceptor.ClientOutboundInterceptorBase
	do func()
}

func (a *afterStart) InterceptClient(next interceptor.ClientOutboundInterceptor) interceptor.ClientOutboundInterceptor {
	a.Next = next
	return a
}

func (a *afterStart) ExecuteWorkflow(ctx context.Context, in *interceptor.ClientExecuteWorkflowInput) (client.WorkflowRun, error) {
	defer a.do()
	return a.Next.ExecuteWorkflow(ctx, in)
}
