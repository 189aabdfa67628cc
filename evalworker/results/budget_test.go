package results

import (
	"slices"
	"testing"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/search"
)

// TestHeldOutShare checks that a run with little text measures all candidates on all of it, and one
// with much text fewer on a part, the dense model and the answer first.
func TestHeldOutShare(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) { j.Method, j.Target = jobs.MethodGuided, "bpw=4" })
	runtest.Run(t, folder, evaluator.Options{Threads: 1})
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	a, err := r.ReadAsk(jobdir.Final)
	if err != nil || len(a.Trials) < 8 || len(a.Trials[0].Windows) != len(r.Prepared.HeldOut) {
		t.Fatalf("%d candidates, %v", len(a.Trials), err)
	}

	optimizer, _, err := r.OptimizerAfter(-1, corpus.Windows{})
	if err != nil {
		t.Fatal(err)
	}
	answers := answersOf(r, optimizer.Progress().Incumbents)
	f := &finalBuilder{run: r, known: map[string]int{}, answers: answers}
	for i := range 100 {
		f.windows = append(f.windows, i)
	}
	for _, c := range slices.Backward(a.Trials[1:]) { // the answer is not the first
		f.add(c.Candidate, RoleRandom, "")
	}
	f.add(optimizer.Progress().Incumbents[0], RolePoint, "")
	f.add(nil, RoleDense, "")
	n := len(f.final.Trials)
	f.limit(int64(r.Prepared.SeqLen) * 40)
	if len(f.final.Trials) != 2 || len(f.final.Trials[0].Windows) != 16 {
		t.Errorf("%d of %d candidates on %d windows, want 2 on 16", len(f.final.Trials), n, len(f.final.Trials[0].Windows))
	}
	for _, role := range f.final.Roles {
		c := f.final.Trials[role.Trial].Candidate
		if dense := len(c) == 0; dense != (role.Role == RoleDense) {
			t.Errorf("candidate %v has role %s", c, role.Role)
		}
	}
	f.limit(1)
	if len(f.final.Trials) != 2 || len(f.final.Trials[0].Windows) != jobs.MinWindows {
		t.Errorf("%d candidates on %d windows remain of a share of nothing", len(f.final.Trials), len(f.final.Trials[0].Windows))
	}
}

// The first run's time is bounded by its tokens, which unlike seconds are the same on every machine.
func TestDemoMeasuresItsFrontOnFewTokens(t *testing.T) {
	var job jobs.Run
	job.SetFiles(nil)
	job.SetNew(false)
	const builtinParameters, most = 3_600_000, 32_000
	space := &search.Space{Units: []search.Unit{{Params: builtinParameters}}}
	least := int64(2 * FrontFinalists * jobs.MinWindows * job.SeqLen) // with as many baselines as points
	if got := TokenBudget(job, space, job.MaxWindows/2, 0); got < least || got > most {
		t.Errorf("got a budget of %d tokens, want %d to %d", got, least, most)
	}
}
