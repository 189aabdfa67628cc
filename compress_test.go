package paretopress_test

import (
	"bytes"
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/report"
)

// small returns a job that takes a second.
func small(t *testing.T) paretopress.Job {
	model, text := modeltest.Chat(t)
	return paretopress.Job{Model: model, Text: text, Settings: map[string]string{"target": "bpw=5", "seq-len": "64", "types": "q4_0,q8_0"}}
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return data
}

// TestCompress takes one job through its first file, a cancelled refining, a cancelled check and
// its end, and compares the file with the one of an undisturbed call.
func TestCompress(t *testing.T) {
	o, job := paretopress.Options{Data: t.TempDir()}, small(t)
	job.Quick = true
	quick, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	require.Nil(t, quick.Files[0].KL)
	first := read(t, quick.Files[0].Path)
	require.EqualValues(t, len(first), quick.Files[0].Bytes)
	require.Nil(t, quick.Files[0].Check)
	require.NoError(t, results.AddChecks(quick.Folder, map[string]report.Check{quick.Files[0].ID: {Verdict: "is the first file"}}))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	job.Quick, o.Progress = false, func(p paretopress.Progress) {
		if p.Step == "Refine" && strings.HasPrefix(p.Note, "block 2 ") {
			cancel()
		}
	}
	cancelled, err := paretopress.Compress(ctx, job, o)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, first, read(t, cancelled.Files[0].Path), "the best file so far")

	ctx, cancel = context.WithCancel(t.Context())
	defer cancel()
	o.Progress = func(p paretopress.Progress) {
		if p.Step == "CheckFiles" {
			cancel()
		}
	}
	_, err = paretopress.Compress(ctx, job, o)
	require.ErrorIs(t, err, context.Canceled)

	o.Progress = nil
	done, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	require.Equal(t, quick.ID, done.ID)
	require.Positive(t, done.Files[0].KL.Value)
	require.NotEmpty(t, done.Front)
	require.Contains(t, done.Files[0].Check.Verdict, "answers", "of the refined file")
	refined := read(t, done.Files[0].Path)
	require.NotEqual(t, first, refined)

	require.NoError(t, os.Remove(done.Files[0].Path))
	o.Progress = func(p paretopress.Progress) { require.Equal(t, "WriteFiles", p.Step) }
	again, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	require.Equal(t, done, again)

	out := filepath.Join(t.TempDir(), "small.gguf")
	whole, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: t.TempDir(), Out: out})
	require.NoError(t, err)
	require.Equal(t, out, whole.Files[0].Path)
	require.Equal(t, refined, read(t, out))

	score, err := paretopress.Evaluate(t.Context(), paretopress.Evaluation{Model: out, Teacher: job.Model, Text: job.Text, Windows: 1}, paretopress.Options{})
	require.NoError(t, err)
	require.Positive(t, score.KL.Value)
	require.Less(t, score.KL.Value, 0.2)

	broken, prompts := filepath.Join(t.TempDir(), "broken.gguf"), filepath.Join(t.TempDir(), "prompts.txt")
	require.NoError(t, os.WriteFile(broken, refined[:len(refined)/2], 0o644))
	require.NoError(t, os.WriteFile(prompts, []byte("The\n"), 0o644))
	checks, err := paretopress.Check(t.Context(), paretopress.Checking{Original: job.Model, Files: []string{out, broken}, Prompts: prompts, MaxTokens: 4}, paretopress.Options{})
	require.NoError(t, err)
	require.True(t, checks[0].Passed, checks[0].Verdict)
	require.False(t, checks[1].Passed)
}

// TestTime checks that a job whose time is up at once ends with its first rounding, measured.
func TestTime(t *testing.T) {
	job := small(t)
	job.Time = time.Millisecond
	res, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: t.TempDir()})
	require.NoError(t, err)
	require.NotNil(t, res.Files[0].KL)
	require.NotContains(t, string(read(t, filepath.Join(res.Folder, "front.json"))), `"refined"`)
}

// TestChangedInputs checks that other contents of an input make another job, or an error where
// there is only one folder.
func TestChangedInputs(t *testing.T) {
	job, o := small(t), paretopress.Options{Data: t.TempDir()}
	teacher, _ := modeltest.Chat(t)
	questions := filepath.Join(t.TempDir(), "questions")
	require.NoError(t, os.WriteFile(questions, []byte(`{"question": "Why?", "choices": ["so", "no"], "answer": 0}`), 0o644))
	job.Quick, job.Settings["teacher"], job.Settings["task"] = true, teacher, questions
	weights := filepath.Join(teacher, "model.safetensors")
	tuned := read(t, weights)
	tuned[len(tuned)-4] ^= 1
	for path, data := range map[string][]byte{
		weights: tuned, job.Text: modeltest.Prose(3000), questions: []byte(`{"question": "How?", "choices": ["so", "no"], "answer": 0}`),
	} {
		o.Data = t.TempDir()
		before, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, data, 0o644))
		_, err = paretopress.Compress(t.Context(), job, paretopress.Options{Data: o.Data, Out: before.Folder})
		require.ErrorIs(t, err, paretopress.ErrChanged, path)
		after, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		require.NotEqual(t, before.ID, after.ID, path)
	}
}

func TestErrorsNameTheirSetting(t *testing.T) {
	for setting, job := range map[string]paretopress.Job{
		"model":   {Model: filepath.Join(t.TempDir(), "none.gguf")},
		"size":    {Size: "100kB"},
		"time":    {Time: -time.Hour},
		"seq-len": {Settings: map[string]string{"seq-len": "long"}},
		"budget":  {Settings: map[string]string{"budget": "0"}},
		"method":  {Settings: map[string]string{"method": "luck"}},
		"modle":   {Settings: map[string]string{"modle": "builtin"}},
	} {
		data := t.TempDir()
		_, err := paretopress.Compress(t.Context(), job, paretopress.Options{Data: data})
		require.ErrorIs(t, err, paretopress.ErrUsage, setting)
		require.Equal(t, setting, paretopress.SettingOf(err), err)
		require.NoDirExists(t, filepath.Join(data, "runs"))
	}
}

// TestFromAnotherModule builds the program of the manual where no internal package can be named.
func TestFromAnotherModule(t *testing.T) {
	here, err := os.Getwd()
	require.NoError(t, err)
	const module = "github.com/paretopress/paretopress"
	_, program, _ := strings.Cut(string(read(t, "docs/guides/library.md")), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"main.go": program,
		"go.sum":  string(read(t, "go.sum")),
		"go.mod":  strings.Replace(string(read(t, "go.mod")), module, "example.test/user", 1) + "require " + module + " v0.0.0\nreplace " + module + " => " + strconv.Quote(here) + "\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	run := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	run("build", "-ldflags=-s -w", "-o", os.DevNull)
	packages := run("list", "-deps")
	require.Contains(t, packages, "go.temporal.io/sdk/client")
	require.NotContains(t, packages, "go.temporal.io/server")
	require.NotContains(t, packages, "cobra")
	require.NotContains(t, packages, "aws-sdk")
	require.NotContains(t, packages, "cloud.google.com/go/storage")
}

// TestBadInputsAreUsage gives files that no other attempt would make better.
func TestBadInputsAreUsage(t *testing.T) {
	job, o := small(t), paretopress.Options{Data: t.TempDir()}
	_, err := paretopress.Evaluate(t.Context(), paretopress.Evaluation{Model: job.Model, Text: job.Text, Teacher: "nowhere"}, o)
	require.ErrorIs(t, err, paretopress.ErrUsage)
	for field, e := range map[string]paretopress.Evaluation{"Text": {Model: job.Model}, "Windows": {Windows: -1}} {
		_, err = paretopress.Evaluate(t.Context(), e, o)
		require.ErrorIs(t, err, paretopress.ErrUsage)
		require.ErrorContains(t, err, field)
	}
	_, err = paretopress.Compress(t.Context(), paretopress.Job{Model: "README.md"}, o)
	require.ErrorIs(t, err, paretopress.ErrUsage)
	require.NoError(t, os.WriteFile(job.Text, modeltest.Prose(100), 0o644))
	_, err = paretopress.Compress(t.Context(), job, o)
	require.ErrorIs(t, err, paretopress.ErrUsage)
}

func TestLimits(t *testing.T) {
	job := small(t)
	job.Quick = true
	var files [][]byte
	for _, o := range []paretopress.Options{{Threads: 1, MaxMemory: "300MB"}, {Threads: 3}} {
		o.Data = t.TempDir()
		res, err := paretopress.Compress(t.Context(), job, o)
		require.NoError(t, err)
		files = append(files, read(t, res.Files[0].Path))
	}
	require.Equal(t, files[0], files[1])
	for setting, o := range map[string]paretopress.Options{"threads": {Threads: -1}, "max-memory": {MaxMemory: "1MB"}} {
		o.Data = t.TempDir()
		_, err := paretopress.Compress(t.Context(), job, o)
		require.ErrorIs(t, err, paretopress.ErrUsage)
		require.Equal(t, setting, paretopress.SettingOf(err))
	}
}

// sized returns a quick job for a file of a size.
func sized(job paretopress.Job, size string) paretopress.Job {
	job.Size, job.Quick, job.Settings = size, true, maps.Clone(job.Settings)
	delete(job.Settings, "target")
	return job
}

// Both jobs find the folder free. One must be refused, and not be given the other's file.
func TestTwoJobsRaceForOneFolder(t *testing.T) {
	job, o := small(t), paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "run")}
	var won atomic.Int32
	var both sync.WaitGroup
	for _, size := range []string{"36kB", "38kB"} {
		both.Go(func() {
			if res, err := paretopress.Compress(t.Context(), sized(job, size), o); err != nil {
				assert.ErrorIs(t, err, paretopress.ErrUsage)
				assert.Empty(t, res.Files)
			} else {
				won.Add(1)
				assert.Equal(t, size, res.Files[0].Size)
			}
		})
	}
	both.Wait()
	require.EqualValues(t, 1, won.Load())
}

func TestOlderRunLeavesNewerFile(t *testing.T) {
	job, data, path := small(t), t.TempDir(), filepath.Join(t.TempDir(), "served.gguf")
	after := func(size, out string) []byte {
		_, err := paretopress.Compress(t.Context(), sized(job, size), paretopress.Options{Data: data, Out: out})
		require.NoError(t, err)
		return read(t, path)
	}
	older, newer := after("36kB", path), after("38kB", path)
	require.False(t, bytes.Equal(older, newer))
	require.True(t, bytes.Equal(newer, after("36kB", "")), "it was not asked to write there")
	require.True(t, bytes.Equal(older, after("36kB", path)), "now it was")
}

func TestDamagedFileIsNotHandedOver(t *testing.T) {
	job, o := sized(small(t), "36kB"), paretopress.Options{Data: t.TempDir(), Out: filepath.Join(t.TempDir(), "served.gguf")}
	res, err := paretopress.Compress(t.Context(), job, o)
	require.NoError(t, err)
	good := read(t, o.Out)
	own, err := filepath.Glob(filepath.Join(res.Folder, "*.gguf"))
	require.NoError(t, err)
	require.NoError(t, os.Truncate(own[0], 100))
	res, err = paretopress.Compress(t.Context(), job, o)
	require.ErrorContains(t, err, "is not the file that the run wrote")
	require.True(t, bytes.Equal(good, read(t, o.Out)), "the user's copy was replaced")
	require.Empty(t, res.Files)
}
