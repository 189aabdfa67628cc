package evalworker

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TestScalesExport checks that levels with trained scales are exported in the types and the size
// that they had before, and that the export has the evaluated weights bit for bit.
func TestScalesExport(t *testing.T) {
	ggml := allModules("q4_0")
	for i, typ := range []string{"q4_1", "q5_0", "q5_1", "q8_0", "iq4_nl", "mxfp4"} {
		module := []string{"q_proj", "k_proj", "v_proj", "o_proj", "up_proj", "down_proj"}[i]
		ggml = strings.ReplaceAll(ggml, module+": q4_0", module+": "+typ)
	}
	for _, c := range []struct{ format, config string }{
		{FormatGGUF, ggml},
		{FormatHuggingFace, strings.Replace(allModules("rtn-4b-g32"), "up_proj: rtn-4b-g32", "up_proj: int8", 1)},
	} {
		folder := trainingtest.Folder(t, func(j *jobs.Training) {
			runtest.WriteFile(t, j.Config, []byte(c.config))
			j.Method, j.Density, j.LearningRate = "scales", 0, 1e-2
		})
		out, j := finetune(t, folder, 1), trainingtest.Job(t, folder)
		w := NewWorkbench(Options{})
		defer w.Close()
		made := map[string]*model.Checkpoint{}
		var sizes []int64
		for _, delta := range []string{"", out.Delta} {
			res, err := w.Export(t.Context(), ExportInput{Model: j.Model, Config: j.Config, Delta: delta, Format: c.format, Out: filepath.Join(t.TempDir(), "m"), Text: j.Text, SeqLen: j.SeqLen, MaxWindows: 2}, quietly)
			if err != nil {
				t.Fatal(err)
			}
			if sizes = append(sizes, res.Bytes); res.Adapter != "" {
				t.Errorf("%s: %+v", c.format, res)
			}
			ck, err := model.Open(res.Path)
			if err != nil {
				t.Fatal(err)
			}
			defer ck.Close()
			made[delta] = ck
		}
		if sizes[0] != sizes[1] {
			t.Errorf("%s: %d bytes, before the training %d", c.format, sizes[1], sizes[0])
		}
		x, release, err := score.Subject(t.Context(), w.host, ExportInput{Model: j.Model, Config: j.Config, Delta: out.Delta, Text: j.Text, SeqLen: j.SeqLen, MaxWindows: 2}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		candidates, err := x.Slot.Variants([]level.Assignment{x.Levels}, nil)
		if err != nil {
			t.Fatal(err)
		}
		evaluated, more, err := x.Delta.Apply(x.Slot, candidates[0])
		if err != nil || more != (training.Growth{}) {
			t.Fatalf("%+v, %v", more, err)
		}
		changed := 0
		for unit := range x.Levels {
			before, err := made[""].Tensor(unit + ".weight")
			if err != nil {
				t.Fatal(err)
			}
			after, err := made[out.Delta].Tensor(unit + ".weight")
			if err != nil {
				t.Fatal(err)
			}
			got := model.Decode(after.Weights()).Data
			if after.Type != before.Type || after.Bytes() != before.Bytes() || !slices.Equal(got, model.Decode(evaluated[unit].Weights).Data) {
				t.Errorf("%s: %s is exported as %s of %d bytes, before the training as %s of %d", c.format, unit, after.Type, after.Bytes(), before.Type, before.Bytes())
			}
			if !slices.Equal(got, model.Decode(before.Weights()).Data) {
				changed++
			}
		}
		if want := 14 - 2*strings.Count(c.config, "0.mlp.down_proj: mxfp4"); changed != want {
			t.Errorf("%s: %d modules have other weights, want %d", c.format, changed, want)
		}
	}
}
