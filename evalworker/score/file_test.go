package score

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestMain(m *testing.M) {
	llamatest.Serve()
	m.Run()
}

// scaledFile writes a tiny GGUF file whose final norm is filled with a factor.
func scaledFile(t *testing.T, factor float32) string {
	shape := modeltest.Model{Layers: 1, Hidden: 32, Heads: 4, KVHeads: 2, HeadDim: 8, FFN: 32}
	ck, err := model.OpenAny(modeltest.FolderOf(t, shape, func(weights map[string][]float32) {
		weights["model.norm.weight"] = slices.Repeat([]float32{factor}, shape.Hidden)
	}))
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "m.gguf")
	_, err = export.PlainGGUF(path, ck, packed.F32)
	require.NoError(t, err)
	require.NoError(t, ck.Close())
	return path
}

// inEachRuntime runs a test with a host that keeps the original's predictions for only one window.
func inEachRuntime(t *testing.T, test func(t *testing.T, h *host.Host, in FilesInput)) {
	for _, name := range []string{evaluator.Engine, llama.Name} {
		t.Run(name, func(t *testing.T) {
			o := evaluator.Options{Threads: 1, Teachers: 3000}
			if name == llama.Name {
				at := llama.Options{Folder: llamatest.Libraries(t), Getenv: os.Getenv}
				o.Teachers, o.Llama = 20000, &evaluator.Libraries{Folder: at.Folder, Getenv: at.Getenv}
				o.Evaluators = map[string]evaluator.Loader{name: llama.Loader(at)}
			}
			h := host.New(o)
			defer func() { require.NoError(t, h.Close()) }()
			questions, _, err := task.Read(task.Builtin)
			require.NoError(t, err)
			in := Input{Teacher: scaledFile(t, 1), SeqLen: 16, MaxWindows: 3, Evaluator: name}
			test(t, h, FilesInput{Input: in, Tasks: []task.Task{questions[:4]}})
		})
	}
}

func TestOriginalIsComputedOnce(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Models = []string{scaledFile(t, 2), scaledFile(t, 3)}
		computed := map[string]int{}
		_, _, err := Files(t.Context(), h, in, func(p payload.Progress) {
			if p.Note == originalNote && (p.Unit == "windows" || p.Done > 0) {
				computed[p.Unit]++
			}
		})
		require.NoError(t, err)
		require.Equal(t, map[string]int{"windows": in.MaxWindows, "choices": len(in.Tasks)}, computed)
	})
}

// The time left is extrapolated from the progress, so every computed window must advance it.
func TestProgressCountsTheOriginal(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Models, in.Tasks = []string{scaledFile(t, 2), scaledFile(t, 3)}, nil
		var done []int64
		_, _, err := Files(t.Context(), h, in, func(p payload.Progress) {
			require.EqualValues(t, 9, p.Total)
			done = append(done, p.Done)
		})
		require.NoError(t, err)
		require.Equal(t, []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}, done)
	})
}

func TestOverflowLeavesOtherFilesAlone(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Models = []string{scaledFile(t, math.MaxFloat32/2), scaledFile(t, 2)}
		_, files, err := Files(t.Context(), h, in, ignoreProgress)
		require.NoError(t, err)
		require.ErrorIs(t, files[0].Err, fault.ErrNotFinite)
		require.Len(t, files[1].Answers, 1)

		in.Model = in.Models[1]
		alone, err := Model(t.Context(), h, in.Input, ignoreProgress)
		require.NoError(t, err)
		require.Positive(t, alone.KL.Value)
		require.Equal(t, alone.KL, files[1].KL)
	})
}

func TestAnswersAreComparedWithTeacher(t *testing.T) {
	inEachRuntime(t, func(t *testing.T, h *host.Host, in FilesInput) {
		in.Model, in.Task, in.SavedScores = scaledFile(t, -1), task.Builtin, t.TempDir()
		res, err := Model(t.Context(), h, in.Input, ignoreProgress)
		require.NoError(t, err)
		require.Less(t, res.Task.Agreement.Value, 0.5, "negated logits should change most answers")
		saved, err := os.ReadDir(in.SavedScores)
		require.NoError(t, err)
		require.Len(t, saved, 2)
	})
}
