package evalworker

import (
	"encoding/binary"
	"math"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// withLargeChannel returns a model in which one input of the attention is 200 times as large as the
// others, and its weights as much smaller.
func withLargeChannel(t *testing.T) string {
	const hidden, factor = 256, 200
	return modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: hidden, Heads: 4, KVHeads: 4, HeadDim: 64, FFN: hidden}, func(weights map[string][]float32) {
		weights["model.layers.0.input_layernorm.weight"][5] *= factor
		for _, name := range []string{"q", "k", "v"} {
			for row := range hidden {
				weights["model.layers.0.self_attn."+name+"_proj.weight"][row*hidden+5] /= factor
			}
		}
	})
}

// foldedRun runs a job on a model to its file.
func foldedRun(t *testing.T, w *Workbench, tiny, fold string, types ...string) (r *rundir.Run, file string) {
	folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) {
		j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, jobs.QuantCD, 0, "bpw=6.5", jobs.DeployableGGUF
		j.Types, j.Fold, j.Budget = types, fold, 1
	})
	runtest.Run(t, folder, Options{})
	files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet)
	require.NoError(t, err)
	r, err = rundir.OpenSearch(folder)
	require.NoError(t, err)
	return r, files.Files[0].Path
}

// TestFoldInLlamaCpp checks that the run's own figure is what llama.cpp's kernels give, and that
// scales remove most of it.
func TestFoldInLlamaCpp(t *testing.T) {
	w := NewWorkbench(Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}})
	defer func() { _ = w.Close() }()
	tiny, kl := withLargeChannel(t), map[string]float64{}
	for _, fold := range []string{jobs.FoldNone, jobs.FoldAuto} {
		r, file := foldedRun(t, w, tiny, fold, "q6_K", "q5_K")
		best, err := runtest.DecodeFront(t, r.Folder).Lookup("best")
		require.NoError(t, err)
		res, err := w.ScoreModel(t.Context(), ScoreModelInput{Model: file, Teacher: tiny, Text: r.Job.Text, SeqLen: 16, Part: "held-out", Evaluator: llama.Name}, runtest.Quiet)
		require.NoError(t, err)
		kl[fold] = res.KL.Value
		require.InEpsilon(t, res.KL.Value, best.HeldOut.KL.Value, 0.25, fold)
	}
	require.Less(t, kl[jobs.FoldAuto], kl[jobs.FoldNone]/5)
}

// TestPricesKnowInputs checks that without scales a type whose inputs are rounded in large blocks
// costs more behind the large channel, although it has more bits.
func TestPricesKnowInputs(t *testing.T) {
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	tiny := withLargeChannel(t)
	for _, fold := range []string{"", jobs.FoldNone} { // the first is a job of an earlier version
		r, _ := foldedRun(t, w, tiny, fold, "q6_K", "q5_1")
		require.Empty(t, r.Prepared.Bank.Fold)
		unit := slices.IndexFunc(r.Space.Units, func(u search.Unit) bool { return u.Name == "model.layers.0.self_attn.v_proj" })
		prices := r.Costs.Costs()[unit]
		price := func(name string) float64 {
			return prices[slices.IndexFunc(r.Levels[unit], func(l level.Level) bool { return l.String() == name })]
		}
		t.Log(price("cd-q6_K"), price("cd-q5_1"))
		require.Equal(t, fold == jobs.FoldNone, price("cd-q6_K") > 2*price("cd-q5_1"))
	}
}

// TestWhatFitsTheSource checks what becomes of importance files and deltas, which depend on the
// scales of channels.
func TestWhatFitsTheSource(t *testing.T) {
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	tiny := withLargeChannel(t)
	plain, _ := foldedRun(t, w, tiny, jobs.FoldNone, "q6_K", "q5_K")
	folded, file := foldedRun(t, w, tiny, jobs.FoldAuto, "q6_K", "q5_K")
	require.Contains(t, folded.Prepared.Bank.Fold, "model.layers.0.input_layernorm 5:5")
	require.Contains(t, string(runtest.ReadFile(t, file+".md")), score.FoldNote)

	var squares [][][]float64
	for _, r := range []*rundir.Run{plain, folded} {
		f, _ := importanceOf(t, Options{}, ImportanceInput{Folder: r.Folder, Out: filepath.Join(t.TempDir(), "i.gguf")})
		of, err := f.MeanSquares("blk.0.attn_q.weight", 1, 256)
		require.NoError(t, err)
		squares = append(squares, of)
	}
	require.InEpsilonSlice(t, squares[0][0], squares[1][0], 1e-5)

	training := trainingtest.Folder(t, func(j *jobs.Training) { j.Model, j.ModelDigest, j.Config = tiny, plain.Prepared.Model, "" })
	_, err := w.Export(t.Context(), ExportInput{Folder: folded.Folder, Point: "best", Delta: finetune(t, training, 1).Delta, Format: "gguf", MaxWindows: 1, Out: filepath.Join(t.TempDir(), "m.gguf")}, runtest.Quiet)
	require.ErrorContains(t, err, "--fold none")
}

// TestFoldedMixture writes the file of a mixture, whose router reads the folded norm too. Writing
// fails unless the file scores as the candidate does.
func TestFoldedMixture(t *testing.T) {
	g, path := modeltest.KnownMixture(), filepath.Join(t.TempDir(), "m.gguf")
	binary.LittleEndian.PutUint32(g.Tensor("blk.0.ffn_norm.weight").Data, math.Float32bits(30))
	runtest.WriteFile(t, path, g.Bytes())
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	r, _ := foldedRun(t, w, path, jobs.FoldAuto, "q6_K", "q5_K")
	require.Contains(t, r.Prepared.Bank.Fold, "ffn_norm")
}
