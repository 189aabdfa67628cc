package resolve

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// planner plans runs of one model in one data directory.
type planner struct {
	t           *testing.T
	model, data string
}

func (pl planner) resolver() *Resolver {
	con := &ui.Console{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }}
	return New(&catalog.Catalog{Console: con, Data: pl.data})
}

func (pl planner) plan(size string, at catalog.Where, settings ...Setting) (RunPlan, error) {
	rs := pl.resolver()
	defer rs.CloseModels()
	settings = append(settings, Setting{Key: "model", Value: pl.model}, Setting{Key: "device", Value: "none"},
		Setting{Key: "evaluator", Value: "engine"})
	request, err := NewRequest[jobs.Run](File{}, settings, nil)
	require.NoError(pl.t, err)
	r := RunRequest{Request: request, Size: size, Files: true}
	r.Where = at
	if err := rs.CompleteSize(pl.t.Context(), &r); err != nil {
		return RunPlan{}, err
	}
	return rs.PlanRun(pl.t.Context(), r)
}

// begin stores a run that has begun.
func (pl planner) begin(size, out string) RunPlan {
	p, err := pl.plan(size, catalog.Where{Out: out})
	require.NoError(pl.t, err)
	require.NoError(pl.t, os.MkdirAll(filepath.Join(p.Folder, jobdir.Log), 0o755))
	require.NoError(pl.t, os.WriteFile(filepath.Join(p.Folder, jobdir.ID), []byte(p.ID+"\n"), 0o644))
	require.NoError(pl.t, p.Write())
	return p
}

// fusedModel writes a GPT-2, whose queries, keys and values share a matrix.
func fusedModel(t *testing.T) string {
	m := *modeltest.Families()["gpt2"]
	m.Layers, m.Hidden, m.Heads, m.KVHeads, m.HeadDim, m.FFN, m.Vocab = 2, 256, 4, 4, 64, 256, 256
	m.Fill()
	dir := t.TempDir()
	m.Write(t, dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "tokenizer.json"), modeltest.ByteTokenizer(), 0o644))
	return dir
}

// Release 624e9e46 took these for the sizes of two presets of [fusedModel].
const (
	earlierQ5 = "945.8kB"
	earlierQ3 = "801.9kB"
)

func TestResumedRunKeepsTheSizeOfItsPreset(t *testing.T) {
	model := fusedModel(t)
	for name, c := range map[string]struct{ stored, typed, out string }{
		"in the data directory": {earlierQ5, "Q5_K_M", ""},
		"in its own directory":  {earlierQ5, "Q5_K_M", "run"},
		"with a named file":     {earlierQ5, "Q5_K_M", "small.gguf"},
		"with several sizes":    {earlierQ5 + ",850kB," + earlierQ3, "Q5_K_M,850kB,Q3_K_L", "run"},
	} {
		t.Run(name, func(t *testing.T) {
			pl := planner{t, model, t.TempDir()}
			if c.out != "" {
				c.out = filepath.Join(t.TempDir(), c.out)
			}
			begun := pl.begin(c.stored, c.out)
			p, err := pl.plan(c.typed, catalog.Where{Out: c.out, Resume: true})
			require.NoError(t, err)
			require.True(t, p.Exists)
			require.Equal(t, begun.Folder, p.Folder)
			require.Equal(t, begun.Job.Files(), p.Job.Files())
			require.Equal(t, c.stored, p.Size)
		})
	}
}

func TestOtherRunsGetTheRealSizeOfAPreset(t *testing.T) {
	pl := planner{t, fusedModel(t), t.TempDir()}
	begun := pl.begin(earlierQ5, "")

	fresh, err := pl.plan("Q5_K_M", catalog.Where{})
	require.NoError(t, err)
	require.NotEqual(t, begun.Job.Target, fresh.Job.Target)

	reseeded, err := pl.plan("Q5_K_M", catalog.Where{Resume: true}, Setting{Key: "seed", Value: "7"})
	require.NoError(t, err)
	require.Equal(t, fresh.Job.Target, reseeded.Job.Target)

	_, err = pl.plan("Q3_K_L", catalog.Where{Out: begun.Folder, Resume: true})
	require.ErrorContains(t, err, "was started with --size "+earlierQ5)
}
