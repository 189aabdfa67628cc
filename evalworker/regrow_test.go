package evalworker

import (
	"bytes"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
)

// TestRegrowth prunes a model to less than a size and trains it with a free support up to that
// size. It checks that pruned weights are regrown, that the model is better than without them, and
// that its bytes stay within the size: in the result, in the count of eval and in the merged
// weights.
func TestRegrowth(t *testing.T) {
	modeltest.Slow(t)
	source, err := corpus.Read("", "")
	if err != nil {
		t.Fatal(err)
	}
	text := filepath.Join(t.TempDir(), "text")
	runtest.WriteFile(t, text, source.Data[:4<<10])
	model := modeltest.Folder(t)
	for _, c := range []struct{ model, method string }{
		{jobs.Builtin, "spiel-ag"}, {model, "spiel-ma"}, {model, "static-grad"}, {model, "static-random"},
	} {
		name := filepath.Base(c.model) + ", " + c.method
		change := func(j *jobs.Training) {
			j.Model, j.Method, j.Config = c.model, c.method, trainingtest.Levels(t, "magnitude-0.90")
			if c.model == jobs.Builtin {
				j.Text, j.SeqLen = text, 32
			}
		}
		before := single(t, trainingtest.Job(t, trainingtest.Folder(t, change)), "").Bytes
		may := single(t, trainingtest.Job(t, trainingtest.Folder(t, func(j *jobs.Training) { change(j); j.Config = trainingtest.Levels(t, "magnitude-0.80") })), "").Bytes
		free := func(j *jobs.Training) {
			change(j)
			j.Support, j.Size = jobs.SupportFree, fmt.Sprint(may)
		}
		folder := trainingtest.Folder(t, free)
		job := trainingtest.Job(t, folder)
		plan, err := training.NewPlan(t.Context(), job, nil)
		if err != nil || plan.Bytes != before || plan.Bytes+2*plan.Regrow > may || plan.Beside != 0 {
			t.Errorf("%s: the plan is %+v, %v", name, plan, err)
		}
		out := finetune(t, folder, 1)
		if out.Bytes > may || out.Bytes != before+out.Regrown || out.Regrown > 2*plan.Regrow || out.Beside != 0 || !(out.After.KL < out.Before.KL) {
			t.Errorf("%s: %d bytes before, %d may be, the plan is %+v, out comes %+v", name, before, may, plan, out)
		}
		if room := may - before; out.Regrown < room/8 || single(t, job, out.Delta).Bytes != out.Bytes {
			t.Errorf("%s: %d bytes of %d came back, the model has %d", name, out.Regrown, room, out.Bytes)
		}
		w := NewWorkbench(Options{})
		if came, more := regrown(t, w, job, out.Delta); int64(came)*2 != out.Regrown || more != out.Regrown {
			t.Errorf("%s: %d weights are outside the masks and the modules take %d bytes more, the training says %d", name, came, more, out.Regrown)
		}
		in := ExportInput{Model: job.Model, Config: job.Config, Delta: out.Delta, Format: FormatHuggingFace, Out: filepath.Join(t.TempDir(), "m"), Text: job.Text, SeqLen: job.SeqLen, MaxWindows: 2}
		if _, err := w.Export(t.Context(), in, quietly); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		w.Close()
		again := trainingtest.Folder(t, func(j *jobs.Training) { free(j); j.Text = job.Text })
		finetune(t, again, 2, 1, 3, 7)
		if !bytes.Equal(runtest.ReadFile(t, out.Delta), runtest.ReadFile(t, filepath.Join(again, training.DeltaFile))) {
			t.Errorf("%s: an interrupted training comes to another delta", name)
		}
	}
}

// regrown returns the number of regrown weights in the merged modules of a training, and the bytes
// that these modules have grown by.
func regrown(t *testing.T, w *Workbench, job jobs.Training, file string) (came int, more int64) {
	t.Helper()
	slot, err := w.host.Pool.Acquire(t.Context(), evaluator.Key{Ref: job.Model})
	if err != nil {
		t.Fatal(err)
	}
	defer w.host.Pool.Release(slot)
	levels, err := evaluator.ReadLevels(job.Config, slot.Config(), nil)
	if err != nil {
		t.Fatal(err)
	}
	pruned, err := slot.Variants([]level.Assignment{levels}, nil)
	if err != nil {
		t.Fatal(err)
	}
	delta, err := training.ReadDelta(file, slot)
	if err != nil {
		t.Fatal(err)
	}
	c, _, err := delta.Apply(slot, pruned[0])
	if err != nil {
		t.Fatal(err)
	}
	for name, l := range pruned[0] {
		before, after := l.Weights.(*packed.Bitmask), c[name].Weights.(*packed.Bitmask)
		kept := map[int]bool{}
		before.Kept(func(i int) { kept[i] = true })
		after.Kept(func(i int) {
			if !kept[i] {
				came++
			}
			delete(kept, i)
		})
		if len(kept) > 0 {
			t.Errorf("%s has lost %d weights", name, len(kept))
		}
		more += after.Bytes() - before.Bytes()
	}
	return came, more
}
