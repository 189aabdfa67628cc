package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// TestTrainingOutlivesItsInputs takes away a training's configuration, text and bank.
func TestTrainingOutlivesItsInputs(t *testing.T) {
	t.Parallel()
	env, model, text, out := dataEnv(t), modeltest.Folder(t), builtinText(t, 1000), t.TempDir()
	job := paretopress.Job{Model: model, Text: builtinText(t, 1000), Size: "30kB", Quick: true,
		Settings: map[string]string{"seq-len": "16", "types": "q4_0,q8_0"}}
	options := paretopress.Options{Data: env["PARETOPRESS_DATA"]}
	run, err := paretopress.Compress(t.Context(), job, options)
	require.NoError(t, err)
	only := func(pattern ...string) string {
		paths, err := filepath.Glob(filepath.Join(pattern...))
		require.NoError(t, err)
		require.Len(t, paths, 1)
		return paths[0]
	}
	config := only(run.Folder, jobdir.Configs, "*")
	bank := filepath.Base(filepath.Dir(only(options.Data, "banks", "*", "manifest.json")))
	inputs := []string{"--model", model, "--config", config, "--bank", bank, "--seq-len", "16"}
	finetune := with(inputs, "finetune", "--text", text, "--method", "scales", "--steps", "1", "--batch", "1", "--out",
		out)
	object(t, env, finetune...)

	r := call(t, env, "bank", "rm", bank)
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.err, "needs it as its bank; to remove it anyway: paretopress bank rm "+bank+" --force")

	object(t, env, "bank", "rm", bank, "--force")
	require.NoError(t, os.Remove(text))
	require.NoError(t, os.Remove(filepath.Join(out, jobdir.Result)))
	object(t, env, with(finetune, "--resume")...)

	object(t, env, "jobs", "rm", run.ID)
	require.NoFileExists(t, config)
	object(t, env, "bank", "rm", bank, "--force")
	require.Contains(t, call(t, env, "finetune", "--resume", "--out", out).err, "repeat the command that made it")
	_, err = paretopress.Compress(t.Context(), job, options)
	require.NoError(t, err)
	require.Zero(t, call(t, env, "jobs", "rm", run.ID, out).code)
	object(t, env, with(inputs, "export", "--delta", out, "--text", job.Text, "--out",
		filepath.Join(t.TempDir(), "x.gguf"))...)
}

// TestInputOfAnUnfinishedJobIsNotReplaced covers the commands that write over a model.
func TestInputOfAnUnfinishedJobIsNotReplaced(t *testing.T) {
	t.Parallel()
	env, named := dataEnv(t), filepath.Join(t.TempDir(), "small.gguf")
	job := paretopress.Job{Model: modeltest.Folder(t), Text: builtinText(t, 1000), Size: "30kB", Quick: true,
		Settings: map[string]string{"seq-len": "16", "types": "q4_0,q8_0"}}
	options := paretopress.Options{Data: env["PARETOPRESS_DATA"], Out: named}
	run, err := paretopress.Compress(t.Context(), job, options)
	require.NoError(t, err)
	reader := filepath.Join(options.Data, "runs", "reader")
	require.NoError(t, jobs.Training{Model: named, Text: job.Text}.Write(reader))

	_, err = paretopress.Compress(t.Context(), job, options)
	require.NoError(t, err, "repeating the run replaces nothing")
	improved, other := job, job
	improved.Quick, other.Seed = false, 7
	for _, job := range []paretopress.Job{improved, other} {
		_, err = paretopress.Compress(t.Context(), job, options)
		require.ErrorIs(t, err, paretopress.ErrOutputTaken)
	}
	r := call(t, env, "export", run.ID, "--out", named, "--force")
	require.Contains(t, r.err, "the unfinished training reader needs it as its model")

	object(t, env, "jobs", "rm", "reader")
	object(t, env, "export", run.ID, "--out", named, "--force")
}
