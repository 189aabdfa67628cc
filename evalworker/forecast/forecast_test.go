package forecast

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// A forecast has a time for each part of the work, and the search keeps to its own.
func TestForecast(t *testing.T) {
	w := host.New(evaluator.Options{Threads: 2})
	defer func() { _ = w.Close() }()
	job := jobs.Run{SeqLen: 64, MaxWindows: 16, Budget: 1 << 30, Time: time.Hour}
	job.SetDefaults()
	f, err := Measure(context.Background(), w, job)
	if err != nil {
		t.Fatal(err)
	}
	if f.Text != 0 || f.Levels <= 0 || f.HeldOut <= 0 || f.Search != time.Hour {
		t.Errorf("%+v", f)
	}
	job.Space, job.Time = jobs.SpaceDrop, 0
	job.Budget = 64 * 10
	short, err := Measure(context.Background(), w, job)
	if err != nil {
		t.Fatal(err)
	}
	if short.Search <= 0 || short.Search >= time.Minute || short.Levels <= 0 {
		t.Errorf("ten windows take %v, the costs of levels %v", short.Search, short.Levels)
	}
}

// A forecast counts what is in the bank, for the same size and for another one, and makes no bank
// itself.
func TestForecastCountsTheBank(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		runtest.Deployable(j)
		j.Method, j.Target, j.Budget, j.Bank = jobs.MethodGuided, "size=36000", 1, filepath.Join(t.TempDir(), "banks")
	})
	job, err := jobs.ReadRun(folder)
	if err != nil {
		t.Fatal(err)
	}
	left := func(target string) todo {
		t.Helper()
		job := job
		job.Target = target
		w := host.New(evaluator.Options{Threads: 1})
		defer func() { _ = w.Close() }()
		s, err := w.Pool.Acquire(t.Context(), evaluator.Key{Ref: job.Model, Numerics: evaluator.Exact})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Pool.Release(s)
		o, err := openText(s, job)
		if err != nil {
			t.Fatal(err)
		}
		r, need, err := o.Plan("", false)
		if err != nil {
			t.Fatal(err)
		}
		r.Text = &o.Split
		todo, err := todoOf(w, r, s, need)
		if err != nil {
			t.Fatal(err)
		}
		return todo
	}
	before := left(job.Target)
	if before.passes != 1 || before.gradients == 0 || len(before.factors) == 0 || len(before.rows) == 0 || before.bytes == 0 || before.most <= before.bytes {
		t.Errorf("without a bank: %+v", before)
	}
	if _, err := os.Stat(job.Bank); err == nil {
		t.Error("a forecast has made a bank")
	}
	runtest.Run(t, folder, evaluator.Options{})
	same := left(job.Target)
	if same.passes != 0 || same.gradients != 0 || len(same.rows) != 0 || same.bytes >= before.bytes {
		t.Errorf("after the run: %+v", same)
	}
	other := left("size=28000") // It needs levels that the run has not built.
	if other.passes != 0 || other.gradients != 0 || len(other.rows) == 0 || other.bytes >= before.bytes {
		t.Errorf("for another size: %+v", other)
	}
}
