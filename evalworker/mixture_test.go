package evalworker

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// mixtureRun returns the folder of a run on a mixture of experts that the engine computes.
func mixtureRun(t *testing.T, by string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "m.gguf")
	runtest.WriteFile(t, path, modeltest.KnownMixture().Bytes())
	return runtest.NewFolder(t, path, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "size=560kB", jobs.DeployableGGUF
		j.Types, j.Evaluator = []string{"q8_0", "q4_K", "q3_K", "q2_K"}, by
	})
}

// TestMixtureInEngine compresses a mixture without llama.cpp, with prices from gradients.
func TestMixtureInEngine(t *testing.T) {
	modeltest.Slow(t)
	o, folder := Options{Threads: 1}, mixtureRun(t, "")
	_, err := RunLocal(t.Context(), folder, 0, o, nil)
	require.NoError(t, err)
	r, err := rundir.OpenSearch(folder)
	require.NoError(t, err)
	require.Equal(t, price.SamplesVersion, r.Prepared.Prices)
	front := runtest.DecodeFront(t, folder)
	best, err := front.Lookup("best")
	require.NoError(t, err)
	compared := false
	for _, b := range front.Baselines {
		if slices.Contains(b.Kinds, "uniform") {
			require.Less(t, best.HeldOut.KL.Value, b.HeldOut.KL.Value)
			compared = true
		}
	}
	require.True(t, compared)

	w := NewWorkbench(o)
	defer func() { _ = w.Close() }()
	files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet) // compares scores
	require.NoError(t, err)
	info, err := os.Stat(files.Files[0].Path)
	require.NoError(t, err)
	require.InDelta(t, 550_000, info.Size(), 10_000)

	// The bank has kept what each expert read.
	f, _ := importanceOf(t, o, ImportanceInput{Folder: folder, Out: filepath.Join(t.TempDir(), "i.gguf")})
	for _, name := range []string{"blk.1.ffn_up_exps.weight", "blk.1.ffn_down_exps.weight"} {
		squares, err := f.MeanSquares(name, 2, 256)
		require.NoError(t, err)
		require.NotEqual(t, squares[0], squares[1])
	}
}

// TestMixtureRoundsItsCache checks that the engine does not take a mixture's cache types for free.
func TestMixtureRoundsItsCache(t *testing.T) {
	ck, err := model.OpenAny(modeltest.ConvertedFamilies()["qwen3_moe"].Folder(t))
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	kind, err := level.ParseCacheType("q4_0")
	require.NoError(t, err)
	v, err := level.Cached(kind, kind, ck.Config(), nil)
	require.NoError(t, err)
	require.NotNil(t, v[model.CacheKeys].Rounds(0))
}

// TestMixtureStaysWithLlama prepares a run again that llama.cpp began although its job names no
// evaluator, as in the releases whose engine had no experts.
func TestMixtureStaysWithLlama(t *testing.T) {
	w := NewWorkbench(Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}})
	defer func() { _ = w.Close() }()
	folder := mixtureRun(t, jobs.EvaluatorLlama)
	prepare := func() *rundir.Prepared {
		_, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
		require.NoError(t, err)
		p, err := rundir.ReadPrepared(folder)
		require.NoError(t, err)
		return p
	}
	first, job := prepare(), filepath.Join(folder, jobdir.RunJob)
	named := runtest.ReadFile(t, job)
	unnamed := regexp.MustCompile(`(?m)^evaluator: llama\n`).ReplaceAll(named, nil)
	require.NotEqual(t, named, unnamed)
	runtest.WriteFile(t, job, unnamed)
	require.Equal(t, first, prepare())
}

// TestGemma4InEngine makes a file of a model with an embedding for each block and with keys that
// nothing reads, on one worker and on three.
func TestGemma4InEngine(t *testing.T) {
	c := modeltest.ConvertedFamilies()["gemma4"]
	for name, shape := range c.Shapes {
		if strings.Contains(name, "language_model.layers.1.self_attn.") {
			c.Shapes[strings.Replace(name, "layers.1.", "layers.5.", 1)] = shape
		}
	}
	dir := c.Folder(t)
	var written [][]byte
	for _, slots := range []int{1, 3} {
		o, folder := Options{Threads: slots, Slots: slots}, runtest.NewFolder(t, dir, func(j *jobs.Run) {
			j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "size=480kB", jobs.DeployableGGUF
			j.Types, j.Budget = []string{"q8_0", "q4_0"}, 1
		})
		_, err := RunLocal(t.Context(), folder, 0, o, nil)
		require.NoError(t, err)
		w := NewWorkbench(o)
		defer func() { _ = w.Close() }()
		files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet) // compares scores
		require.NoError(t, err)
		ck, err := model.OpenAny(files.Files[0].Path)
		require.NoError(t, err)
		defer func() { _ = ck.Close() }()
		unread, err := ck.Tensor("blk.5.attn_k.weight")
		require.NoError(t, err)
		require.Equal(t, "Q4_0", unread.Type)
		var data []byte
		for _, tensor := range ck.Parts()[0].Tensors {
			data = append(data, tensor.Data...)
		}
		written = append(written, data)

		// A few rows drawn at random would hardly include a token of the text, and cost nothing.
		r, err := rundir.OpenSearch(folder)
		require.NoError(t, err)
		require.Equal(t, price.SamplesVersion, r.Prepared.Prices)
		sampler, err := price.NewSampler(w.host, r)
		require.NoError(t, err)
		table, err := model.Dense(ck, model.PerLayerEmbedding)
		require.NoError(t, err)
		require.Greater(t, sampler.RowCount(table, model.PerLayerEmbedding), 512)
	}
	require.True(t, slices.Equal(written[0], written[1]))
}

// TestIdleMatricesGetLevels rounds a model with a head for multi-token prediction, which
// calibration does not reach.
func TestIdleMatricesGetLevels(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.ConvertedFamilies()["qwen3_5"].Folder(t), func(j *jobs.Run) {
		j.QuantMethod, j.Bits, j.Group, j.Target, j.Budget = "gptq", []int{3, 4}, 32, "bpw=4", 300
	})
	_, err := RunLocal(t.Context(), folder, 0, Options{Threads: 1}, nil)
	require.NoError(t, err)
}

// TestHeadIsNoReasonToBuildAll checks that a model with a head for multi-token prediction is priced
// on samples, so that only the levels of its file are built.
func TestHeadIsNoReasonToBuildAll(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.ConvertedFamilies()["qwen3_5_moe"].Folder(t), func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "bpw=7", jobs.DeployableGGUF
		j.Types, j.Budget = []string{"q8_0", "q4_0"}, 1
	})
	_, err := RunLocal(t.Context(), folder, 0, Options{Threads: 1}, nil)
	require.NoError(t, err)
	p, err := rundir.ReadPrepared(folder)
	require.NoError(t, err)
	require.Equal(t, price.SamplesVersion, p.Prices)
}
