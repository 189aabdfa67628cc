package training

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// scalesFolder makes a folder that trains the scales of a model whose modules have all stored forms
// that need no calibration, each module another.
func scalesFolder(t *testing.T) string {
	levels := []string{"rtn-3b-g64", "rtn-4b-g100", "rtn-4b-gall-sym", "int8", "fp8", "bfp-4b-g32"}
	for _, typ := range packed.GGMLTypes() {
		levels = append(levels, typ.String())
	}
	dir := modeltest.FolderOf(t, modeltest.Model{Layers: (len(levels) + 6) / 7, Hidden: 256, Heads: 4, KVHeads: 2, HeadDim: 64, FFN: 256})
	var config strings.Builder
	for i, l := range levels {
		module := []string{"self_attn.q_proj", "self_attn.k_proj", "self_attn.v_proj", "self_attn.o_proj", "mlp.gate_proj", "mlp.up_proj", "mlp.down_proj"}[i%7]
		fmt.Fprintf(&config, "model.layers.%d.%s: %s\n", i/7, module, l)
	}
	return trainingtest.Folder(t, func(j *jobs.Training) {
		j.Model, j.Method, j.Density, j.Steps, j.LearningRate = dir, "scales", 0, 8, 1e-2
		writeFile(t, j.Config, []byte(config.String()))
	})
}

// TestFinetuneScales checks for every stored form that training improves the model and changes
// nothing but scales: levels keep their form and size, and their decoded weights are those that were
// trained, bit for bit. An interrupted training comes to the same delta.
func TestFinetuneScales(t *testing.T) {
	modeltest.Slow(t)
	folder := scalesFolder(t)
	plan, err := NewPlan(t.Context(), trainingtest.Job(t, folder), nil)
	if err != nil {
		t.Fatal(err)
	}
	out := train(t, folder, 2)
	if !(out.After.KL < 0.98*out.Before.KL) || out.Beside != 0 || out.Regrown != 0 || out.Bytes != plan.Bytes || plan.Beside != 0 || out.DeltaBytes != plan.DeltaBytes || out.Trainable != plan.Trainable || out.PEFT != "" {
		t.Errorf("planned %+v, came out as %+v", plan, out)
	}
	w := evaluator.NewPool(evaluator.Options{})
	defer w.Close()
	tr, err := open(t.Context(), w, folder)
	if err != nil {
		t.Fatal(err)
	}
	defer tr.close()
	trainer, _, err := tr.restore()
	if err != nil {
		t.Fatal(err)
	}
	delta, err := ReadDelta(filepath.Dir(out.Delta), tr.slot)
	if err != nil {
		t.Fatal(err)
	}
	c, _, err := delta.Apply(tr.slot, tr.base)
	if err != nil {
		t.Fatal(err)
	}
	targets := map[string]int{}
	for i, g := range tr.targets {
		targets[g.Name] = i
	}
	for unit, before := range tr.base {
		stored, after := before.Weights.(packed.Matrix), c[unit].Weights.(packed.Matrix)
		i, trained := targets[unit]
		if fixed := slices.Contains([]string{"fp8", "bfp-4b-g32", "mxfp4", "nvfp4"}, before.Name); fixed == trained {
			t.Errorf("%s: trained %v", before.Name, trained)
		}
		rows, cols := stored.Shape()
		want := make([]float32, rows*cols)
		if trained {
			trainer.Weights(i, want, 0, rows)
		} else {
			stored.DecodeRows(0, rows, want)
		}
		if !slices.Equal(model.Decode(after).Data, want) || trained == slices.Equal(model.Decode(stored).Data, want) {
			t.Errorf("%s: the level has other weights than were trained", before.Name)
		}
		if after.Format() != stored.Format() || after.Bytes() != stored.Bytes() {
			t.Errorf("%s: %s of %d bytes becomes %s of %d", before.Name, stored.Format(), stored.Bytes(), after.Format(), after.Bytes())
		}
	}
	other := trainingtest.Folder(t, func(j *jobs.Training) { *j = trainingtest.Job(t, folder) })
	train(t, other, 1, 1, 2, 5)
	if !bytes.Equal(readFile(t, filepath.Join(other, DeltaFile)), readFile(t, out.Delta)) {
		t.Error("an interrupted training comes to another delta")
	}
}
