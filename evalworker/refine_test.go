package evalworker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// refined makes a job one for a GGUF file that is refined.
func refined(j *jobs.Run) {
	j.Method, j.QuantMethod, j.Group, j.Target, j.Deployable = jobs.MethodGuided, jobs.QuantCD, 0, "bpw=4.8", jobs.DeployableGGUF
	j.Types, j.Refine, j.Budget, j.CalibrationTokens = []string{"q4_0", "q5_0"}, jobs.RefineAuto, 1, 256
}

// fileOf writes the file of a finished run, and returns its content.
func fileOf(t *testing.T, folder string) []byte {
	t.Helper()
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	files, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet)
	require.NoError(t, err)
	return runtest.ReadFile(t, files.Files[0].Path)
}

func bestOf(t *testing.T, folder string) front.Model {
	t.Helper()
	best, err := runtest.DecodeFront(t, folder).Lookup("best")
	require.NoError(t, err)
	return best
}

// firstBlocks returns the folder of the builtin model cut off after n blocks, and a file with its
// text. The weights are still trained ones, and rounding takes time in proportion to them.
func firstBlocks(t *testing.T, n int) (folder, text string) {
	t.Helper()
	dir := t.TempDir()
	folder, text = filepath.Join(dir, "model"), filepath.Join(dir, "text")
	source, err := corpus.Read("", "")
	require.NoError(t, err)
	runtest.WriteFile(t, text, source.Data[:64<<10])
	ck, err := model.OpenAny(jobs.Builtin)
	require.NoError(t, err)
	defer func() { _ = ck.Close() }()
	var drops []byte
	for _, br := range ck.Config().Branches() {
		if br.Block >= n {
			drops = fmt.Appendf(drops, "%s: drop\n", br.Name)
		}
	}
	in := ExportInput{Model: jobs.Builtin, Config: filepath.Join(dir, "drops.txt"), Format: FormatHuggingFace, Out: folder, Text: text, SeqLen: 32, MaxWindows: 2}
	runtest.WriteFile(t, in.Config, drops)
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	_, err = w.Export(t.Context(), in, quietly)
	require.NoError(t, err)
	return folder, text
}

// TestRefiningPays compares runs with and without refining on their held-out windows, which neither
// the rounding nor the choice between its two forms has seen.
func TestRefiningPays(t *testing.T) {
	modeltest.Slow(t)
	mixture := filepath.Join(t.TempDir(), "m.gguf")
	runtest.WriteFile(t, mixture, modeltest.KnownMixture().Bytes())
	short, text := firstBlocks(t, 2)
	trained := func(j *jobs.Run) {
		j.Model, j.Text, j.SeqLen, j.MaxWindows, j.CalibrationTokens = short, text, 128, 48, 3072
	}
	for name, c := range map[string]struct {
		change func(*jobs.Run)
		most   float64 // of the KL without refining
	}{
		"quantized": {trained, 0.92},
		"pruned": {func(j *jobs.Run) {
			trained(j)
			j.Space, j.Target, j.Deployable, j.QuantMethod, j.Types = jobs.SpaceSparsity, "sparsity=0.5", "", "", nil
		}, 0.95},
		"rotated": {func(j *jobs.Run) { trained(j); j.Rotate = true }, 0.92},
		"mixture": {func(j *jobs.Run) { j.Model, j.CalibrationTokens = mixture, 1024 }, 0.95},
	} {
		t.Run(name, func(t *testing.T) {
			var models []front.Model
			banks := t.TempDir()
			for _, refine := range []string{jobs.RefineNone, jobs.RefineAuto} {
				folder := runtest.NewFolder(t, "", func(j *jobs.Run) { refined(j); c.change(j); j.Refine, j.Bank = refine, banks })
				runtest.Run(t, folder, Options{})
				models = append(models, bestOf(t, folder))
			}
			before, after := models[0], models[1]
			require.Nil(t, before.Refined)
			require.NotNil(t, after.Refined)
			require.Equal(t, before.Bytes, after.Bytes)
			t.Log(before.HeldOut.KL.Value, after.HeldOut.KL.Value)
			require.Less(t, after.HeldOut.KL.Value, c.most*before.HeldOut.KL.Value)
		})
	}
}

// blockOf returns the block that a refinement reports to work on, from 0, or else -1.
func blockOf(p payload.Progress) int64 {
	var number int64
	if _, err := fmt.Sscanf(p.Note, "block %d of", &number); err != nil {
		return -1
	}
	return number - 1
}

// TestRefiningSurvives interrupts refining again and again, on other numbers of threads and with no
// memory to spare, damages its scratch files, and at last loses its levels. The file must have the
// bytes of an undisturbed run.
func TestRefiningSurvives(t *testing.T) {
	tiny := modeltest.FolderOf(t, modeltest.Model{Layers: 5, Hidden: 64, Heads: 4, KVHeads: 2, HeadDim: 16, FFN: 96})
	job := func(j *jobs.Run) { refined(j); j.Refine = "416" } // of which the model writes some
	calm, folder := runtest.NewFolder(t, tiny, job), runtest.NewFolder(t, tiny, job)
	runtest.Run(t, calm, Options{Threads: 1})
	require.EqualValues(t, 416, bestOf(t, calm).Refined.Tokens)
	require.NoDirExists(t, filepath.Join(calm, jobdir.Refining))
	want := fileOf(t, calm)

	first := []int64{} // the block at which each attempt began
	for stop := int64(1); stop <= 4; stop++ {
		ctx, cancel := context.WithCancel(t.Context())
		_, err := RunLocal(ctx, folder, 0, Options{Threads: int(stop), Cache: 1}, func(activity string, p payload.Progress) {
			if block := blockOf(p); activity == workflows.ActivityRefine && block >= 0 {
				if len(first) < int(stop) {
					first = append(first, block)
				}
				if block == stop {
					cancel()
				}
			}
		})
		cancel()
		require.ErrorIs(t, err, context.Canceled)
		if states, _ := filepath.Glob(filepath.Join(folder, jobdir.Refining, "*", "states")); stop == 3 {
			data := runtest.ReadFile(t, states[0])
			data[len(data)/2]++
			runtest.WriteFile(t, states[0], data)
		}
	}
	require.Equal(t, []int64{0, 1, 2, 0}, first)
	runtest.Run(t, folder, Options{Threads: 2})
	require.True(t, string(want) == string(fileOf(t, folder)))

	require.NoError(t, os.RemoveAll(filepath.Join(folder, jobdir.Refined)))
	files, _ := filepath.Glob(filepath.Join(folder, "*.gguf"))
	require.NoError(t, os.Remove(files[0]))
	require.True(t, string(want) == string(fileOf(t, folder)))
}

// TestRefiningIsPlanned hands verdicts to the plan, and checks which form stands for the answer.
func TestRefiningIsPlanned(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), refined)
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	err := (&local{bench: w, folder: folder}).prepare(t.Context())
	require.NoError(t, err)
	plan := func(judged int, after float64, left time.Duration) payload.PlanRefiningResult {
		in := payload.PlanRefiningInput{Folder: folder, Left: left, Judged: judged}
		if after > 0 {
			in.Verdict = &payload.Verdict{Before: 1, After: after, Seconds: 16 * float64(1+3*judged)}
		}
		out, err := w.PlanRefining(t.Context(), in, runtest.Quiet)
		require.NoError(t, err)
		again, err := w.PlanRefining(t.Context(), in, runtest.Quiet) // as after a lost reply
		require.NoError(t, err)
		require.Equal(t, out, again)
		return out
	}
	stands := func() int {
		r, err := rundir.Open(folder)
		require.NoError(t, err)
		all, err := r.ReadRefinings()
		require.NoError(t, err)
		if best := all.Best(all[0].Levels); best != nil {
			return best.Windows()
		}
		return 0
	}
	require.EqualValues(t, 256, plan(0, 0, 0).Next.Tokens)
	require.Nil(t, plan(0, 1.1, 0).Next)
	require.Zero(t, stands(), "a worse form stands")
	require.Contains(t, plan(0, 0.8, 39*time.Second).Note, "twice as much text would take about 41s")
	require.Equal(t, 16, stands())

	more := plan(0, 0, 80*time.Second).Next
	require.Equal(t, &payload.Refining{Number: 1, ID: more.ID, Tokens: 64 * 16, Fits: true}, more)
	last := plan(1, 0.9, time.Hour)
	require.Nil(t, last.Next)
	require.Contains(t, last.Note, "more calibration data did not improve the file")
	require.Equal(t, 16, stands())
	require.NotNil(t, plan(1, 0.7, time.Hour).Next)
	require.Equal(t, 64, stands())
}

// TestAnswersStayWhileRefined gives a finished run of two sizes more time. An answer that has been
// refined again, and not measured yet, must not lose its file to a smaller model.
func TestAnswersStayWhileRefined(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		refined(j)
		j.Target, j.Sizes, j.Types = "", []string{"26kB", "30kB"}, []string{"q4_0", "q5_0", "q8_0"}
	})
	runtest.Run(t, folder, Options{})
	want := runtest.DecodeFront(t, folder).Files
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	ask, again := payload.PlanRefiningInput{Folder: folder, Left: time.Hour}, []string{}
	for {
		plan, err := w.PlanRefining(t.Context(), ask, runtest.Quiet)
		require.NoError(t, err)
		if plan.Next == nil {
			break
		}
		again = append(again, plan.Next.ID)
		ask.Judged, ask.Verdict = plan.Next.Number, &payload.Verdict{Before: 1, After: 1e-9, Seconds: 3600}
	}
	require.ElementsMatch(t, []string{want[0].ID, want[1].ID}, again)
	_, err := w.Report(t.Context(), payload.ReportInput{Folder: folder, Partial: true}, runtest.Quiet)
	require.NoError(t, err)
	require.Equal(t, want, runtest.DecodeFront(t, folder).Files)
}
