package evalworker

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestActivations runs a job for vLLM whose levels round their inputs, compares the costs of levels
// with the divergences that they cause alone, and exports the answer.
func TestActivations(t *testing.T) {
	const size = 38_000
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		runtest.Deployable(j)
		j.Deployable, j.Target, j.Budget, j.CalibrationTokens = jobs.DeployableVLLM, "size=38kB", 60*32, 512
		j.QuantMethod, j.Types = jobs.QuantRTN, []string{"dense", "fp8+a8", "4b-g32-sym"}
	})
	runtest.Run(t, folder, Options{})
	x := reopen(t, folder)
	w, r := x.bench, x.Run
	var predicted, measured, weights float64
	for u, unit := range r.Space.Units {
		if name := unit.Levels[1].Name; name != "fp8+a8" {
			t.Fatalf("level %s of %s", name, unit.Name)
		}
		one, plain := map[string]string{}, map[string]string{}
		for _, module := range unit.Parts() {
			one[module], plain[module] = "fp8+a8", "fp8"
		}
		variants, err := x.slot.Variants([]level.Assignment{leveled(t, one), leveled(t, plain)}, x.bank)
		if err != nil {
			t.Fatal(err)
		}
		kl := x.divergences(t, variants...)
		measured, weights = measured+kl[0], weights+kl[1]
		predicted += r.Costs.Costs()[u][1]
	}
	w.host.Pool.Release(x.slot)
	if ratio := predicted / measured; ratio < 0.6 || ratio > 1.6 || measured < 1.5*weights {
		t.Errorf("costs add up to %g, the divergences of single levels to %g, without rounded inputs to %g", predicted, measured, weights)
	}

	best, err := runtest.DecodeFront(t, folder).Find("best")
	if err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.TempDir(), "model")
	in := ExportInput{Folder: folder, Point: "best", Format: FormatHuggingFace, Runtime: jobs.DeployableVLLM, Out: out, MaxWindows: 2}
	res, err := w.Export(t.Context(), in, func(payload.Progress) {})
	if err != nil {
		t.Fatal(err)
	}
	if got := int64(len(runtest.ReadFile(t, filepath.Join(out, "model.safetensors")))); got != best.Bytes || got > size {
		t.Errorf("the file has %d bytes, the front says %d, at most %d were asked for", got, best.Bytes, size)
	}
	const missing = "evaluated with 8-bit activations"
	if config := string(runtest.ReadFile(t, filepath.Join(out, "config.json"))); !strings.Contains(config, `"strategy": "token"`) || strings.Contains(strings.Join(res.Notes, "\n"), missing) {
		t.Errorf("notes %q, config.json:\n%s", res.Notes, config)
	}
	in.Out, in.Simulated = out+"-16", true
	if res, err = w.Export(t.Context(), in, func(payload.Progress) {}); err != nil || !strings.Contains(strings.Join(res.Notes, "\n"), missing) {
		t.Errorf("in 16 bits: notes %q, %v", res.Notes, err)
	}

	// Read back, the folder rounds its inputs as the candidate does; the one in 16 bits does not.
	text := filepath.Join(t.TempDir(), "text.txt")
	runtest.WriteFile(t, text, modeltest.Prose(100*32))
	kl := func(in ScoreModelInput) float64 {
		in.Text, in.SeqLen = text, 32
		score, err := w.ScoreModel(t.Context(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		return score.KL.Value
	}
	dense := x.Job.Model
	want := kl(ScoreModelInput{Model: dense, Config: filepath.Join(folder, best.Config)})
	got, exact := kl(ScoreModelInput{Model: out, Teacher: dense}), kl(ScoreModelInput{Model: in.Out, Teacher: dense})
	if math.Abs(got-want) > (want-exact)/4 {
		t.Errorf("KL %v, of the candidate %v, with exact inputs %v", got, want, exact)
	}
}

// TestSmoothRun runs a job whose levels have scales that a norm takes over, and checks that the
// folder has them all and the size that the front says.
func TestSmoothRun(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		runtest.Deployable(j)
		j.Deployable, j.Target, j.Budget, j.CalibrationTokens = jobs.DeployableVLLM, "size=42kB", 60*32, 256
		j.Types = []string{"dense", "smooth-int8+a8"}
	})
	runtest.Run(t, folder, Options{})
	best, err := runtest.DecodeFront(t, folder).Find("best")
	if err != nil {
		t.Fatal(err)
	}
	w := NewWorkbench(Options{})
	defer w.Close()
	out := filepath.Join(t.TempDir(), "model")
	in := ExportInput{Folder: folder, Point: "best", Format: FormatHuggingFace, Runtime: jobs.DeployableVLLM, Out: out, MaxWindows: 2}
	res, err := w.Export(t.Context(), in, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	got := int64(len(runtest.ReadFile(t, filepath.Join(out, "model.safetensors"))))
	config := string(runtest.ReadFile(t, filepath.Join(folder, best.Config)))
	if got != best.Bytes || !strings.Contains(config, "q_proj: smooth-int8+a8") || strings.Contains(strings.Join(res.Notes, "\n"), "no scheme") {
		t.Errorf("%d bytes, the front says %d; notes %q, levels\n%s", got, best.Bytes, res.Notes, config)
	}
}
