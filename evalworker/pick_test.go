package evalworker

import (
	"context"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestPick checks which candidates are the first answers, and that they are the ones that the
// search begins with.
func TestPick(t *testing.T) {
	model := modeltest.Folder(t)
	for name, c := range map[string]struct {
		change  func(j *jobs.Run)
		answers int
	}{
		"target": {func(j *jobs.Run) { j.Target = "bpw=4" }, 1},
		"front":  {func(j *jobs.Run) { j.Target = "" }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			folder := runtest.NewFolder(t, model, func(j *jobs.Run) { j.Method = jobs.MethodGuided; c.change(j) })
			l := &local{bench: NewWorkbench(Options{}), folder: folder}
			defer func() { _ = l.bench.Close() }()
			if err := l.prepare(t.Context()); err != nil {
				t.Fatal(err)
			}
			first, err := l.bench.Pick(context.Background(), payload.PickInput{Folder: folder}, runtest.Quiet)
			if err != nil || len(first.Answers) != c.answers {
				t.Fatalf("%+v, %v", first, err)
			}
			r, err := rundir.OpenSearch(folder)
			if err != nil {
				t.Fatal(err)
			}
			o, _, err := r.OptimizerAfter(-1, corpus.Windows{})
			if err != nil {
				t.Fatal(err)
			}
			found := false
			for _, c := range o.Progress().Incumbents {
				found = found || front.PointID(r.Space.Phenotype(c)) == first.Answers[0].ID
			}
			if a := first.Answers[0]; !found || a.Bytes == 0 || a.KL <= 0 {
				t.Errorf("the search does not begin with %+v", a)
			}
		})
	}
}
