package evalworker

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// lowRankTraining makes a training folder for factors of rank 2 on a configuration.
func lowRankTraining(t *testing.T, config string, change func(*jobs.Training)) string {
	t.Helper()
	return trainingtest.Folder(t, func(j *jobs.Training) {
		runtest.WriteFile(t, j.Config, []byte(config))
		j.Method, j.Density, j.Rank, j.ReselectionSteps, j.SelectionAccumulationSteps = "lora", 0, 2, 0, 0
		if change != nil {
			change(j)
		}
	})
}

// contents returns the content of a file, or of all files in a folder, by path.
func contents(t *testing.T, root string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[name[len(root):]] = string(runtest.ReadFile(t, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// TestAdapterBeside checks that a low-rank delta that cannot be merged into the levels is exported
// as an adapter, and that model and adapter together score like the model that was evaluated with
// the delta.
func TestAdapterBeside(t *testing.T) {
	builtin, err := model.Open(jobs.Builtin)
	if err != nil {
		t.Fatal(err)
	}
	defer builtin.Close()
	var all strings.Builder
	for _, m := range builtin.Config().Modules() {
		all.WriteString(m.Name + ": q4_0\n")
	}
	shorter := "model.layers.0.self_attn: drop\nmodel.layers.0.mlp: drop\nmodel.layers.1.self_attn.q_proj: "
	for _, c := range []struct {
		name, config, format string
		builtin              bool
		tolerance            float64
	}{
		{"all", all.String(), FormatGGUF, true, writer.SameTolerance},
		// The model has 32 bits per weight, the embedding in the file 16.
		{"blocks", allModules("q4_0"), FormatGGUF, false, writer.RoundedTolerance},
		{"a block less", shorter + "q4_0", FormatGGUF, false, writer.RoundedTolerance},
		{"groups", allModules("rtn-4b-g32"), FormatHuggingFace, false, writer.RoundedTolerance},
		{"a layer less", shorter + "int8", FormatHuggingFace, false, writer.RoundedTolerance},
	} {
		folder := lowRankTraining(t, c.config, func(j *jobs.Training) {
			if c.builtin {
				j.Model, j.Steps, j.LearningRate = jobs.Builtin, 2, 1e-3
			}
		})
		out, j := finetune(t, folder, 1), trainingtest.Job(t, folder)
		dir := t.TempDir()
		w := NewWorkbench(Options{})
		defer w.Close()
		in := ExportInput{Model: j.Model, Config: j.Config, Format: c.format, Out: filepath.Join(dir, "m.gguf"), Text: j.Text, SeqLen: j.SeqLen, MaxWindows: 2}
		plain, err := w.Export(t.Context(), in, quietly)
		if err != nil {
			t.Fatal(err)
		}
		before := contents(t, plain.Path)
		os.RemoveAll(plain.Path)
		os.Remove(in.Out + ".md")
		in.Delta = out.Delta
		res, err := w.Export(t.Context(), in, quietly)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		want, paths := filepath.Join(dir, "m-lora.gguf"), []string{"m-lora.gguf", "m.gguf", "m.gguf.md"}
		if c.format == FormatHuggingFace {
			want, paths = filepath.Join(in.Out, "adapter"), []string{"m.gguf"}
		}
		size := int64(0)
		for _, data := range contents(t, res.Adapter) {
			size += int64(len(data))
		}
		if res.Adapter != want || res.AdapterBytes != size || res.Bytes != plain.Bytes || !strings.Contains(strings.Join(res.Notes, "\n"), "lora") {
			t.Errorf("%s: %+v, an adapter of %d bytes, without %+v", c.name, res, size, plain)
		}
		after := contents(t, res.Path)
		for name, data := range before {
			if name != "/README.md" && name != "/.paretopress.json" && after[name] != data {
				t.Errorf("%s: %s is not what it is without the delta", c.name, name)
			}
		}
		check := res.NLLCheck
		if check.Tolerance != c.tolerance || !(check.Relative <= c.tolerance) || check.Evaluated == plain.NLLCheck.Evaluated || check.Exported == plain.NLLCheck.Exported {
			t.Errorf("%s: %+v, without the delta %+v", c.name, check, plain.NLLCheck)
		}
		if card := string(runtest.ReadFile(t, res.Card)); !containsAll(card, "lora, ", "is the adapter that comes with the model", filepath.Base(want)) {
			t.Errorf("%s: the card is %s", c.name, card)
		}
		left, err := os.ReadDir(dir)
		if err != nil || len(left) != len(paths) {
			t.Errorf("%s: %v, %v", c.name, left, err)
		}
		if c.format != FormatGGUF {
			in.Force = true
			if again, err := w.Export(t.Context(), in, quietly); err != nil || again.AdapterBytes != size {
				t.Errorf("%s: replaced: %+v, %v", c.name, again, err)
			}
			continue
		}
		// An existing adapter is replaced only with Force, and only if the card of an export names
		// it.
		card := runtest.ReadFile(t, res.Card)
		os.Remove(in.Out)
		os.Remove(res.Card)
		runtest.WriteFile(t, res.Adapter, []byte("mine"))
		for _, in.Force = range []bool{false, true} {
			want := "may be yours"
			if !in.Force {
				want = "--force"
			}
			if _, err := w.Export(t.Context(), in, quietly); err == nil || !containsAll(err.Error(), res.Adapter, want) || string(runtest.ReadFile(t, res.Adapter)) != "mine" {
				t.Errorf("%s: onto an adapter, force %v: %v", c.name, in.Force, err)
			}
			if _, err := os.Stat(in.Out); err == nil {
				t.Errorf("%s: refused, and there is a model", c.name)
			}
		}
		runtest.WriteFile(t, res.Card, card)
		for _, in.Delta = range []string{out.Delta, "", out.Delta} { // a model without one keeps it in mind
			again, err := w.Export(t.Context(), in, quietly)
			if err != nil || int64(len(runtest.ReadFile(t, res.Adapter))) != size || !strings.Contains(strings.Join(again.Notes, "\n"), filepath.Base(res.Adapter)) {
				t.Errorf("%s: replaced, delta %q: %+v, %v", c.name, in.Delta, again, err)
			}
		}
	}
}

// TestAdapterNotBeside checks that a delta that is not of low rank is refused, and that a delta is
// merged if the levels allow it.
func TestAdapterNotBeside(t *testing.T) {
	for _, c := range []struct {
		name, config, format string
		change               func(*jobs.Training)
		want                 string // in the error; empty: merged
	}{
		{"sums", allModules("q4_0"), FormatGGUF, func(j *jobs.Training) { j.Method, j.Density = "dsee", 0.01 }, "--method lora"},
		{"sparse", allModules("rtn-4b-g32"), FormatHuggingFace, func(j *jobs.Training) { j.Method, j.Density, j.Rank = "static-random", 0.01, 0 }, "--method lora"},
		{"masked", allModules("magnitude-0.50"), FormatHuggingFace, func(j *jobs.Training) { j.LowRank = "merged-masked" }, ""},
		{"dense", "", FormatGGUF, nil, ""},
	} {
		folder := lowRankTraining(t, c.config, c.change)
		out, j := finetune(t, folder, 1), trainingtest.Job(t, folder)
		w := NewWorkbench(Options{})
		in := ExportInput{Model: j.Model, Config: j.Config, Delta: out.Delta, Format: c.format, Out: filepath.Join(t.TempDir(), "m"), Text: j.Text, SeqLen: j.SeqLen, MaxWindows: 2}
		res, err := w.Export(context.Background(), in, quietly)
		w.Close()
		switch {
		case c.want != "":
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: error %v, want one with %q", c.name, err, c.want)
			}
		case err != nil || res.Adapter != "" || res.AdapterBytes != 0:
			t.Errorf("%s: %+v, %v", c.name, res, err)
		case !bytes.Contains(runtest.ReadFile(t, res.Card), []byte("is merged")):
			t.Errorf("%s: the card does not say that the delta is merged", c.name)
		}
	}
}

// TestHealedAdapterExports checks that the healed answer of a search over ggml types is exported as
// the file of the answer and an adapter.
func TestHealedAdapterExports(t *testing.T) {
	const size = 36_000
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		runtest.Deployable(j)
		j.Target, j.Budget, j.CalibrationTokens, j.Heal, j.HealMethod, j.HealSteps, j.HealLearningRate = fmt.Sprintf("size=%d", size), 60*32, 256, jobs.HealBest, "lora", 4, 1e-3
	})
	runtest.Run(t, folder, Options{})
	w := NewWorkbench(Options{})
	defer w.Close()
	dir := t.TempDir()
	var made []ExportResult
	healed := runtest.DecodeFront(t, folder).Healed[0]
	for _, point := range []string{healed.Parent, "best-healed"} {
		res, err := w.Export(t.Context(), ExportInput{Folder: folder, Point: point, Format: FormatGGUF, Out: filepath.Join(dir, point, "m.gguf"), MaxWindows: 2}, quietly)
		if err != nil {
			t.Fatal(err)
		}
		made = append(made, res)
	}
	tensors := func(path string) []gguf.Tensor { // The model's name may be left out to keep the size.
		g, err := gguf.Parse(runtest.ReadFile(t, path))
		if err != nil {
			t.Fatal(err)
		}
		return g.Tensors
	}
	if total := made[1].Bytes + made[1].AdapterBytes; total > size {
		t.Errorf("the model and its adapter have %d bytes, want at most %d", total, size)
	}
	if !reflect.DeepEqual(tensors(made[0].Path), tensors(made[1].Path)) || made[1].Adapter != filepath.Join(dir, "best-healed", "m-lora.gguf") || made[1].AdapterBytes < healed.Beside {
		t.Errorf("%+v, before healing %+v", made[1], made[0])
	}
	if card := string(runtest.ReadFile(t, made[1].Card)); !containsAll(card, healed.ID, "--lora m-lora.gguf") || made[1].NLLCheck.Evaluated == made[0].NLLCheck.Evaluated {
		t.Errorf("%+v\n%s", made[1].NLLCheck, card)
	}
}
