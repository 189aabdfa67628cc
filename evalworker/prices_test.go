package evalworker

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestLevelsOnDemand checks that a search by gradients builds few levels of its space before its
// first answer, and that the next size prices nothing again.
func TestLevelsOnDemand(t *testing.T) {
	ref, banks := modeltest.Folder(t), t.TempDir()
	job := func(target string) func(*jobs.Run) {
		return func(j *jobs.Run) {
			j.Method, j.QuantMethod, j.Target, j.Bank = jobs.MethodGuided, "cd", target, banks
		}
	}
	l := &local{bench: NewWorkbench(Options{}), folder: runtest.NewFolder(t, ref, job("bpw=4"))}
	defer func() { _ = l.bench.Close() }()
	if err := l.prepare(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, err := rundir.OpenSearch(l.folder)
	if err != nil {
		t.Fatal(err)
	}
	first, err := firstAnswers(r)
	if err != nil {
		t.Fatal(err)
	}
	b, err := l.bench.host.Bank(r)
	if err != nil {
		t.Fatal(err)
	}
	for u, unit := range r.Space.Units {
		for i, choice := range unit.Levels {
			if has := b.Has(unit.Name, choice.Name); has != (i == first[0][u]) {
				t.Errorf("the bank has %s of %s: %v; the first answer %s", choice.Name, unit.Name, has, unit.Levels[first[0][u]].Name)
			}
		}
	}
	next := runtest.NewFolder(t, ref, job("bpw=5"))
	p, err := l.bench.Prepare(t.Context(), payload.PrepareInput{Folder: next}, runtest.Quiet)
	if err != nil || len(p.Ranges)+len(p.Samples)+len(p.Costs) > 0 || !p.Picks {
		t.Errorf("the next size needs %+v, %v", p, err)
	}
}

// whole prepares a folder as a run that begins with all levels of its space, as all runs once did.
func whole(t *testing.T, folder string) string {
	t.Helper()
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	if _, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder, Whole: true}, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	return folder
}

// TestOldFolder checks that a run that began with all levels of its space ends with them.
func TestOldFolder(t *testing.T) {
	folder := whole(t, runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) { j.Method = jobs.MethodGuided }))
	if text := string(runtest.ReadFile(t, filepath.Join(folder, jobdir.Prepared))); strings.Contains(text, "prices") {
		t.Fatalf("earlier versions would not write %s", text)
	}
	w := NewWorkbench(Options{})
	defer func() { _ = w.Close() }()
	p, err := w.Prepare(t.Context(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
	if err != nil || len(p.Ranges) == 0 || len(p.Samples) > 0 {
		t.Fatalf("%+v, %v", p, err)
	}
	runtest.Run(t, folder, Options{})
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	if r.Costs.Sampled || len(runtest.DecodeFront(t, folder).Points) == 0 {
		t.Error("the run went on in another way")
	}
}

// TestLookedUpEmbeddings checks that embeddings that nothing is multiplied by, and so have no
// inputs to calibrate with, are priced, built and scored with the other matrices, in both ways.
func TestLookedUpEmbeddings(t *testing.T) {
	m := *modeltest.Families()["llama"]
	m.Hidden, m.Heads, m.HeadDim, m.FFN, m.Vocab = 64, 4, 16, 96, 300
	m.Fill()
	ref := modeltest.FolderOf(t, m)
	for _, all := range []bool{false, true} {
		folder := runtest.NewFolder(t, ref, func(j *jobs.Run) {
			j.Method, j.Deployable, j.QuantMethod, j.Group, j.Bits, j.Types, j.Target = jobs.MethodGuided, jobs.DeployableGGUF, "cd", 0, nil, []string{"q8_0", "q5_0", "iq4_nl"}, "bpw=6"
		})
		if all {
			whole(t, folder)
		}
		runtest.Run(t, folder, Options{})
		if len(runtest.DecodeFront(t, folder).Points) == 0 {
			t.Error("no answer")
		}
	}
}
