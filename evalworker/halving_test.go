package evalworker

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// guidedHealing makes a job whose search has several baselines, so that healing has several mixes
// to choose from.
func guidedHealing(j *jobs.Run) {
	j.Method, j.HealMethod, j.HealDensity, j.HealLearningRate, j.Target = jobs.MethodGuided, "lora", 0, 1e-3, "size=32kB"
}

// TestMixes checks which mixes healing chooses among, that the one that is left is healed, and that
// it is healed as it would be without a choice.
func TestMixes(t *testing.T) {
	modeltest.Slow(t)
	folder := whole(t, healingFolder(t, guidedHealing))
	runtest.Run(t, folder, Options{})
	front := runtest.DecodeFront(t, folder)
	if len(front.Mixes) < 3 || len(front.Mixes) > jobs.HealMixes || len(front.Healed) != 1 {
		t.Fatalf("%d mixes, %d healed", len(front.Mixes), len(front.Healed))
	}
	uniform := 0
	for i, m := range front.Mixes {
		if slices.ContainsFunc(front.Mixes[:i], func(c Compressed) bool { return c.ID == m.ID }) || m.HeldOut == nil {
			t.Errorf("mix %d is %+v", i, m)
		}
		if m.Bytes+front.Healed[0].Beside > 32_000 {
			t.Errorf("mix %s has %d bytes, and %d for healing: more than the target", m.ID, m.Bytes, front.Healed[0].Beside)
		}
		at := slices.IndexFunc(front.Baselines, func(b Baseline) bool { return b.ID == m.ID })
		if at >= 0 && slices.Contains(front.Baselines[at].Kinds, results.RoleUniform) {
			uniform++
		}
	}
	if uniform == 0 {
		t.Error("no uniform mix")
	}
	r, err := rundir.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	left, compare, err := halve(r, front.Mixes, nil)
	if err != nil || compare != 0 || len(left) != 1 || left[0].ID != front.Healed[0].Parent {
		t.Errorf("%+v, %d, %v are left; healed is %s", left, compare, err, front.Healed[0].ID)
	}
	alone := whole(t, healingFolder(t, func(j *jobs.Run) {
		guidedHealing(j)
		j.Heal = jobs.HealFront
	}))
	runtest.Run(t, alone, Options{})
	at := slices.IndexFunc(runtest.DecodeFront(t, alone).Healed, func(h Healed) bool { return h.DeltaDigest == front.Healed[0].DeltaDigest })
	if at < 0 {
		t.Errorf("without a choice healing gives %+v, with it %+v", runtest.DecodeFront(t, alone).Healed, front.Healed)
	}
}

// TestAnotherMixHealsBetter lets the other mixes drop out, as if their trainings diverged, so that
// one that was not the best before healing becomes the answer.
func TestAnotherMixHealsBetter(t *testing.T) {
	modeltest.Slow(t)
	folder := whole(t, healingFolder(t, func(j *jobs.Run) {
		guidedHealing(j)
		j.HealLearningRate, j.HealSteps = 5e-3, 16
	}))
	runtest.Run(t, folder, Options{})
	before := runtest.DecodeFront(t, folder)
	at := 2
	if before.Mixes[at].ID == before.Healed[0].Parent { // it has won by itself
		at = 1
	}
	other := before.Mixes[at]
	var failed []string
	for _, m := range slices.Delete(slices.Clone(before.Mixes), at, at+1) {
		failed = append(failed, m.ID)
	}
	l := &local{bench: NewWorkbench(Options{}), folder: folder}
	defer l.bench.Close()
	plan, err := l.bench.Heal(t.Context(), payload.HealInput{Folder: folder, Failed: failed}, runtest.Quiet)
	if err != nil || plan.Mixes != 1 || len(plan.Points) != 1 || plan.Points[0].ID != other.ID || plan.Steps != 16 {
		t.Fatalf("%+v, %v; want %s alone", plan, err, other.ID)
	}
	if err := l.healPoint(t.Context(), plan.Points[0], plan); err != nil {
		t.Fatal(err)
	}
	if _, err := l.bench.Report(t.Context(), payload.ReportInput{Folder: folder, Step: before.Steps - 1}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	result := runtest.DecodeFront(t, folder)
	answers := slices.DeleteFunc(slices.Clone(result.Points), func(p Point) bool { return !p.Answer })
	if len(answers) != 1 || answers[0].ID != other.ID || len(result.Healed) != 1 || result.Healed[0].Parent != other.ID {
		t.Fatalf("answers %+v, healed %+v, want %s", answers, result.Healed, other.ID)
	}
	note := result.HealingChoice()
	if !containsAll(note, other.ID, before.Mixes[0].ID) || before.HealingChoice() != "" {
		t.Errorf("%q, before %q", note, before.HealingChoice())
	}
	out, err := l.bench.Export(t.Context(), ExportInput{Folder: folder, Point: "best-healed", Format: FormatHuggingFace, Out: filepath.Join(t.TempDir(), "m"), MaxWindows: 2}, quietly)
	if err != nil {
		t.Fatal(err)
	}
	if card := string(runtest.ReadFile(t, out.Card)); !containsAll(card, other.ID+front.HealedSuffix, note) {
		t.Errorf("the card is %s", card)
	}
}

// TestChoiceResumes interrupts a choice among mixes again and again, a little later each time.
func TestChoiceResumes(t *testing.T) {
	calm, folder := healingFolder(t, guidedHealing), healingFolder(t, guidedHealing)
	runtest.Run(t, calm, Options{})
	interrupted := 0
	for n := 1; ; n++ {
		ctx, cancel := context.WithCancel(t.Context())
		left := 8 * n
		_, err := RunLocal(ctx, folder, 0, Options{Threads: 1 + n%2}, func(activity string, _ payload.Progress) {
			if strings.Contains(activity, "Train") || strings.Contains(activity, "Heal") || strings.Contains(activity, "Finetune") {
				if left--; left == 0 {
					interrupted++
					cancel()
				}
			}
		})
		cancel()
		if err == nil {
			break
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	want := runtest.ReadFile(t, filepath.Join(calm, jobdir.Front))
	if got := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)); interrupted < 3 || !bytes.Equal(got, want) {
		t.Errorf("after %d interruptions front.json is %s\nwant %s", interrupted, got, want)
	}

	// A run that is stopped measures the best mix so far, which need not be the best in the end.
	front := runtest.DecodeFront(t, folder)
	other := slices.IndexFunc(front.Mixes, func(c Compressed) bool { return c.ID != front.Healed[0].Parent })
	w := NewWorkbench(Options{})
	defer w.Close()
	if _, err := w.ScoreHealed(t.Context(), payload.ScoreHealedInput{Folder: folder, ID: front.Mixes[other].ID}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	runtest.Run(t, folder, Options{})
	if got := runtest.ReadFile(t, filepath.Join(folder, jobdir.Front)); !bytes.Equal(got, want) {
		t.Errorf("after a stop front.json is %s\nwant %s", got, want)
	}
}

// TestMixesMeetTheTarget checks that points of the front that are larger than the target allows are
// left out: a search by gradients also measures other sizes.
func TestMixesMeetTheTarget(t *testing.T) {
	folder := healingFolder(t, func(j *jobs.Run) {
		j.Method, j.Space, j.Target, j.QuantMethod, j.Group = jobs.MethodGuided, jobs.SpaceDrop, "drop=0.5", "", 0
	})
	runtest.Run(t, folder, Options{})
	front := runtest.DecodeFront(t, folder)
	larger := slices.ContainsFunc(front.Points, func(p Point) bool { return p.HeldOut != nil && p.Bytes > front.Mixes[0].Bytes })
	if !larger {
		t.Error("no point is larger than the answer: this tests nothing")
	}
	for _, m := range front.Mixes {
		if m.Bytes > front.Mixes[0].Bytes {
			t.Errorf("mix %s has %d bytes, the answer %d", m.ID, m.Bytes, front.Mixes[0].Bytes)
		}
	}
}
