package evalworker

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/objective"
)

// questionLines returns questions in the layout of HellaSwag: which text continues another.
func questionLines(n int) []byte {
	var b strings.Builder
	words := strings.Fields(string(modeltest.Prose(40 * n)))
	for i := range n {
		w := words[3*i:]
		fmt.Fprintf(&b, "{\"ctx\": %q, \"endings\": [%q, %q, %q], \"label\": %d}\n", w[0], w[1], w[2], w[1]+" "+w[2], i%3)
	}
	return []byte(b.String())
}

// TestRunWithTask checks that a front has the accuracy of its models, healed ones too, and that it
// is what eval measures.
func TestRunWithTask(t *testing.T) {
	file := filepath.Join(t.TempDir(), "task.jsonl")
	runtest.WriteFile(t, file, questionLines(60))
	folder := healingFolder(t, func(j *jobs.Run) { j.Task = file })
	runtest.Run(t, folder, Options{})
	front := runtest.DecodeFront(t, folder)
	if len(front.Healed) == 0 || front.Dense.Task == nil || front.Dense.Task.Questions != 60 || front.Dense.Task.Agreement != (objective.Mean{Value: 1}) {
		t.Fatalf("%d points healed, dense %+v", len(front.Healed), front.Dense.Task)
	}
	w := NewWorkbench(Options{})
	defer w.Close()
	check := func(config, delta string, m *Measured) {
		in := ScoreModelInput{Model: tinyOf(t, folder), Task: file, Config: filepath.Join(folder, config), Numerics: front.Numerics}
		if delta != "" {
			in.Delta = filepath.Join(folder, delta)
		}
		want, err := w.ScoreModel(t.Context(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		if want.Windows != 0 || m.Task == nil || *m.Task != *want.Task || *front.Dense.Task != *want.Dense {
			t.Errorf("%s %s: %+v, eval %+v", config, delta, m.Task, want)
		}
	}
	for _, p := range front.Points {
		check(p.Config, "", p.HeldOut)
	}
	for _, h := range front.Healed {
		check(h.Config, h.Delta, h.HeldOut)
	}
	differs := false
	for _, b := range front.Baselines {
		differs = differs || b.HeldOut.Task.Agreement.Value < 1
	}
	if !differs {
		t.Error("all compressed models give the answers of the dense one")
	}

	runtest.WriteFile(t, file, questionLines(61))
	if _, err := RunLocal(t.Context(), folder, 0, Options{}, nil); !errors.Is(err, fault.ErrChanged) || !strings.Contains(err.Error(), "task") {
		t.Errorf("another task: %v", err)
	}
}

// TestErrorObjective checks that the front of bytes and error has a larger model only if it answers
// more questions rightly, although it may be better on text.
func TestErrorObjective(t *testing.T) {
	file := filepath.Join(t.TempDir(), "task.jsonl")
	runtest.WriteFile(t, file, questionLines(60))
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Task, j.Objectives, j.Target, j.Method = file, []string{"bytes", "error"}, "", jobs.MethodGuided
	})
	runtest.Run(t, folder, Options{})
	points := runtest.DecodeFront(t, folder).Points
	for i, p := range points {
		for _, smaller := range points[:i] {
			if p.HeldOut.Task.Accuracy.Value <= smaller.HeldOut.Task.Accuracy.Value {
				t.Errorf("%s has accuracy %v, a smaller one %v", p.ID, p.HeldOut.Task.Accuracy, smaller.HeldOut.Task.Accuracy)
			}
		}
	}
	var f results.Final
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Final), &f); err != nil {
		t.Fatal(err)
	}
	measured := 0
	for _, r := range f.Roles {
		if r.Role == results.RolePoint {
			measured++
		}
	}
	if len(points) == 0 || len(points) >= measured {
		t.Errorf("%d points of %d models", len(points), measured)
	}
}

// tinyOf returns the model of a run folder.
func tinyOf(t *testing.T, folder string) string {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		t.Fatal(err)
	}
	return job.Model
}

func TestBadTask(t *testing.T) {
	file := filepath.Join(t.TempDir(), "task.jsonl")
	w := NewWorkbench(Options{})
	defer w.Close()
	for _, c := range []struct{ line, want string }{
		{`{"question": "?", "choices": ["a", "b"]}`, "task.jsonl:1: no answer"},
		{`{"question": "?", "choices": ["a"], "answer": 0}`, "task.jsonl:1: a question needs at least 2 choices, not 1"},
	} {
		runtest.WriteFile(t, file, []byte(c.line))
		_, err := w.ScoreModel(t.Context(), ScoreModelInput{Model: modeltest.Folder(t), Task: file}, runtest.Quiet)
		if !errors.Is(err, fault.ErrJob) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.line, err)
		}
	}
}

func TestAtChance(t *testing.T) {
	for _, c := range []struct {
		accuracy objective.Mean
		want     bool
	}{
		{objective.Mean{Value: 0.25, Error: 0.02}, true},
		{objective.Mean{Value: 0.28, Error: 0.02}, true},
		{objective.Mean{Value: 0.1, Error: 0.02}, true},
		{objective.Mean{Value: 0.3, Error: 0.02}, false},
	} {
		if got := (TaskScore{Chance: 0.25, Accuracy: c.accuracy}).AtChance(); got != c.want {
			t.Errorf("%v: %v, want %v", c.accuracy, got, c.want)
		}
	}
}
