package evalworker

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

const hugeModule = "model.layers.0.mlp.down_proj"

// hugeJob would give q5_1 to nearly every matrix, if it did not look at their inputs.
func hugeJob(j *jobs.Run) {
	runtest.Deployable(j)
	j.Types, j.Target, j.Budget, j.CalibrationTokens = []string{"q5_1", "iq4_nl"}, "size=40kB", 20*32, 256
}

// No point of a run has a type whose kernel overflows on the inputs of its matrix, whichever way
// the run takes to its levels.
func TestOverflowIsRuledOut(t *testing.T) {
	huge, importance := modeltest.FolderWithHugeInputs(t), filepath.Join(t.TempDir(), "importance.gguf")
	first := runtest.NewFolder(t, huge, hugeJob)
	runtest.Run(t, first, Options{})
	importanceOf(t, Options{}, ImportanceInput{Folder: first, Out: importance})
	for name, change := range map[string]func(*jobs.Run){
		"prices from samples": func(*jobs.Run) {},
		"all levels first":    func(j *jobs.Run) { j.QuantMethod = "rtn" },
		"no prices":           func(j *jobs.Run) { j.Method, j.Budget = jobs.MethodEvoPress, 4000 },
		"an importance file":  func(j *jobs.Run) { j.QuantMethod, j.Imatrix = jobs.QuantImatrix, importance },
		"with sub-blocks":     func(j *jobs.Run) { j.Space = jobs.SpaceJoint },
	} {
		t.Run(name, func(t *testing.T) {
			folder := runtest.NewFolder(t, huge, func(j *jobs.Run) { hugeJob(j); change(j) })
			runtest.Run(t, folder, Options{})
			before := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front))
			points := runtest.DecodeFront(t, folder).Points
			require.NotEmpty(t, points)
			for _, p := range points {
				config := string(runtest.ReadFile(t, filepath.Join(folder, p.Config)))
				require.NotRegexp(t, hugeModule+": .*q5_1", config)
				require.Contains(t, config, "q5_1")
			}
			runtest.Run(t, folder, Options{})
			require.Equal(t, before, runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)), "resumed")
		})
	}
}

// A run of a released version has numbered its candidates in the whole space, and keeps it. Its
// bank has no peaks, and gets them when a new run needs them.
func TestOverflowInReleasedRun(t *testing.T) {
	huge, banks := modeltest.FolderWithHugeInputs(t), t.TempDir()
	job := func(j *jobs.Run) { hugeJob(j); j.Bank = banks }
	old := runtest.NewFolder(t, huge, job)
	runtest.WriteFile(t, filepath.Join(old, jobdir.Overflows), []byte("[]")) // so that nothing looks at peaks
	runtest.Run(t, old, Options{})
	require.NoError(t, os.Remove(filepath.Join(old, jobdir.Overflows)))
	inputs, err := filepath.Glob(filepath.Join(banks, "*", "inputs", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, inputs)
	for _, name := range inputs {
		head, rest, _ := strings.Cut(string(runtest.ReadFile(t, name)), "\n")
		runtest.WriteFile(t, name, []byte(strings.ReplaceAll(head, `"peak"`, `"unknown"`)+"\n"+rest))
	}
	before := runtest.ReadFile(t, filepath.Join(old, jobdir.Front))

	best, _ := runtest.DecodeFront(t, old).Best()
	require.Regexp(t, hugeModule+": .*q5_1", string(runtest.ReadFile(t, filepath.Join(old, best.Config))))

	now := runtest.NewFolder(t, huge, job)
	runtest.Run(t, now, Options{})
	found, err := rundir.ReadOverflows(now)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, hugeModule, found[0].Unit)

	runtest.Run(t, old, Options{})
	require.Equal(t, before, runtest.ReadFile(t, filepath.Join(old, jobdir.Front)))
	require.NoFileExists(t, filepath.Join(old, jobdir.Overflows))
}

// A crash between the levels that are ruled out and the table of prices changes nothing.
func TestOverflowBeforePrices(t *testing.T) {
	huge := modeltest.FolderWithHugeInputs(t)
	whole, crashed := runtest.NewFolder(t, huge, hugeJob), runtest.NewFolder(t, huge, hugeJob)
	runtest.Run(t, whole, Options{})
	err := (&local{bench: newBench(t), folder: crashed}).prepare(t.Context())
	require.NoError(t, err)
	for _, name := range []string{jobdir.Costs, jobdir.First} {
		require.NoError(t, os.Remove(filepath.Join(crashed, name)))
	}
	runtest.Run(t, crashed, Options{})
	for _, name := range []string{jobdir.Costs, jobdir.Front} {
		require.Equal(t, durable.Digest(runtest.ReadFile(t, filepath.Join(whole, name))), durable.Digest(runtest.ReadFile(t, filepath.Join(crashed, name))), name)
	}
}

func newBench(t *testing.T) *Workbench {
	w := NewWorkbench(Options{})
	t.Cleanup(func() { _ = w.Close() })
	return w
}

// llama.cpp runs every file that is written: it computes NaN with the type that a run rules out,
// and the run's own file as its weights promise.
func TestFilesAreTried(t *testing.T) {
	huge, dir := modeltest.FolderWithHugeInputs(t), t.TempDir()
	o := Options{Try: llama.Trier(llama.Options{Folder: llamatest.Libraries(t), Getenv: os.Getenv})}
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }()
	in := ExportInput{Model: huge, Config: filepath.Join(dir, "levels"), Format: FormatGGUF, Out: filepath.Join(dir, "bad.gguf"), SeqLen: 64, MaxWindows: 1}
	runtest.WriteFile(t, in.Config, []byte(hugeModule+": q5_1\n"))
	_, err := w.Export(t.Context(), in, runtest.Quiet)
	require.ErrorIs(t, err, fault.ErrNotFinite)
	require.NoFileExists(t, in.Out)

	folder := runtest.NewFolder(t, huge, hugeJob)
	runtest.Run(t, folder, o)
	res, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet)
	require.NoError(t, err)
	trial := TrialOf(folder, filepath.Base(res.Files[0].Path))
	require.Empty(t, trial.Skipped)
	require.Equal(t, 31, trial.Tokens)
	require.InDelta(t, trial.Weights, trial.NLL, 0.3)
	card := string(runtest.ReadFile(t, res.Files[0].Path+".md"))
	require.Contains(t, card, "ran token by token in llama.cpp")
	require.Contains(t, card, "the search avoids q5_1")
}
