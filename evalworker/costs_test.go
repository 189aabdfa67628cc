package evalworker

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// reopened is a run that has ended, with its model and the text that it calibrated on.
type reopened struct {
	*rundir.Run
	bench   *Workbench
	bank    *bank.Bank
	slot    *evaluator.Slot // to be released
	windows corpus.Windows
	teacher evaluator.Teacher
}

func reopen(t *testing.T, folder string) reopened {
	t.Helper()
	x := reopened{bench: NewWorkbench(Options{})}
	t.Cleanup(func() { x.bench.Close() })
	var err error
	if x.Run, err = rundir.OpenSearch(folder); err != nil {
		t.Fatal(err)
	}
	if x.bank, err = x.bench.host.Bank(x.Run); err != nil {
		t.Fatal(err)
	}
	if x.slot, err = x.bench.host.Pool.Acquire(t.Context(), host.ModelKey(x.Run)); err != nil {
		t.Fatal(err)
	}
	if x.windows, err = x.Windows(rundir.PartCalibration); err != nil {
		t.Fatal(err)
	}
	if x.teacher, err = x.slot.Teach(t.Context(), x.windows.Tokens, nil, nil); err != nil {
		t.Fatal(err)
	}
	return x
}

// divergences returns the KL divergence of each variant on the text.
func (x reopened) divergences(t *testing.T, variants ...model.Variant) (out []float64) {
	t.Helper()
	outcomes, err := x.slot.Score(t.Context(), x.windows.Tokens, x.teacher, variants, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range outcomes {
		var kl Score
		score.AddWindows(&kl, o.Windows)
		out = append(out, kl.Means().KL.Value)
	}
	return out
}

// TestCosts measures the costs of levels, compares them with the divergences that single levels
// cause, and checks that a second run finds them in the bank, at another size too.
func TestCosts(t *testing.T) {
	defer func(n int) { price.SampleRows = n }(price.SampleRows)
	price.SampleRows = 12 // of 16 to 64
	ref, banks := modeltest.Folder(t), t.TempDir()
	guided := func(target string) func(*jobs.Run) {
		return func(j *jobs.Run) {
			j.Method, j.QuantMethod, j.Target, j.Bank, j.CalibrationTokens = jobs.MethodGuided, "gptq", target, banks, 320
		}
	}
	folder := runtest.NewFolder(t, ref, guided("bpw=5"))
	runtest.Run(t, folder, Options{})
	x := reopen(t, folder)
	w, r, b := x.bench, x.Run, x.bank
	var predicted, measured float64
	for u, unit := range r.Space.Units {
		last := 2
		levels, err := price.LevelWeights(x.slot, b, unit.Name, r.Levels[u][last:last+1])
		if err != nil {
			t.Fatal(err)
		}
		measured += x.divergences(t, model.Variant{unit.Name: {Name: "x", Weights: levels[0]}})[0]
		predicted += r.Costs.Costs()[u][last]
	}
	w.host.Pool.Release(x.slot)
	if ratio := predicted / measured; ratio < 0.5 || ratio > 2 {
		t.Errorf("costs add up to %g, the divergences of single levels to %g", predicted, measured)
	}

	again := runtest.NewFolder(t, ref, guided("bpw=4"))
	p, err := w.Prepare(context.Background(), payload.PrepareInput{Folder: again}, runtest.Quiet)
	if err != nil || len(p.Ranges) > 0 || len(p.Costs) > 0 {
		t.Errorf("the next size needs levels %v and costs %v, %v", p.Ranges, p.Costs, err)
	}
	_, texts, err := price.Texts(w.host, r)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(b.Dir(), "costs", texts[1].Digest, r.Space.Units[2].Name+".json")); err != nil {
		t.Fatal(err)
	}
	if p, err = w.Prepare(context.Background(), payload.PrepareInput{Folder: again}, runtest.Quiet); err != nil || !slices.Equal(p.Costs, [][2]int{{1, 2}}) {
		t.Errorf("a file of the second batch is missing: %v, %v", p.Costs, err)
	}
	got, err := w.MeasureCosts(context.Background(), payload.MeasureCostsInput{Folder: again, From: 1, To: 2}, runtest.Quiet)
	if err != nil || got.Levels != len(r.Space.Units[2].Levels) {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestBaselineWins checks that an answer that is worse than a baseline of its size gives way to it.
func TestBaselineWins(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) { j.Method, j.Budget = jobs.MethodGuided, 1 }) // too little for a comparison
	runtest.Run(t, folder, Options{})
	front := runtest.DecodeFront(t, folder)
	var answer Point
	for _, p := range front.Points {
		if p.Answer {
			answer = p
		}
	}
	if answer.HeldOut == nil {
		t.Fatalf("no answer among %+v", front.Points)
	}
	for _, b := range front.Baselines {
		if b.Bytes <= answer.Bytes && !slices.Equal(b.Kinds, []string{results.RoleRandom}) && !slices.Equal(b.Kinds, []string{results.RoleLevel}) && b.HeldOut.KL.Value < answer.HeldOut.KL.Value {
			t.Errorf("the answer has a divergence of %v, baseline %v %v", answer.HeldOut.KL.Value, b.Kinds, b.HeldOut.KL.Value)
		}
	}
}

// TestOWLBaseline checks that a run reports the baseline for its points.
func TestOWLBaseline(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), sampleJobs["sparsegpt"])
	runtest.Run(t, folder, Options{})
	if f := runtest.DecodeFront(t, folder); !slices.ContainsFunc(f.Baselines, func(b Baseline) bool { return slices.Contains(b.Kinds, results.RoleOWL) && b.HeldOut != nil }) {
		t.Errorf("none among %+v", f.Baselines)
	}
}
