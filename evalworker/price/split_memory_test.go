package price_test

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// sharedOut prepares a run with a budget of memory, and returns how that is shared out.
func sharedOut(t *testing.T, folder string) (*evalworker.Workbench, *jobs.Shares) {
	t.Helper()
	w := evalworker.NewWorkbench(evalworker.Options{})
	t.Cleanup(func() { _ = w.Close() })
	ctx, stop := context.WithCancel(t.Context()) // at the first evaluation, which follows the split
	defer stop()
	_, err := evalworker.RunLocal(ctx, folder, 0, evalworker.Options{}, func(activity string, _ payload.Progress) {
		if activity == workflows.ActivityEvaluate {
			stop()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	shares, err := jobs.ReadShares(folder)
	if err != nil || shares == nil {
		t.Fatal(shares, err)
	}
	return w, shares
}

// TestMemoryIsShared prepares a job with a budget of memory: its answer and its cache fit into
// that, and no other pair of types leaves weights with a smaller sum of costs.
func TestMemoryIsShared(t *testing.T) {
	modeltest.Slow(t)
	folder := runtest.NewFolder(t, jobs.Builtin, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "", ""
		j.Types, j.Memory, j.Context, j.SeqLen, j.Budget = []string{"q8_0", "q5_0", "q4_K", "q3_K", "q2_K"}, "3.9MB", "512", 64, 100
		j.Text, j.MaxWindows = "", 16
		j.CacheTypes = []string{"f16", "q8_0", "q5_1", "q4_0"}
	})
	_, shares := sharedOut(t, folder)
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	first, err := r.Cheapest()
	if err != nil {
		t.Fatal(err)
	}
	bytes := r.Space.Bytes(first[0])
	if name := r.Job.Files()[0].Name; name != "builtin-for-3.9MB.gguf" || len(first) != 1 || bytes+shares.CacheBytes+shares.ComputeBytes > 3_900_000 || bytes < shares.WeightsBytes*9/10 {
		t.Errorf("%s: %d answers, the first of %d bytes beside %+v", name, len(first), bytes, shares)
	}
	price.CheckBestPair(t, r, shares)
	if shares.Keys == "f16" || shares.Values == "f16" || shares.KL <= 0 {
		t.Errorf("a cache in 16 bits was chosen: %+v", shares)
	}
	if n := len(shares.Others); n < 2 || shares.Others[0].Keys != "f16" || shares.Others[0].Context >= 512 || shares.Others[n-1].Context < 512 {
		t.Errorf("what else fits is wrong: %+v", shares)
	}
}

// TestMemoryForVLLM prepares a job for vLLM whose memory 16 bits do not fit: the cache is in FP8,
// and so the folder says. Reading the folder, its cache counts.
func TestMemoryForVLLM(t *testing.T) {
	folder := runtest.NewFolder(t, jobs.Builtin, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "", jobs.DeployableVLLM
		j.Types, j.Memory, j.Context, j.SeqLen, j.Budget = []string{"dense", "8b-gall-sym", "4b-g64"}, "2.8MB", "512", 64, 100
		j.Text, j.MaxWindows = "", 16
	})
	w, shares := sharedOut(t, folder)
	if shares.Keys != "fp8" || shares.Values != "fp8" || shares.KL <= 0 || len(shares.Others) != 1 || shares.WeightsBytes+shares.CacheBytes != 2_800_000 {
		t.Errorf("%+v", shares)
	}
	if got := shares.Start("m"); got != "vllm serve m --max-model-len 512 --kv-cache-dtype fp8" {
		t.Error(got)
	}
	config := filepath.Join(t.TempDir(), "levels")
	runtest.WriteFile(t, config, []byte("model.layers.0.mlp.down_proj: rtn-8b-gall-sym\n"))
	out := filepath.Join(t.TempDir(), "model")
	in := evalworker.ExportInput{Model: jobs.Builtin, Config: config, Format: evalworker.FormatHuggingFace, Runtime: jobs.DeployableVLLM, Cache: level.CacheFP8, Out: out, SeqLen: 64, MaxWindows: 2}
	if _, err := w.Export(t.Context(), in, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	nll := func(in evalworker.ScoreModelInput) float64 {
		in.Model, in.SeqLen, in.MaxWindows = out, 64, 2
		r, err := w.ScoreModel(t.Context(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		return r.NLL.Value
	}
	if in8, exact := nll(evalworker.ScoreModelInput{}), nll(evalworker.ScoreModelInput{CacheKeys: "f32", CacheValues: "f32"}); in8 == exact || math.Abs(in8/exact-1) > 0.01 {
		t.Errorf("NLL %v with the folder's own cache, %v with an exact one", in8, exact)
	}
}

// TestSmallBatch prepares a job whose memory is too small beside the buffers of 512 tokens.
func TestSmallBatch(t *testing.T) {
	folder := runtest.NewFolder(t, jobs.Builtin, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "", ""
		j.Types, j.Memory, j.Context, j.SeqLen, j.Budget = []string{"q8_0", "q4_K", "q2_K"}, "7MB", "512", 64, 100
		j.Text, j.MaxWindows = "", 16
	})
	_, shares := sharedOut(t, folder)
	if flags := shares.Flags(); !strings.HasPrefix(flags, "-c 512 -ub 128") || shares.WeightsBytes+shares.CacheBytes+shares.ComputeBytes != 7_000_000 {
		t.Errorf("%s: %+v", flags, shares)
	}
}

// TestMemoryTooSmall checks what is said of a memory into which nothing fits, and of contexts that
// the model was not trained for.
func TestMemoryTooSmall(t *testing.T) {
	for want, change := range map[string]func(*jobs.Run){
		"--memory 2.9MB: 512 tokens of context take at least":     func(j *jobs.Run) { j.Memory = "2.9MB" },
		"--context 256 would fit":                                 func(j *jobs.Run) { j.Memory = "2.9MB" },
		`--cache-types: llama.cpp has no KV cache of type "q6_K"`: func(j *jobs.Run) { j.CacheTypes = []string{"f16", "q6_K"} },
		`--cache-types: vllm has no KV cache of type "q8_0"`:      func(j *jobs.Run) { j.Deployable, j.CacheTypes = jobs.DeployableVLLM, []string{"q8_0"} },
		"--context: 65536 tokens are more than the":               func(j *jobs.Run) { j.Context = "64k" },
	} {
		job := jobs.Run{Memory: "20MB", Context: "512"}
		change(&job)
		job.SetDefaults()
		if err := evalworker.Check(t.Context(), job, nil); !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// TestMemoryOfJob checks that a job that shares its memory keeps its key, and its file no target.
func TestMemoryOfJob(t *testing.T) {
	folder := t.TempDir()
	job := jobs.Run{Memory: "20MB", Context: "1k"}
	job.SetDefaults()
	if err := job.Write(folder); err != nil {
		t.Fatal(err)
	}
	before, err := job.Key()
	if err != nil {
		t.Fatal(err)
	}
	if err := durable.PublishJSON(folder, jobdir.Memory, jobs.Shares{WeightsBytes: 5_000_000}); err != nil {
		t.Fatal(err)
	}
	read, err := jobs.ReadRun(folder)
	if err != nil {
		t.Fatal(err)
	}
	after, err := read.Key()
	if err != nil {
		t.Fatal(err)
	}
	if read.Target != "size=5000000" || string(before) != string(after) || read.Named(folder).Target != "" || read.Context != "1024" {
		t.Errorf("%+v", read)
	}
}
