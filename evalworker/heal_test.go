package evalworker

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// healingFolder makes a run folder whose job heals the answers of the search.
func healingFolder(t *testing.T, change func(*jobs.Run)) string {
	return runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Heal, j.HealMethod, j.HealSteps, j.HealDensity, j.Target = jobs.HealBest, "spiel-ag", 8, 0.02, "bpw=7"
		if change != nil {
			change(j)
		}
	})
}

// TestHealing checks that the front has the answer and its healed form, and that this is better by
// more than the standard error. Its bytes must include a delta that is stored beside the model, and
// still meet the target.
func TestHealing(t *testing.T) {
	for name, change := range map[string]func(*jobs.Run){
		"quantized": nil,
		"lora": func(j *jobs.Run) {
			j.HealMethod, j.HealDensity, j.HealLearningRate, j.Target = "lora", 0, 1e-3, "size=34kB"
		},
		"scales": func(j *jobs.Run) { j.HealMethod, j.HealDensity, j.HealSteps, j.Target = "scales", 0, 10, "size=30kB" },
		"pruned": func(j *jobs.Run) {
			j.Space, j.Target, j.QuantMethod, j.Group, j.SparsityMethod = jobs.SpaceSparsity, "sparsity=0.5", "", 0, "magnitude"
		},
		"narrowed": func(j *jobs.Run) {
			j.Space, j.Target, j.QuantMethod, j.Group, j.Method, j.Heal, j.HealMethod, j.HealDensity = jobs.SpaceWidth, "", "", 0, jobs.MethodGuided, "size=50kB", "full", 0
		},
	} {
		merged := name == "scales" || name == "pruned" || name == "narrowed"
		folder := healingFolder(t, func(j *jobs.Run) {
			j.HealSteps = 4
			if change != nil {
				change(j)
			}
		})
		runtest.Run(t, folder, Options{})
		front := runtest.DecodeFront(t, folder)
		if len(front.Healed) == 0 || front.Partial {
			t.Fatalf("%s: %d points healed, partial %v", name, len(front.Healed), front.Partial)
		}
		for _, h := range front.Healed {
			at, err := front.Find(h.Parent)
			if err != nil || h.ID != h.Parent+"-healed" || h.Config != at.Config {
				t.Errorf("%s: %+v is of %+v, %v", name, h, at, err)
			}
			if !(h.Gain.KL.Value > h.Gain.KL.Error) || h.HeldOut.Windows != at.HeldOut.Windows || h.HeldOut.Tokens != at.HeldOut.Tokens {
				t.Errorf("%s: healed %+v, gain %+v, the point %+v", name, h.HeldOut, h.Gain, at.HeldOut)
			}
			if h.Bytes != at.Bytes+h.Beside || (h.Beside == 0) != merged || (h.Bits == at.Bits) != merged {
				t.Errorf("%s: healed %d bytes, %v bits, %d beside, the point %d bytes", name, h.Bytes, h.Bits, h.Beside, at.Bytes)
			}
			if name == "quantized" && h.Bits > 7 || (name == "lora" || name == "scales") && h.Bytes > 34_000 {
				t.Errorf("%s: %v bits, %d bytes: more than the target", name, h.Bits, h.Bytes)
			}
			if _, err := os.Stat(filepath.Join(folder, filepath.FromSlash(h.Delta))); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestHealingResumes checks that missing files are made again with the same bytes, and that
// existing ones are not.
func TestHealingResumes(t *testing.T) {
	folder := healingFolder(t, func(j *jobs.Run) { j.HealSteps = 3 })
	out := runtest.Run(t, folder, Options{})
	want := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front))
	id := runtest.DecodeFront(t, folder).Healed[0].Parent
	if !bytes.Contains(durable.EncodeJSON(out), []byte(`"healed"`)) {
		t.Error("the summary does not have the healed point")
	}
	in := rundir.HealFolder(folder, id)
	for _, remove := range []string{jobdir.Front, filepath.Join(jobdir.Heal, id, jobdir.Healed), filepath.Join(jobdir.Heal, id, training.DeltaFile), filepath.Join(jobdir.Heal, id, training.CheckpointFile), jobdir.Heal} {
		if err := os.RemoveAll(filepath.Join(folder, remove)); err != nil {
			t.Fatal(err)
		}
		if remove != jobdir.Heal && remove != jobdir.Front {
			_ = os.Remove(filepath.Join(in, jobdir.Healed))
		}
		runtest.Run(t, folder, Options{Threads: 2})
		if got := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)); !bytes.Equal(got, want) {
			t.Errorf("without %s front.json becomes %s\nwant %s", remove, got, want)
		}
	}
	mark := filepath.Join(in, training.CheckpointFile)
	runtest.WriteFile(t, mark, []byte("junk")) // nobody reads it
	runtest.Run(t, folder, Options{})
	if got := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)); !bytes.Equal(got, want) {
		t.Error("what is healed was healed again")
	}
}

// TestHealedPointsExport exports a healed point by the id of the point with a suffix.
func TestHealedPointsExport(t *testing.T) {
	folder := healingFolder(t, func(j *jobs.Run) {
		j.Space, j.Target, j.QuantMethod, j.Group, j.SparsityMethod, j.Heal = jobs.SpaceSparsity, "sparsity=0.5", "", 0, "magnitude", jobs.HealBest
	})
	runtest.Run(t, folder, Options{})
	w := NewWorkbench(Options{})
	defer w.Close()
	export := func(point string) (ExportResult, error) {
		return w.Export(t.Context(), ExportInput{Folder: folder, Point: point, Format: FormatHuggingFace, Out: filepath.Join(t.TempDir(), "m"), MaxWindows: 2}, quietly)
	}
	plain, err := export("best")
	if err != nil {
		t.Fatal(err)
	}
	healed, err := export("best-healed")
	if err != nil {
		t.Fatal(err)
	}
	if healed.NLLCheck.Evaluated == plain.NLLCheck.Evaluated {
		t.Error("the healed point is exported as it was before")
	}
	if card := string(runtest.ReadFile(t, healed.Card)); !strings.Contains(card, "-healed") || !strings.Contains(card, "Fine-tuned by spiel-ag, 8 steps") {
		t.Errorf("the card is %s", card)
	}
	front := runtest.DecodeFront(t, folder)
	for _, p := range front.Points {
		if !p.Answer {
			if _, err := export(p.ID + "-healed"); err == nil || !strings.Contains(err.Error(), "was not healed") {
				t.Errorf("error %v", err)
			}
			break
		}
	}
}

// TestTargetPinned checks that prepared.json has a target only if healing takes up part of the
// job's, however the job writes it.
func TestTargetPinned(t *testing.T) {
	for method, want := range map[string]bool{"": false, "scales": false, "lora": true} {
		folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
			if j.Target, j.HealMethod = "size=30kB", method; method != "" {
				j.Heal = jobs.HealBest
			}
		})
		w := NewWorkbench(Options{})
		defer w.Close()
		if _, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet); err != nil {
			t.Fatal(err)
		}
		if has := bytes.Contains(runtest.ReadFile(t, filepath.Join(folder, jobdir.Prepared)), []byte(`"target"`)); has != want {
			t.Errorf("healing by %q: a target in prepared.json: %v", method, has)
		}
	}
}

// TestHealingRefused checks that invalid options for healing are refused before a run begins.
func TestHealingRefused(t *testing.T) {
	for want, change := range map[string]func(*jobs.Run){
		"healing alone adds":                       func(j *jobs.Run) { j.HealDensity = 0.5 },
		`--heal-method: "sgd"`:                     func(j *jobs.Run) { j.HealMethod = "sgd" },
		"--heal-density is 2, want 0 to 1":         func(j *jobs.Run) { j.HealDensity = 2 },
		"--heal-learning-rate is 20, want 0 to 10": func(j *jobs.Run) { j.HealLearningRate = 20 },
	} {
		job, err := jobs.ReadRun(healingFolder(t, change))
		if err != nil {
			t.Fatal(err)
		}
		if err := Check(t.Context(), job, nil); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "--heal") {
			t.Errorf("error %v, want one with %q", err, want)
		}
	}
}
