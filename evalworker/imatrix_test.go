package evalworker

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/llama/llamatest"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestImportedRun: a run that is given what another one measured finds the same front, without a
// pass of the text, and goes on without the file.
func TestImportedRun(t *testing.T) {
	tiny, file := modeltest.Folder(t), filepath.Join(t.TempDir(), "importance.dat")
	job := func(j *jobs.Run) {
		runtest.Deployable(j)
		j.QuantMethod, j.Target, j.Budget, j.CalibrationTokens = jobs.QuantImatrix, "size=32kB", 20*32, 256
	}
	calibrated := runtest.NewFolder(t, tiny, job)
	runtest.Run(t, calibrated, Options{})
	f, _ := importanceOf(t, Options{}, ImportanceInput{Folder: calibrated, Out: file + ".gguf"})
	runtest.WriteFile(t, file, f.GGUF())
	imported := runtest.NewFolder(t, tiny, func(j *jobs.Run) { job(j); j.Imatrix = file })
	w := NewWorkbench(Options{})
	_, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: imported}, runtest.Quiet)
	_ = w.Close()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	runtest.Run(t, imported, Options{})
	a, b := runtest.DecodeFront(t, calibrated), runtest.DecodeFront(t, imported)
	if len(a.Points) == 0 || !reflect.DeepEqual(a.Points, b.Points) {
		t.Errorf("calibrated %+v\nimported %+v", a.Points, b.Points)
	}
	ra, err := rundir.Open(calibrated)
	if err != nil {
		t.Fatal(err)
	}
	rb, err := rundir.Open(imported)
	if err != nil {
		t.Fatal(err)
	}
	if ra.Prepared.BankID() == rb.Prepared.BankID() {
		t.Error("the bank's identity does not cover the importance file")
	}
	runtest.WriteFile(t, file, f.Older())
	if _, changed, err := Renewed(imported, rb.Job); err != nil || !slices.Equal(changed, []string{file}) {
		t.Errorf("after another file: %v, %v", changed, err)
	}
}

// TestImportedMixture: llama.cpp scores a mixture of experts whose levels come from an importance
// file.
func TestImportedMixture(t *testing.T) {
	modeltest.Slow(t)
	o := Options{Threads: 1, Evaluators: map[string]evaluator.Loader{llama.Name: llama.Loader(llama.Options{Folder: llamatest.Libraries(t)})}}
	dir := t.TempDir()
	path, text, file := filepath.Join(dir, "m.gguf"), filepath.Join(dir, "text.txt"), filepath.Join(dir, "importance.gguf")
	runtest.WriteFile(t, path, modeltest.Mixture().Bytes())
	runtest.WriteFile(t, text, modeltest.Prose(500))
	importanceOf(t, o, ImportanceInput{Model: path, Text: text, SeqLen: 32, Out: file})
	folder := runtest.NewFolder(t, path, func(j *jobs.Run) {
		runtest.Deployable(j)
		j.QuantMethod, j.Imatrix, j.Target, j.Types, j.Budget = jobs.QuantImatrix, file, "size=600kB", []string{"q8_0", "q4_K", "iq3_xxs"}, 4*32
	})
	runtest.Run(t, folder, o)
	if best, err := runtest.DecodeFront(t, folder).Lookup("best"); err != nil || best.HeldOut == nil || !(best.HeldOut.KL.Value > 0) {
		t.Errorf("%+v, %v", best, err)
	}
}
