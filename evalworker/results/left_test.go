package results_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestCompare leaves most baselines out of a run, as a small share of time does, and checks that
// Compare adds them with the numbers that they have in a run with enough time, also after an
// interruption, and changes nothing else.
func TestCompare(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Method, j.Target, j.Deployable, j.QuantMethod, j.Group, j.Types = jobs.MethodGuided, "bpw=5", jobs.DeployableGGUF, "cd", 0, []string{"q8_0", "q5_0", "iq4_nl"}
	})
	runtest.Run(t, folder, evalworker.Options{Threads: 1})
	whole := runtest.DecodeFront(t, folder)
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	all, err := results.ReadFinal(r, jobdir.Final)
	if err != nil {
		t.Fatal(err)
	}
	var answers []string
	for _, p := range whole.Points {
		if p.Answer {
			answers = append(answers, p.ID)
		}
	}
	part, err := r.Windows(rundir.PartHeldOut)
	if err != nil {
		t.Fatal(err)
	}
	kept, left, groups := results.LimitFinal(r, all, answers, 1)
	if len(groups) != 1 || len(left.Trials) < 3 || len(kept.Trials) != 2 {
		t.Fatalf("%d of %d candidates are left out, groups %v", len(left.Trials), len(all.Trials), groups)
	}
	for _, ask := range []*results.Final{&left, &kept} { // all windows, to compare with the whole run
		for i := range ask.Trials {
			ask.Trials[i].Windows = all.Trials[0].Windows
		}
	}
	var digests []string
	for _, trial := range left.Trials {
		_, digest, err := r.Identify(trial, part)
		if err != nil {
			t.Fatal(err)
		}
		digests = append(digests, digest)
		for _, name := range []string{filepath.Join(folder, jobdir.Scores, digest+".json"), filepath.Join(r.BankDir(), "scores", digest+".json")} {
			if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
				t.Fatal(err)
			}
		}
	}
	runtest.WriteFile(t, filepath.Join(folder, jobdir.Final), durable.EncodeJSON(kept))
	runtest.WriteFile(t, filepath.Join(folder, jobdir.Left), durable.EncodeJSON(left))
	w := evalworker.NewWorkbench(evalworker.Options{Threads: 1})
	defer func() { _ = w.Close() }()
	if _, err := w.Report(t.Context(), payload.ReportInput{Folder: folder, Step: whole.Steps - 1}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	short := runtest.DecodeFront(t, folder)
	if len(short.Baselines) >= len(whole.Baselines) {
		t.Fatalf("%d baselines, the whole run has %d", len(short.Baselines), len(whole.Baselines))
	}

	stopped, stop := context.WithCancel(t.Context())
	err = w.Compare(stopped, folder, func(payload.Progress) {
		if _, ok, _ := r.ReadScore(digests[1]); ok {
			stop()
		}
	})
	if some := runtest.DecodeFront(t, folder); !errors.Is(err, context.Canceled) || len(some.Baselines) <= len(short.Baselines) || len(some.Baselines) >= len(whole.Baselines) {
		t.Errorf("interrupted: %v, %d baselines of %d", err, len(some.Baselines), len(whole.Baselines))
	}
	if err := w.Compare(t.Context(), folder, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	again := runtest.DecodeFront(t, folder)
	if !reflect.DeepEqual(again.Baselines, whole.Baselines) {
		t.Errorf("baselines %+v, in the whole run %+v", again.Baselines, whole.Baselines)
	}
	for i := range again.Points {
		if p := &again.Points[i]; p.HeldOut != nil && p.Uniform == nil {
			t.Errorf("%s is compared with no uniform baseline", p.ID)
		} else if short.Points[i].Uniform == nil {
			p.Uniform = nil
		}
	}
	if again.Baselines = short.Baselines; !reflect.DeepEqual(again, short) {
		t.Errorf("the front was %+v, now %+v", short, again)
	}
	if _, err := evalworker.ReadResults(folder); err != nil {
		t.Error(err)
	}
}
