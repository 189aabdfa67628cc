package score

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func ignoreProgress(payload.Progress) {}

// tuned is a finished training.
type tuned struct {
	payload.FinishFinetuneResult
	job    jobs.Training
	host   *host.Host
	config model.Config
}

// tune trains a model for three steps, with all of its modules at one level.
func tune(t *testing.T, dir string, job jobs.Training, level string) tuned {
	t.Helper()
	ck, err := model.Open(job.Model)
	require.NoError(t, err)
	out := tuned{config: ck.Config(), host: host.New(evaluator.Options{Threads: 1})}
	t.Cleanup(func() { require.NoError(t, out.host.Close()) })
	require.NoError(t, ck.Close())
	var levels strings.Builder
	for _, m := range out.config.TrainedModules(false) {
		fmt.Fprintf(&levels, "%s: %s\n", m.Name, level)
	}
	job.Config, job.Text = filepath.Join(dir, "levels"), filepath.Join(dir, "text.txt")
	job.SeqLen, job.MaxWindows, job.Steps, job.Batch, job.Objective = 16, 8, 3, 2, jobs.ObjectiveNLL
	require.NoError(t, os.WriteFile(job.Config, []byte(levels.String()), 0o644))
	require.NoError(t, os.WriteFile(job.Text, []byte(strings.Repeat("a short text. ", 100)), 0o644))
	if job.Method == "lora" {
		job.Rank = 2
	}
	require.NoError(t, job.Write(dir))
	out.job = job

	_, err = training.Prepare(t.Context(), out.host.Pool, payload.PrepareFinetuneInput{Folder: dir}, ignoreProgress)
	require.NoError(t, err)
	_, err = training.Run(t.Context(), out.host.Pool, payload.TrainInput{Folder: dir, To: job.Steps}, ignoreProgress)
	require.NoError(t, err)
	out.FinishFinetuneResult, err = training.Finish(t.Context(), out.host.Pool, payload.FinishFinetuneInput{Folder: dir}, ignoreProgress)
	require.NoError(t, err)
	return out
}

// export writes the trained model. Export fails unless the result scores like that model.
func (r tuned) export(t *testing.T, format string) (writer.Result, error) {
	return Export(t.Context(), r.host, writer.Input{
		Model: r.job.Model, Config: r.job.Config, Delta: r.Delta, Text: r.job.Text, SeqLen: 16, MaxWindows: 1,
		Format: format, Out: filepath.Join(filepath.Dir(r.Delta), "tuned."+format), NoCard: true,
	}, ignoreProgress)
}

// TestEveryFamilyTrainsAndExports checks that training lowers the loss, and that the exported model,
// with its adapter if it has one, scores like the trained one.
func TestEveryFamilyTrainsAndExports(t *testing.T) {
	modeltest.Slow(t)
	cases := []struct{ method, level, format string }{
		{"spiel-ag", "dense", writer.FormatGGUF},
		{"lora", "q8_0", writer.FormatGGUF},
		{"lora", "int8", writer.FormatHuggingFace},
	}
	for _, family := range modeltest.Checkpoints() {
		source := family.Write(t)
		for _, c := range cases {
			t.Run(family.Name+"/"+c.method+"/"+c.format, func(t *testing.T) {
				r := tune(t, t.TempDir(), jobs.Training{Model: source, Method: c.method}, c.level)
				require.Less(t, r.After.NLL, r.Before.NLL)
				written, err := r.export(t, c.format)
				if c.format == writer.FormatHuggingFace && (r.config.Experts.Count > 0 || r.config.Arch == "gpt2") {
					require.ErrorContains(t, err, "--simulated") // transformers cannot load these quantized.
					return
				}
				require.NoError(t, err)
				require.InEpsilon(t, written.NLLCheck.Evaluated, written.NLLCheck.Exported, writer.RoundedTolerance)
				require.Equal(t, c.method == "lora", written.Adapter != "")
			})
		}
	}
}
