package evalworker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestWriteFiles writes the file of a run, which stays until the run has a better answer, and
// repeats the run's measurement of it.
func TestWriteFiles(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) {
		j.Deployable, j.Target, j.Types = jobs.DeployableGGUF, "bpw=6", []string{"q8_0", "q4_0"}
		j.Group, j.Bits, j.Method, j.QuantMethod = 0, nil, jobs.MethodGuided, jobs.QuantRTN
	})
	runtest.Run(t, folder, Options{Threads: 1})
	w := NewWorkbench(Options{Threads: 1})
	defer func() { _ = w.Close() }()
	write := func() payload.File {
		t.Helper()
		res, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet)
		if err != nil || len(res.Files) != 1 {
			t.Fatalf("%+v, %v", res, err)
		}
		return res.Files[0]
	}
	first := write()
	front := runtest.DecodeFront(t, folder)
	best, _ := front.Best()
	if !first.New || first.ID != best.ID || filepath.Dir(first.Path) != folder {
		t.Errorf("%+v, the best is %s", first, best.ID)
	}
	info, err := os.Stat(first.Path)
	if err != nil || info.Size() < first.Bytes || info.Size() > first.Bytes+128 { // for its name
		t.Errorf("the file has %v, not the %d bytes of the front: %v", info, first.Bytes, err)
	}
	ck, err := model.Open(first.Path)
	if err != nil {
		t.Fatal(err)
	}
	_ = ck.Close()
	if write().New {
		t.Error("the same answer was written again")
	}

	// A better one takes the place of the file.
	old := time.Unix(1e9, 0)
	if err := os.Chtimes(first.Path, old, old); err != nil {
		t.Fatal(err)
	}
	runtest.WriteFile(t, filepath.Join(folder, jobdir.Files), []byte(`{"`+filepath.Base(first.Path)+`":{"levels":"of another mix"}}`))
	if info, err := os.Stat(first.Path); !write().New || err != nil {
		t.Error("a new answer was not written")
	} else if now, err := os.Stat(first.Path); err != nil || !now.ModTime().After(info.ModTime()) {
		t.Errorf("the file is the old one: %v", err)
	}

	// What an earlier version wrote is the run's own; a file of the user's is not.
	if err := os.Remove(filepath.Join(folder, jobdir.Files)); err != nil {
		t.Fatal(err)
	}
	if !write().New {
		t.Error("the file of an earlier version stays")
	}
	for _, name := range []string{filepath.Join(folder, jobdir.Files), first.Path + ".md"} {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := w.WriteFiles(t.Context(), payload.WriteFilesInput{Folder: folder}, runtest.Quiet); err == nil {
		t.Error("a file that the run did not write was replaced")
	}

	in, err := OfRun(folder, "best", ScoreModelInput{})
	if err != nil {
		t.Fatal(err)
	}
	again, err := w.ScoreModel(t.Context(), in, runtest.Quiet)
	if err != nil || again.NLL != best.HeldOut.NLL || *again.KL != best.HeldOut.KL || again.Bytes != best.Bytes {
		t.Errorf("%+v, %v, the run has %+v", again, err, best.HeldOut)
	}
}

// TestFrontSoFar reads the front of a run that has not been reported.
func TestFrontSoFar(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	if _, err := ReadFrontSoFar(folder); err == nil {
		t.Error("a run that has not begun has a front")
	}
	runtest.Run(t, folder, Options{Threads: 1})
	whole := runtest.DecodeFront(t, folder)
	for _, name := range []string{jobdir.Front, jobdir.Final} {
		if err := os.Remove(filepath.Join(folder, name)); err != nil {
			t.Fatal(err)
		}
	}
	sofar, err := ReadFrontSoFar(folder)
	if err != nil || !sofar.Partial || sofar.Candidates != whole.Candidates || len(sofar.Points) == 0 || sofar.Dense != nil {
		t.Errorf("%+v, %v", sofar, err)
	}
}

func TestSplitSourceGivesOneFile(t *testing.T) {
	prefix := filepath.Join(t.TempDir(), "moe")
	for i, part := range modeltest.KnownMixture().Parts(2) {
		runtest.WriteFile(t, gguf.PartName(prefix, i, 2), part.Bytes())
	}
	folder := runtest.NewFolder(t, gguf.PartName(prefix, 0, 2), func(j *jobs.Run) {
		refined(j)
		j.QuantMethod, j.Refine = jobs.QuantRTN, jobs.RefineNone
	})
	runtest.Run(t, folder, Options{Threads: 1})
	g, err := gguf.Parse(fileOf(t, folder))
	require.NoError(t, err)
	require.False(t, g.Has(gguf.KeySplitCount))
}
