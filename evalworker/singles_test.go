package evalworker

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestMain(m *testing.M) {
	llamatest.Serve()
	debug.SetGCPercent(400) // runs of tiny models leave much garbage in a small heap
	os.Exit(m.Run())
}

// TestMixtureIsSearched compresses a model of which no more is known than the list of its matrices:
// llama.cpp calibrates, prices and scores it, and its file is read back.
func TestMixtureIsSearched(t *testing.T) {
	modeltest.Slow(t)
	for method, corrected := range map[string]int{"groups/1": 0, "singles/1": 16} {
		t.Run(method, func(t *testing.T) { searchMixture(t, method, corrected) })
	}
}

// beginWithMethod prepares a run as a release with the given method for KL costs did. Its bank
// is left with the samples directory of the current method, which must not be in its way.
func beginWithMethod(t *testing.T, folder string, o Options, method string) {
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }()
	_, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
	require.NoError(t, err)
	prepared, err := rundir.ReadPrepared(folder)
	require.NoError(t, err)
	require.Equal(t, "groups/1", prepared.Prices)
	prepared.Prices = method
	runtest.WriteFile(t, filepath.Join(folder, jobdir.Prepared), durable.EncodeJSON(prepared))
}

func searchMixture(t *testing.T, method string, corrected int) {
	o := Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}}
	path := filepath.Join(t.TempDir(), "m.gguf")
	runtest.WriteFile(t, path, modeltest.Mixture().Bytes())
	folder := runtest.NewFolder(t, path, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "size=500kB", jobs.DeployableGGUF
		j.Types = []string{"q8_0", "q4_K", "q3_K", "iq3_xxs", "q2_K", "iq2_s"}
	})
	beginWithMethod(t, folder, o, method)
	if _, err := RunLocal(t.Context(), folder, 0, o, nil); err != nil {
		t.Fatal(err)
	}
	front, err := ReadFront(folder)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := rundir.OpenSearch(folder); err != nil {
		t.Error(err)
	} else if at := modulesWithFactors(t, r); at != corrected {
		t.Errorf("the prices of %d matrices are corrected, want %d", at, corrected)
	}
	best, err := front.Lookup("best")
	if err != nil {
		t.Fatal(err)
	}
	var uniform float64
	for _, b := range front.Baselines {
		if slices.Contains(b.Kinds, "uniform") {
			uniform = b.HeldOut.KL.Value
		}
	}
	if kl := best.HeldOut.KL.Value; !(kl > 0 && kl < uniform) {
		t.Errorf("KL %v, of uniform levels %v", kl, uniform)
	}
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }()
	files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, func(payload.Progress) {}) // compares scores
	if err != nil {
		t.Fatal(err)
	}
	file := files.Files[0].Path
	if info, err := os.Stat(file); err != nil || info.Size() > 500_000 || info.Size() < 480_000 {
		t.Fatalf("%v, %v", info, err)
	}
	written, err := model.OpenAny(file)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = written.Close() }()
	if len(written.Config().Matrices()) != 16 {
		t.Errorf("the file has %d matrices", len(written.Config().Matrices()))
	}
}

// modulesWithFactors returns how many modules have a factor other than 1 in a run's bank.
func modulesWithFactors(t *testing.T, r *rundir.Run) (n int) {
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	b, err := w.host.Bank(r)
	require.NoError(t, err)
	texts, err := os.ReadDir(filepath.Join(b.Dir(), "costs"))
	require.NoError(t, err)
	for _, text := range texts {
		for _, u := range r.Space.Units {
			costs, err := b.Costs(text.Name(), u.Parts()[0])
			require.NoError(t, err)
			if f := costs["factor"].KL; f > 0 && f != 1 {
				n++
			}
		}
	}
	return n
}

// TestEnginePricesForLlama: of a model that the engine knows, its gradients price the levels and
// llama.cpp scores the candidates, in steps.
func TestEnginePricesForLlama(t *testing.T) {
	o := Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}}
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, "", 0, "bpw=4.5", jobs.DeployableGGUF
		j.Types, j.Evaluator = []string{"q8_0", "q4_0", "iq4_nl"}, jobs.EvaluatorLlama
	})
	if _, err := RunLocal(t.Context(), folder, 0, o, nil); err != nil {
		t.Fatal(err)
	}
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	if p := r.Prepared; p.Prices != price.SamplesVersion || !strings.HasPrefix(p.Evaluator, "llama.cpp ") || r.Costs.Alone {
		t.Errorf("prices %q, scores by %q", p.Prices, p.Evaluator)
	}
	if front := runtest.DecodeFront(t, folder); front.Steps < 2 || front.Tokens == 0 {
		t.Errorf("%d steps with %d tokens", front.Steps, front.Tokens)
	}
}
