package evalworker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestInputsDeleted: a run that has begun needs its text and its questions no more, since its
// folder has their tokens and a copy.
func TestInputsDeleted(t *testing.T) {
	tiny, inputs := modeltest.Folder(t), t.TempDir()
	write := func() {
		for _, name := range []string{"a.txt", "b.txt"} {
			runtest.WriteFile(t, filepath.Join(inputs, name), modeltest.Prose(40*16))
		}
		runtest.WriteFile(t, filepath.Join(inputs, "task.jsonl"), questionLines(20))
	}
	write()
	folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) {
		j.Text = filepath.Join(inputs, "a.txt") + "," + filepath.Join(inputs, "b.txt")
		j.Task = filepath.Join(inputs, "task.jsonl")
	})
	prepare := func() error {
		w := NewWorkbench(Options{})
		defer func() { _ = w.Close() }()
		_, err := w.Prepare(context.Background(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
		return err
	}
	if err := os.RemoveAll(inputs); err != nil {
		t.Fatal(err)
	}
	if err := prepare(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a run without a text that has not begun: %v", err)
	}
	write()
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	want := derived(t, folder)
	if err := os.RemoveAll(inputs); err != nil {
		t.Fatal(err)
	}
	runtest.Run(t, folder, Options{})
	got := derived(t, folder)
	for name := range want {
		if got[name] != want[name] {
			t.Errorf("%s differs", name)
		}
	}
	if f := runtest.DecodeFront(t, folder); f.Dense == nil || len(f.Dense.Domains) != 2 || f.Dense.Task == nil {
		t.Errorf("measured without the inputs: %+v", f.Dense)
	}
}

// TestStoppedWhileMeasured: a run that the user stops while its answers are measured is finished,
// with the scores that are there.
func TestStoppedWhileMeasured(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	runtest.Run(t, folder, Options{})
	whole := runtest.DecodeFront(t, folder)
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	part, err := r.Windows(rundir.PartHeldOut)
	if err != nil {
		t.Fatal(err)
	}
	var ask results.Final
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Final), &ask); err != nil {
		t.Fatal(err)
	}
	for _, trial := range ask.Trials[1:] { // all but the dense model, as if they had not been measured
		if _, digest, err := r.Identify(trial, part); err != nil {
			t.Fatal(err)
		} else if err := os.Remove(filepath.Join(folder, jobdir.Scores, digest+".json")); err != nil {
			t.Fatal(err)
		}
	}
	in := payload.ReportInput{Folder: folder, Step: whole.Steps - 1}
	if _, err := w.Report(context.Background(), in, runtest.Quiet); err == nil {
		t.Error("reported as if all scores were there")
	}
	in.Stopped = true
	if _, err := w.Report(context.Background(), in, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	f := runtest.DecodeFront(t, folder)
	if f.Partial || len(f.Points) == 0 || f.Points[0].HeldOut != nil || f.Dense == nil {
		t.Errorf("stopped: %+v", f)
	}
	for _, point := range []string{"best", "size=1GB"} { // as the run's files are named
		if _, err := f.Find(point); err != nil {
			t.Error(err)
		}
	}
}
