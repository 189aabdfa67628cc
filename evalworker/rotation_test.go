package evalworker

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestRotatedInLlamaCpp makes files of rotated matrices, with tied embeddings and with a head
// of its own. llama.cpp's kernels and the engine must find the KL that the run reports.
func TestRotatedInLlamaCpp(t *testing.T) {
	w := NewWorkbench(Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}})
	defer func() { _ = w.Close() }()
	for _, arch := range []string{"llama", "qwen3"} {
		tiny := t.TempDir()
		m := modeltest.Model{Arch: arch, Layers: 2, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 32, FFN: 192, Vocab: 256, NormEps: 1e-5, Theta: 1e4, Tied: arch == "llama", QKNorm: arch == "qwen3"}
		m.Fill()
		m.Write(t, tiny)
		runtest.WriteFile(t, filepath.Join(tiny, "tokenizer.json"), modeltest.ByteTokenizer())
		const size = 110_000
		var job jobs.Run
		folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) {
			refined(j)
			j.Rotate, j.Fold, j.Refine, j.Target, j.Types = true, jobs.FoldNone, jobs.RefineNone, "size=110000B", []string{"q4_0", "q8_0"}
			job = *j
		})
		runtest.Run(t, folder, Options{})
		files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet)
		require.NoError(t, err)
		file, best := files.Files[0].Path, bestOf(t, folder)
		require.Contains(t, file, "-hadamard.gguf")
		require.Contains(t, string(runtest.ReadFile(t, file+".md")), export.RotationNote)
		require.Contains(t, string(runtest.ReadFile(t, file)), "prism.hadamard.weight_names")
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.LessOrEqual(t, info.Size(), int64(size))

		for by, within := range map[string]float64{llama.Name: 0.1, "": 1e-6} {
			res, err := w.ScoreModel(t.Context(), ScoreModelInput{Model: file, Teacher: tiny, Text: job.Text, SeqLen: 16, Part: "held-out", Evaluator: by}, runtest.Quiet)
			require.NoError(t, err)
			require.InEpsilon(t, best.HeldOut.KL.Value, res.KL.Value, within, "%s by %q", arch, by)
		}
	}
}

// TestRotationPays has it even out a large channel.
func TestRotationPays(t *testing.T) {
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 1, Hidden: 64, Heads: 4, KVHeads: 4, HeadDim: 16, FFN: 64}, func(weights map[string][]float32) {
		for name, w := range weights {
			for i := 5; i < len(w) && len(w) > 64 && name != "model.embed_tokens.weight"; i += 32 {
				w[i] *= 8
			}
		}
	})
	var kl []float64
	for _, rotate := range []bool{false, true} {
		folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) { refined(j); j.Rotate, j.Refine = rotate, jobs.RefineNone })
		runtest.Run(t, folder, Options{})
		kl = append(kl, bestOf(t, folder).HeldOut.KL.Value)
	}
	require.Less(t, kl[1], 0.7*kl[0])
}

func TestRotationRefused(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.ConvertedFamilies()["qwen3_moe"].Folder(t), func(j *jobs.Run) { refined(j); j.Rotate = true })
	_, err := RunLocal(t.Context(), folder, 0, Options{}, nil)
	require.ErrorContains(t, err, "--rotate: only dense models")
}
