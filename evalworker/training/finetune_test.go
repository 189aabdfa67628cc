package training

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/training/trainingtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

func quietly(payload.Progress) {}

// preparedPool returns a pool that has prepared a training folder.
func preparedPool(t testing.TB, folder string, o evaluator.Options) *evaluator.Pool {
	t.Helper()
	w := evaluator.NewPool(o)
	t.Cleanup(func() { w.Close() })
	if _, err := Prepare(t.Context(), w, payload.PrepareFinetuneInput{Folder: folder}, quietly); err != nil {
		t.Fatal(err)
	}
	return w
}

// train runs a training to its end. Each of the given stops ends a call of Run, and each call has
// its own pool.
func train(t testing.TB, folder string, threads int, stops ...int) payload.FinishFinetuneResult {
	t.Helper()
	w := evaluator.NewPool(evaluator.Options{Threads: threads})
	p, err := Prepare(t.Context(), w, payload.PrepareFinetuneInput{Folder: folder}, quietly)
	if err != nil {
		t.Fatal(err)
	}
	for _, to := range append(stops, p.Stops...) {
		w.Close()
		w = evaluator.NewPool(evaluator.Options{Threads: threads})
		if _, err := Run(t.Context(), w, payload.TrainInput{Folder: folder, To: to}, quietly); err != nil {
			t.Fatal(err)
		}
	}
	out, err := Finish(t.Context(), w, payload.FinishFinetuneInput{Folder: folder}, quietly)
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
	return out
}

// TestFinetune checks that training improves the model, that the bytes include the part of the
// delta that cannot be merged, and that pruned weights stay zero.
func TestFinetune(t *testing.T) {
	for _, method := range []string{"spiel-ag", "spiel-ma", "static-grad", "lora", "full"} {
		folder := trainingtest.Folder(t, func(j *jobs.Training) {
			j.Method, j.Steps = method, 30
			if method == "full" {
				j.Density = 0
			}
		})
		out := train(t, folder, 1)
		if !(out.After.KL < 0.97*out.Before.KL) || out.Before.Windows != 10 || out.Steps != 30 || out.Tokens != 30*2*2*16 {
			t.Errorf("%s: %+v", method, out)
		}
		delta, err := sparseft.ReadDelta(readFile(t, out.Delta))
		if err != nil {
			t.Fatal(err)
		}
		if out.DeltaBytes != delta.Bytes() || out.Bytes <= 0 {
			t.Errorf("%s: %+v, the delta has %d bytes", method, out, delta.Bytes())
		}
	}
}

// TestFinetuneKeepsZeros checks that the delta has no pruned weights and adds no bytes.
func TestFinetuneKeepsZeros(t *testing.T) {
	folder := trainingtest.Folder(t, nil)
	w := evaluator.NewPool(evaluator.Options{})
	defer w.Close()
	out := train(t, folder, 2)
	tr, err := open(t.Context(), w, folder)
	if err != nil {
		t.Fatal(err)
	}
	defer tr.close()
	delta, err := ReadDelta(out.Delta, tr.slot)
	if err != nil {
		t.Fatal(err)
	}
	c, more, err := delta.Apply(tr.slot, tr.base)
	if err != nil {
		t.Fatal(err)
	}
	p, err := tr.prepared()
	if err != nil || out.Bytes != p.Bytes+more.Beside || out.Regrown != 0 || more.Beside <= 0 || more.Beside >= out.DeltaBytes {
		t.Errorf("%+v bytes beside the model, the delta has %d, the model %d and after %d (%v)", more, out.DeltaBytes, p.Bytes, out.Bytes, err)
	}
	changed := 0
	for _, name := range []string{"model.layers.0.mlp.up_proj", "model.layers.0.self_attn.q_proj"} {
		before, after := tr.base[name].Weights.(*packed.Bitmask), c[name].Weights.(*packed.Bitmask)
		a, b := before.Parts(), after.Parts()
		if !bytes.Equal(a[0].Data, b[0].Data) || before.Bytes() != after.Bytes() {
			t.Errorf("%s has another mask", name)
		}
		if !bytes.Equal(a[1].Data, b[1].Data) {
			changed++
		}
	}
	if changed == 0 {
		t.Error("nothing was trained")
	}
}

// TestFinetuneResumes checks that a training gives the same delta if it is interrupted after every
// step, on any number of threads.
func TestFinetuneResumes(t *testing.T) {
	for _, method := range []string{"spiel-ag", "spiel-ma"} {
		change := func(j *jobs.Training) { j.Method = method }
		one := trainingtest.Folder(t, change)
		train(t, one, 1)
		other := trainingtest.Folder(t, func(j *jobs.Training) {
			change(j)
			j.Model = trainingtest.Job(t, one).Model
		})
		train(t, other, 2, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
		if !bytes.Equal(readFile(t, filepath.Join(one, DeltaFile)), readFile(t, filepath.Join(other, DeltaFile))) {
			t.Errorf("%s: an interrupted training comes to another delta", method)
		}
	}
}

// TestFinetuneSavesWhileComputing saves a checkpoint after every step and microbatch, with a disk
// that becomes full at different times, and checks that the last checkpoint still leads to the same
// delta.
func TestFinetuneSavesWhileComputing(t *testing.T) {
	defer func(p func(time.Duration) time.Duration) { checkpointInterval = p }(checkpointInterval)
	one := trainingtest.Folder(t, nil)
	train(t, one, 1)
	checkpointInterval = func(time.Duration) time.Duration { return -1 }
	defer func() { durable.InjectFault = nil }()
	for full := range 5 {
		other := trainingtest.Folder(t, func(j *jobs.Training) { j.Model = trainingtest.Job(t, one).Model })
		w := preparedPool(t, other, evaluator.Options{})
		saves := 0
		durable.InjectFault = func(step, path string) error {
			if filepath.Base(path) != CheckpointFile || step != "sync" {
				return nil
			}
			if saves++; saves == full+2 {
				return syscall.ENOSPC
			}
			return nil
		}
		_, err := Run(t.Context(), w, payload.TrainInput{Folder: other, To: 12}, quietly)
		durable.InjectFault = nil
		if !errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), "\n") || saves != full+2 {
			t.Fatalf("a full disk at save %d of %d: %v", full+2, saves, err)
		}
		train(t, other, 2)
		if !bytes.Equal(readFile(t, filepath.Join(one, DeltaFile)), readFile(t, filepath.Join(other, DeltaFile))) {
			t.Errorf("a disk that was full at save %d: another delta", full+2)
		}
	}
}

// TestFinetuneTeachers checks that the memory for the dense model's predictions does not affect the
// result.
func TestFinetuneTeachers(t *testing.T) {
	one := trainingtest.Folder(t, nil)
	want := train(t, one, 2)
	for _, limit := range []int64{1, 1 << 30} {
		other := trainingtest.Folder(t, func(j *jobs.Training) { j.Model = trainingtest.Job(t, one).Model })
		w := preparedPool(t, other, evaluator.Options{Threads: 2, Teachers: limit})
		if _, err := Run(t.Context(), w, payload.TrainInput{Folder: other, To: 12}, quietly); err != nil {
			t.Fatal(err)
		}
		got, err := Finish(t.Context(), w, payload.FinishFinetuneInput{Folder: other}, quietly)
		if err != nil || got.After != want.After || !bytes.Equal(readFile(t, filepath.Join(one, DeltaFile)), readFile(t, filepath.Join(other, DeltaFile))) {
			t.Errorf("with %d bytes for teachers: %+v, %v, want %+v", limit, got.After, err, want.After)
		}
	}
}

// TestFinetunePlan checks that the plan agrees with the training and that planning writes nothing.
func TestFinetunePlan(t *testing.T) {
	for _, method := range []string{"spiel-ag", "spiel-ma", "static-grad", "lora", "dsee", "full"} {
		folder := trainingtest.Folder(t, func(j *jobs.Training) {
			if j.Method = method; method == "full" {
				j.Density = 0
			}
		})
		plan, err := NewPlan(t.Context(), trainingtest.Job(t, folder), nil)
		if err != nil {
			t.Fatal(err)
		}
		if files, err := os.ReadDir(folder); err != nil || len(files) != 3 { // the job, its text and its levels
			t.Errorf("%s: %d files, %v", method, len(files), err)
		}
		out := train(t, folder, 1)
		if plan.Trainable != out.Trainable || plan.Tokens != out.Tokens || plan.Steps != out.Steps || plan.DeltaBytes != out.DeltaBytes || plan.Bytes+plan.Beside != out.Bytes ||
			plan.Beside != out.Beside || plan.HeldOut != out.Before.Windows || plan.Examples != 30 || plan.Targets != 14 || plan.Method != method || plan.LearningRate != 3e-3 {
			t.Errorf("%s: planned %+v, came out as %+v", method, plan, out)
		}
	}
}

// TestFinetuneCancelled checks that a cancelled training saves its state between two microbatches.
func TestFinetuneCancelled(t *testing.T) {
	folder := trainingtest.Folder(t, nil)
	w := preparedPool(t, folder, evaluator.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	reports := 0
	_, err := Run(ctx, w, payload.TrainInput{Folder: folder, To: 12}, func(payload.Progress) {
		if reports++; reports == 10 { // some way into the training, such as the third microbatch of the fifth step
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("error %v", err)
	}
	p, err := Prepare(t.Context(), w, payload.PrepareFinetuneInput{Folder: folder}, quietly)
	if err != nil || p.Step != 4 {
		t.Errorf("%d steps are saved, %v", p.Step, err)
	}
	train(t, folder, 1)
	whole := trainingtest.Folder(t, func(j *jobs.Training) { j.Model = trainingtest.Job(t, folder).Model })
	train(t, whole, 1)
	if !bytes.Equal(readFile(t, filepath.Join(folder, DeltaFile)), readFile(t, filepath.Join(whole, DeltaFile))) {
		t.Error("a cancelled training comes to another delta")
	}
}

// TestFinetuneBriefly checks that a trial of a few steps works with the defaults of every method,
// and changes the model.
func TestFinetuneBriefly(t *testing.T) {
	for _, method := range []string{"spiel-ag", "spiel-ma"} {
		for _, steps := range []int{1, 2, 5, 6} {
			out := train(t, trainingtest.Folder(t, func(j *jobs.Training) {
				j.Method, j.Steps, j.ReselectionSteps, j.SelectionAccumulationSteps = method, steps, 0, 0
			}), 1)
			if out.Steps != steps || out.After == out.Before {
				t.Errorf("%s, %d steps: %+v", method, steps, out)
			}
		}
	}
}

// TestFinetuneSeconds checks that the time of a training is that of all its parts, and not known if
// one was made by a version that did not count it.
func TestFinetuneSeconds(t *testing.T) {
	folder := trainingtest.Folder(t, nil)
	w := preparedPool(t, folder, evaluator.Options{})
	seconds := func() float64 {
		out, err := Finish(t.Context(), w, payload.FinishFinetuneInput{Folder: folder, Interim: true}, quietly)
		if err != nil {
			t.Fatal(err)
		}
		return out.Seconds
	}
	last := 0.0
	for _, to := range []int{4, 8} {
		if _, err := Run(t.Context(), w, payload.TrainInput{Folder: folder, To: to}, quietly); err != nil {
			t.Fatal(err)
		}
		if tokens, steps := Learnt(folder); steps != to || tokens != int64(to)*2*2*16 {
			t.Errorf("%d tokens in %d steps, want %d", tokens, steps, to)
		}
		if now := seconds(); now <= last {
			t.Errorf("%v seconds after %d steps, %v before", now, to, last)
		} else {
			last = now
		}
	}
	name := filepath.Join(folder, CheckpointFile)
	head, state, _ := bytes.Cut(readFile(t, name), []byte("\n"))
	var kept checkpointHeader
	if err := json.Unmarshal(head, &kept); err != nil {
		t.Fatal(err)
	}
	kept.Seconds = 0
	head, err := json.Marshal(kept)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, name, slices.Concat(head, []byte("\n"), state))
	if _, err := Run(t.Context(), w, payload.TrainInput{Folder: folder, To: 12}, quietly); err != nil {
		t.Fatal(err)
	}
	if now := seconds(); now != 0 {
		t.Errorf("%v seconds, of which a part was not counted", now)
	}
}

// TestFinetuneWithoutAStep checks that a training without any step cannot be finished.
func TestFinetuneWithoutAStep(t *testing.T) {
	folder := trainingtest.Folder(t, nil)
	w := preparedPool(t, folder, evaluator.Options{})
	if _, err := Finish(t.Context(), w, payload.FinishFinetuneInput{Folder: folder}, quietly); !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), "no step was made") {
		t.Errorf("error %v", err)
	}
}

// TestFinetuneForPEFT checks that an adapter is written if PEFT has a layout for it.
func TestFinetuneForPEFT(t *testing.T) {
	for method, kind := range map[string]string{"spiel-ma": "SHIRA", "lora": "LORA", "full": "", "dsee": ""} {
		folder := trainingtest.Folder(t, func(j *jobs.Training) {
			if j.Method = method; method == "full" {
				j.Density = 0
			}
		})
		out := train(t, folder, 1)
		if kind == "" {
			if out.PEFT != "" {
				t.Errorf("%s: there is %s", method, out.PEFT)
			}
			continue
		}
		if config := readFile(t, filepath.Join(out.PEFT, "adapter_config.json")); !strings.Contains(string(config), `"peft_type": "`+kind+`"`) {
			t.Errorf("%s: %s", method, config)
		}
		if len(readFile(t, filepath.Join(out.PEFT, "adapter_model.safetensors"))) < 100 {
			t.Errorf("%s: no weights", method)
		}
	}
}

// TestFinetuneInterruptedWhileComputing checks that an interruption loses no step: the current
// microbatch is finished, or dropped as a whole.
func TestFinetuneInterruptedWhileComputing(t *testing.T) {
	folder := trainingtest.Folder(t, nil)
	w := preparedPool(t, folder, evaluator.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	made := 0
	_, err := Run(ctx, w, payload.TrainInput{Folder: folder, To: 12}, func(p payload.Progress) {
		if made = int(p.Done); made == 3 {
			time.AfterFunc(time.Millisecond, cancel) // within some microbatch
		}
	})
	p, again := Prepare(t.Context(), w, payload.PrepareFinetuneInput{Folder: folder}, quietly)
	if again != nil || p.Step != made || made < 3 || err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("%d steps are saved of %d, %v, %v", p.Step, made, err, again)
	}
}

func TestFinetuneRefused(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*jobs.Training)
		want   string
	}{
		"method":      {func(j *jobs.Training) { j.Method = "sgd" }, `"sgd"`},
		"density":     {func(j *jobs.Training) { j.Density = 1e-6 }, "leaves none"},
		"both":        {func(j *jobs.Training) { j.Params = 10 }, "give one of them"},
		"no text":     {func(j *jobs.Training) { j.Text = "" }, "--text"},
		"short text":  {func(j *jobs.Training) { j.MaxWindows = 4 }, "windows"},
		"changed":     {func(j *jobs.Training) { j.TextDigest = strings.Repeat("0", 64) }, "SHA-256"},
		"few steps":   {func(j *jobs.Training) { j.Steps = 2 }, "--selection-accumulation-steps is 2: a training of 2 steps never reselects"},
		"objective":   {func(j *jobs.Training) { j.Objective = "mse" }, "--objective"},
		"temperature": {func(j *jobs.Training) { j.Temperature = -1 }, "--temperature"},
		"free":        {func(j *jobs.Training) { j.Support = "free" }, "--size"},
		"size":        {func(j *jobs.Training) { j.Size = "1MB" }, "--support"},
		"no size":     {func(j *jobs.Training) { j.Support, j.Size = "free", "big" }, `"big"`},
		"low rank":    {func(j *jobs.Training) { j.Support, j.Size, j.Method = "free", "1MB", "lora" }, "lora does not select individual weights"},
		"no scales": {func(j *jobs.Training) {
			j.Method, j.Density, j.Config = "scales", 0, trainingtest.Levels(t, "magnitude-0.50")
		}, "has a level with scales"},
		"beside":     {func(j *jobs.Training) { j.Support, j.Size = "free", "1MB" }, "rtn-3b-g16, whose delta is stored beside it"},
		"not pruned": {func(j *jobs.Training) { j.Support, j.Size, j.Config = "free", "1MB", "" }, "no pruned weights"},
		"pattern": {func(j *jobs.Training) {
			j.Support, j.Size, j.Config = "free", "1MB", trainingtest.Levels(t, "magnitude-2:4")
		}, "its pattern 2:4"},
		"no room": {func(j *jobs.Training) {
			j.Support, j.Size, j.Config = "free", "20kB", trainingtest.Levels(t, "magnitude-0.50")
		}, "leaves no space"},
	} {
		w := evaluator.NewPool(evaluator.Options{})
		folder := trainingtest.Folder(t, test.change)
		_, err := Prepare(t.Context(), w, payload.PrepareFinetuneInput{Folder: folder}, quietly)
		if job, invalid := jobs.ReadTraining(folder); invalid == nil {
			if _, found := NewPlan(t.Context(), job, nil); found == nil || err == nil || found.Error() != err.Error() {
				t.Errorf("%s: checked before, the error is %v, then %v", name, found, err)
			}
		}
		if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error %v, want one with %q", name, err, test.want)
		}
		w.Close()
	}
}

// TestFinetuneDiverges checks that the error of a diverged training names the file with the last
// good state.
func TestFinetuneDiverges(t *testing.T) {
	tr := &training{folder: "f"}
	for _, err := range []error{fmt.Errorf("step 3: %w: the loss is NaN", sparseft.ErrDiverged), fmt.Errorf("step 4: %w", model.ErrNotFinite)} {
		got := tr.classify(err)
		if !errors.Is(got, fault.ErrJob) || !strings.Contains(got.Error(), "step ") || !strings.Contains(got.Error(), filepath.Join("f", CheckpointFile)+" holds the last good state") {
			t.Errorf("error %v", got)
		}
	}
	if err := tr.classify(context.Canceled); errors.Is(err, fault.ErrJob) {
		t.Error("an interruption is for good")
	}
}

// TestFinetuneInstructions trains on the answers in a file of JSON lines.
func TestFinetuneInstructions(t *testing.T) {
	var lines strings.Builder
	for i := range 24 {
		lines.WriteString(`{"prompt": "q` + strings.Repeat("x", i%3) + `", "completion": "aaaa"}` + "\n")
	}
	folder := trainingtest.Folder(t, func(j *jobs.Training) {
		j.Text = filepath.Join(t.TempDir(), "data.jsonl")
		writeFile(t, j.Text, []byte(lines.String()))
		j.Objective, j.Method, j.Density, j.Config, j.Steps = jobs.ObjectiveNLL, "full", 0, "", 10
	})
	out := train(t, folder, 1)
	if !(out.After.NLL < 0.7*out.Before.NLL) || out.Before.Windows != 6 {
		t.Errorf("%+v", out)
	}
}
