package cli

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/jobs"
)

// jobOf returns the job of run that a file and a command line describe.
func jobOf(t *testing.T, file string, args ...string) (jobs.Run, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t, os.WriteFile(name, []byte(file), 0o666))
	flags := pflag.NewFlagSet("run", pflag.ContinueOnError)
	jobFlags(flags, &jobs.Run{})
	require.NoError(t, flags.Parse(args))
	r, err := requestOf[jobs.Run](new(session), flags, startFlags{file: name})
	if err != nil {
		return r.Job, err
	}
	return r.Checked("")
}

// Whatever a flag takes, a job's file takes.
func TestJobFileLikeFlags(t *testing.T) {
	job, err := jobOf(t, "model: ./m.gguf\ntext: [a.txt, b.txt]\nseq_len: 64\nbudget: 20k\ntime: 2h\nbits: 3, 4\ntypes:\n  - Q8_0\n  - q4_K\nwrite: 90M\nsparsity_step: 12.5%\nseed:\ntext-digest: abc\n", "--seq-len", "128")
	require.NoError(t, err)
	require.Equal(t, jobs.Run{Model: "./m.gguf", Text: "a.txt,b.txt", SeqLen: 128, Budget: 20e3, Time: 2 * time.Hour, Bits: []int{3, 4}, Types: []string{"Q8_0", "q4_K"}, Sizes: []string{"90M"}, SparsityStep: 0.125, TextDigest: "abc"}, job)
	job, err = jobOf(t, "```yaml\nseq-len: 64\n```\n")
	require.NoError(t, err, "a block of Markdown")
	require.Equal(t, 64, job.SeqLen)
	var many strings.Builder
	for i := range 30000 {
		fmt.Fprintf(&many, "key%d: %d\n", i, i)
	}
	for file, want := range map[string]string{
		"seq-len: long\n":                        `job.yaml:1: seq-len: "long" is not a whole number`,
		"model: m\ntime: soon\n":                 `job.yaml:2: time: "soon" is not a duration such as 2h`,
		"budget: lots\n":                         `budget: "lots" is not a number of tokens`,
		"seq-len: 64\nseq_len: 128\n":            "job.yaml:2: seq-len is already set on line 1",
		"model: {a: b}\n":                        "model: want a value, or a list",
		"modle: m\n":                             `there is no setting "modle" (line 1)`,
		many.String():                            `"key0" (line 1), "key1" (line 2), "key2" (line 3) and 29997 more`,
		"model.layers.0.mlp.down_proj: q4_K\n":   "a configuration of levels",
		"Once upon a time there was a compiler.": "is not a job",
		"":                                       "is empty",
		"```\nseq-len: long\n```":                "job.yaml:2: ",
		"budget: 0\n":                            "--budget: 0",
	} {
		began := time.Now()
		_, err := jobOf(t, file)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "jobs.Run")
		require.Less(t, len(err.Error()), 400)
		require.Less(t, time.Since(began), 2*time.Second)
	}
}

// Flags of run that are not the job's can be in its file, and the command line wins.
func TestJobFileOfRun(t *testing.T) {
	dir := t.TempDir()
	write := func(text string) string {
		name := filepath.Join(dir, "job.yaml")
		require.NoError(t, os.WriteFile(name, []byte("\ufeff"+text), 0o666))
		return name
	}
	for _, c := range []struct {
		file string
		args []string
		want string
	}{
		{"size: 1.2 MB\ndry-run: true\n", nil, "target: size=1.2 MB"},
		{"size: 1.2MB\ndry_run: yes\n", []string{"--size", "1300k"}, "target: size=1300k"},
		{"target: bpw=4\nbank: ~/banks\n", []string{"--dry-run"}, "bank: " + dir + "/banks"},
		{"size: 1MB\ntarget: bpw=3\n", []string{"--dry-run"}, "size and target both set the target size"},
	} {
		var stdout, stderr bytes.Buffer
		Run(t.Context(), Options{Args: append([]string{"run", "builtin", "-f", write(c.file)}, c.args...), Stdout: &stdout, Stderr: &stderr,
			Getenv: func(name string) string { return map[string]string{"PARETOPRESS_DATA": dir, "HOME": dir}[name] }})
		require.Contains(t, stdout.String()+stderr.String(), c.want)
	}
}

// A job's file may be a pipe, as in run -f <(…), which can be read only once.
func TestJobFileFromPipe(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no /dev/fd")
	}
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = r.Close() }()
	path := fmt.Sprintf("/dev/fd/%d", r.Fd())
	_, err = w.WriteString("steps: 3\ndry-run: true\n")
	require.NoError(t, errors.Join(err, w.Close()))
	if _, err := os.Stat(path); err != nil {
		t.Skip("pipes have no paths here")
	}
	job := object(t, dataEnv(t), "finetune", "-f", path)["job"].(map[string]any)
	require.EqualValues(t, 3, job["steps"])
}
