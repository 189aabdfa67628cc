package evalworker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// prepare prepares a folder and writes its first ask, without building levels.
func prepare(t *testing.T, folder string) (*Workbench, payload.PrepareResult, payload.AdvanceResult) {
	t.Helper()
	w := NewWorkbench(Options{Threads: 1})
	t.Cleanup(func() { w.Close() })
	p, err := w.Prepare(context.Background(), payload.PrepareInput{Folder: folder}, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	adv, err := w.Advance(context.Background(), payload.AdvanceInput{Folder: folder, Step: -1, Budget: 1 << 40}, runtest.Quiet)
	if err != nil {
		t.Fatal(err)
	}
	return w, p, adv
}

// TestScores compares stored scores with those that the engine computes for the same windows and
// levels.
func TestScores(t *testing.T) {
	tiny := modeltest.Folder(t)
	folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) { j.QuantMethod = "gptq" })
	w, p, adv := prepare(t, folder)
	for _, r := range p.Ranges {
		res, err := w.BuildLevels(context.Background(), payload.BuildLevelsInput{Folder: folder, From: r[0], To: r[1]}, runtest.Quiet)
		if err != nil || res.Units != 14 || res.Levels != 14*5 {
			t.Fatalf("built %+v, %v", res, err)
		}
	}
	in := payload.EvaluateInput{Folder: folder, Ask: adv.Ask, From: 1, To: 3}
	if res, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil || res.Scored != 2 || res.Reused != 0 || res.Tokens == 0 {
		t.Fatalf("%+v, %v", res, err)
	}
	if res, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil || res.Scored != 0 || res.Reused != 2 || res.Tokens != 0 {
		t.Fatalf("again: %+v, %v", res, err)
	}
	r, err := rundir.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	a, err := r.ReadAsk(adv.Ask)
	if err != nil {
		t.Fatal(err)
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		t.Fatal(err)
	}
	_, digest, err := r.Identify(a.Trials[1], part)
	if err != nil {
		t.Fatal(err)
	}
	got, ok, err := r.ReadScore(digest)
	if err != nil || !ok {
		t.Fatalf("no score: %v", err)
	}
	text := runtest.ReadFile(t, filepath.Join(folder, "text.txt"))
	ck, err := model.Open(tiny)
	if err != nil {
		t.Fatal(err)
	}
	defer ck.Close()
	m, err := engine.Load(ck, engine.Options{Threads: 1, Numerics: evaluator.MustParseNumerics(r.Prepared.Numerics)})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	b, err := bank.Open(p.BankDir)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for i, number := range got.Windows {
		if number%4 != 2 {
			t.Errorf("window %d is not one of the search's", number)
		}
		var ids []int32
		for _, c := range text[16*number : 16*number+16] {
			ids = append(ids, int32(c))
		}
		teacher, err := m.Teach(context.Background(), [][]int32{ids}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		candidate := model.Variant{}
		for _, line := range r.Space.Config(a.Trials[1].Candidate) {
			if candidate[line[0]], err = bankLevel(b, line[0], line[1]); err != nil {
				t.Fatal(err)
			}
		}
		outcomes, err := m.Score(context.Background(), [][]int32{ids}, teacher, []model.Variant{candidate}, nil)
		if err != nil {
			t.Fatal(err)
		}
		want := outcomes[0].Windows
		if got.KL[i] != want[0].KL || got.NLL[i] != want[0].NLL || got.Tokens[i] != 15 || !(got.KL[i] > 0) {
			t.Errorf("window %d: KL %v NLL %v, want %+v, %v", number, got.KL[i], got.NLL[i], want, err)
		}
	}
}

func bankLevel(b *bank.Bank, unit, level string) (model.Replacement, error) {
	w, err := b.Weights(unit, level)
	return model.Replacement{Name: level, Weights: w}, err
}

// TestNotFinite checks that a level whose output overflows makes the candidates that have it fail,
// and ends the run only if there are no others.
func TestNotFinite(t *testing.T) {
	tiny := modeltest.Folder(t)
	for _, all := range []bool{false, true} {
		folder := runtest.NewFolder(t, tiny, func(j *jobs.Run) { j.QuantMethod, j.Budget = "gptq", 1100 })
		w, p, adv := prepare(t, folder)
		r, err := rundir.Open(folder)
		if err != nil {
			t.Fatal(err)
		}
		b, err := w.host.Bank(r)
		if err != nil {
			t.Fatal(err)
		}
		a, err := r.ReadAsk(adv.Ask)
		if err != nil {
			t.Fatal(err)
		}
		first, u := a.Trials[0].Candidate, 0
		for first[u] == a.Trials[1].Candidate[u] {
			u++
		}
		unit, m := r.Space.Units[u], tinyConfig(t, tiny).Modules()[u]
		n := m.Rows * m.Cols
		huge := bytes.Repeat([]byte{0x7f}, 2*n) // every weight is 3.4e38 in bfloat16, so that sums overflow
		bad, err := packed.NewBitmask(m.Rows, m.Cols, true, bytes.Repeat([]byte{0xff}, n/8), huge)
		if err != nil {
			t.Fatal(err)
		}
		failing := 0
		for _, trial := range a.Trials {
			if all || trial.Candidate[u] == first[u] {
				failing++
			}
		}
		for i, l := range unit.Levels {
			if all || i == first[u] {
				if err := b.Put(unit.Name, []bank.Entry{{Level: l.Name, Weights: bad}}); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, blocks := range p.Ranges {
			if _, err := w.BuildLevels(context.Background(), payload.BuildLevelsInput{Folder: folder, From: blocks[0], To: blocks[1]}, runtest.Quiet); err != nil {
				t.Fatal(err)
			}
		}
		res, err := w.Evaluate(context.Background(), payload.EvaluateInput{Folder: folder, Ask: adv.Ask, From: 0, To: adv.Candidates}, runtest.Quiet)
		if err != nil || res.Failed != failing || res.Scored != adv.Candidates-failing || !all && res.Scored == 0 {
			t.Fatalf("%+v, %v; want %d of %d failed", res, err, failing, adv.Candidates)
		}
		_, err = RunLocal(context.Background(), folder, 0, Options{}, nil)
		if all {
			if !errors.Is(err, fault.ErrCandidate) || !containsAll(err.Error(), fmt.Sprintf("none of the %d candidates of step 0", adv.Candidates), "not finite") {
				t.Errorf("a run in which all fail: %v", err)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if f := runtest.DecodeFront(t, folder); f.Failed < failing || len(f.Points) == 0 || f.Points[0].HeldOut == nil {
			t.Errorf("%d of %d candidates failed, points %+v", f.Failed, f.Candidates, f.Points)
		}
		if log := string(runtest.ReadFile(t, filepath.Join(folder, jobdir.Evaluations))); !containsAll(log, `"failed":"`, "not finite") {
			t.Error("the log does not say why")
		}
	}
}

func TestMarkFailed(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	w, _, adv := prepare(t, folder)
	in := payload.EvaluateInput{Folder: folder, Ask: adv.Ask, From: 2, To: 3}
	if _, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	in.From, in.To, in.MarkFailed = 2, 4, true
	if res, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil || res.Reused != 1 || res.Failed != 1 || res.Tokens != 0 {
		t.Errorf("%+v, %v", res, err)
	}
	in.MarkFailed = false
	if res, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil || res.Reused != 2 || res.Failed != 1 {
		t.Errorf("again: %+v, %v", res, err)
	}
}

// TestDamagedScore checks that a truncated score is computed again.
func TestDamagedScore(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	w, _, adv := prepare(t, folder)
	in := payload.EvaluateInput{Folder: folder, Ask: adv.Ask, From: 0, To: 1}
	if _, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(folder, jobdir.Scores, "*.json"))
	if err != nil || len(names) != 1 {
		t.Fatal(names, err)
	}
	if err := os.Truncate(names[0], 40); err != nil {
		t.Fatal(err)
	}
	if res, err := w.Evaluate(context.Background(), in, runtest.Quiet); err != nil || res.Scored != 1 {
		t.Errorf("%+v, %v", res, err)
	}
}

// TestPartial checks that windows whose scores were stored before an interruption are not scored
// again.
func TestPartial(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	w, _, _ := prepare(t, folder)
	r, err := rundir.Open(folder)
	if err != nil {
		t.Fatal(err)
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		t.Fatal(err)
	}
	windows := []int{2, 0, 1}
	a := rundir.Ask{Part: rundir.PartSearch, Trials: []search.Trial{{Candidate: make(search.Candidate, 14), Windows: windows}, {Candidate: make(search.Candidate, 14), Windows: windows}}}
	a.Trials[1].Candidate[5] = 2
	runtest.WriteFile(t, filepath.Join(folder, "ask.json"), durable.EncodeJSON(a))
	in := payload.EvaluateInput{Folder: folder, Ask: "ask.json", To: 2}
	evaluate := func() payload.EvaluateResult {
		t.Helper()
		res, err := w.Evaluate(context.Background(), in, runtest.Quiet)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	if res := evaluate(); res.Scored != 2 || res.Tokens != 2*3*16 {
		t.Fatalf("%+v", res)
	}
	_, digest, err := r.Identify(a.Trials[0], part)
	if err != nil {
		t.Fatal(err)
	}
	want, ok, err := r.ReadScore(digest)
	if err != nil || !ok {
		t.Fatal(err)
	}
	begun := want
	begun.Tokens, begun.KL, begun.NLL = want.Tokens[:2], want.KL[:2], want.NLL[:2]
	other := begun
	other.Windows = []int{0, 1, 2}
	short := begun
	short.KL = nil
	for name, c := range map[string]struct {
		partial []byte
		tokens  int64
	}{
		"two windows":   {durable.EncodeJSON(begun), 16},
		"none":          {nil, 3 * 16},
		"cut short":     {durable.EncodeJSON(begun)[:50], 3 * 16},
		"other windows": {durable.EncodeJSON(other), 3 * 16},
		"no numbers":    {durable.EncodeJSON(short), 3 * 16},
	} {
		if err := os.Remove(filepath.Join(folder, jobdir.Scores, digest+".json")); err != nil {
			t.Fatal(err)
		}
		if c.partial != nil {
			runtest.WriteFile(t, filepath.Join(r.Folder, jobdir.Scores, digest+".part"), c.partial)
		}
		if res := evaluate(); res.Scored != 1 || res.Reused != 1 || res.Tokens != c.tokens {
			t.Errorf("%s: %+v, want %d tokens", name, res, c.tokens)
		}
		got, ok, err := r.ReadScore(digest)
		if err != nil || !ok || !slices.Equal(got.KL, want.KL) || !slices.Equal(got.NLL, want.NLL) || !slices.Equal(got.Windows, want.Windows) {
			t.Errorf("%s: %+v, %v; want %+v", name, got, err, want)
		}
		if _, err := os.Stat(filepath.Join(r.Folder, jobdir.Scores, digest+".part")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: the partial score is still there: %v", name, err)
		}
	}
	if err := writePartial(r, begun); err != nil {
		t.Fatal(err)
	}
	if got := readPartial(r, digest, want.Windows); !slices.Equal(got.KL, want.KL[:2]) {
		t.Errorf("a partial score was read as %+v", got)
	}
}

func TestBadAsk(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), nil)
	w, _, adv := prepare(t, folder)
	for name, a := range map[string]rundir.Ask{
		"level":   {Part: rundir.PartSearch, Trials: []search.Trial{{Candidate: make(search.Candidate, 14), Windows: []int{0}}}},
		"units":   {Part: rundir.PartSearch, Trials: []search.Trial{{Candidate: make(search.Candidate, 3), Windows: []int{0}}}},
		"windows": {Part: rundir.PartSearch, Trials: []search.Trial{{Candidate: make(search.Candidate, 14), Windows: []int{99}}}},
		"none":    {Part: rundir.PartSearch, Trials: []search.Trial{{Candidate: make(search.Candidate, 14)}}},
	} {
		if name == "level" {
			a.Trials[0].Candidate[5] = 60
		}
		runtest.WriteFile(t, filepath.Join(folder, "ask.json"), durable.EncodeJSON(a))
		if _, err := w.Evaluate(context.Background(), payload.EvaluateInput{Folder: folder, Ask: "ask.json", To: 1}, runtest.Quiet); !errors.Is(err, fault.ErrCandidate) {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, in := range []payload.EvaluateInput{{Ask: adv.Ask, From: 0, To: 99}, {Ask: adv.Ask, From: 2, To: 1}, {Ask: "../job.yaml"}} {
		in.Folder = folder
		if _, err := w.Evaluate(context.Background(), in, runtest.Quiet); !errors.Is(err, fault.ErrCandidate) {
			t.Errorf("%+v: %v", in, err)
		}
	}
}

// TestSlot checks that a slot scores configurations, together and one by one, like a new slot.
func TestSlot(t *testing.T) {
	key := evaluator.Key{Ref: modeltest.Folder(t)}
	window := [][]int32{{104, 101, 108, 108, 111, 32, 119, 111, 114, 108, 100}}
	score := func(s *evaluator.Slot, configs ...level.Assignment) (nll []float64) {
		t.Helper()
		candidates, err := s.Variants(configs, nil)
		if err != nil {
			t.Fatal(err)
		}
		outcomes, err := s.Score(context.Background(), window, nil, candidates, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range outcomes {
			nll = append(nll, o.Windows[0].NLL)
		}
		return nll
	}
	get := func(w *Workbench) *evaluator.Slot {
		t.Helper()
		s, err := w.host.Pool.Acquire(context.Background(), key)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	var configs []level.Assignment
	for _, names := range []map[string]string{
		{},
		{"model.layers.0.self_attn": "drop"},
		{"model.layers.0.self_attn": "drop", "model.layers.0.self_attn.q_proj": "rtn-2b-g16"},
		{"model.layers.0.self_attn.q_proj": "rtn-2b-g16", "model.layers.1.mlp.up_proj": "magnitude-0.50"},
		{"model.layers.0.self_attn.q_proj": "rtn-3b-g16", "model.layers.1.mlp": "drop"},
		{"model.layers.1.mlp.down_proj": "drop", "model.layers.0.mlp.gate_proj": "dense"},
		{"model.layers.1.mlp": "drop"},
	} {
		configs = append(configs, leveled(t, names))
	}
	var want []float64
	for _, c := range configs {
		fresh := NewWorkbench(Options{Threads: 1, Cache: -1})
		s := get(fresh)
		want = append(want, score(s, c)...)
		fresh.host.Pool.Release(s)
		fresh.Close()
	}
	if want[1] != want[2] || want[0] == want[1] || want[5] != want[6] {
		t.Errorf("scores %v: a dropped sub-block hides its modules, and a dropped last module is a dropped sub-block", want)
	}
	w := NewWorkbench(Options{Threads: 1})
	defer w.Close()
	s := get(w)
	defer w.host.Pool.Release(s)
	for range 2 {
		if got := score(s, configs...); !slices.Equal(got, want) {
			t.Errorf("all at once: %v, want %v", got, want)
		}
		for i, c := range configs {
			if got := score(s, c); got[0] != want[i] {
				t.Errorf("%v scores %v, want %v", c, got[0], want[i])
			}
		}
	}
	if _, err := s.Variants([]level.Assignment{leveled(t, map[string]string{"model.layers.0.mlp.up_proj": "gptq-3b-g16"})}, nil); err == nil || !errors.Is(err, fault.ErrJob) {
		t.Errorf("a level from a bank, without a bank: %v", err)
	}
}

func TestMean(t *testing.T) {
	m := objective.MeanOf([]float64{10, 14, 12}, []int{10, 10, 10})
	if want := 0.2 / math.Sqrt(3); math.Abs(m.Value-1.2) > 1e-15 || math.Abs(m.Error-want) > 1e-15 {
		t.Errorf("%+v, want 1.2 ± %v: the windows' standard deviation over √3", m, want)
	}
	if m := objective.MeanOf([]float64{10}, []int{5}); m != (objective.Mean{Value: 2}) {
		t.Errorf("one window: %+v", m)
	}
	score := func(sums ...float64) Score {
		return Score{Tokens: []int{2, 2, 2}, Sums: objective.Sums{KL: sums, NLL: sums}}
	}
	if d := score(5, 7, 9).Minus(score(4, 6, 8)).NLL; math.Abs(d.Value-0.5) > 1e-15 || d.Error > 1e-15 {
		t.Errorf("a constant difference: %+v", d)
	}
	st := rundir.ScoredStep{}
	for _, s := range []Score{{Seconds: 2, Tokens: []int{1}}, {Failed: "x"}, {Seconds: 1, Tokens: []int{1}}, {Seconds: 90, Tokens: []int{1}}} {
		st.Scored = append(st.Scored, rundir.ScoredTrial{Score: s})
	}
	if got := medianTokenSeconds(st); got != 2 {
		t.Errorf("median speed %v", got)
	}
}

func TestBatches(t *testing.T) {
	r := &rundir.Run{Prepared: rundir.Prepared{SeqLen: 100}}
	trials := make([]search.Trial, 20)
	for i := range trials {
		trials[i].Windows = []int{0, 1}
	}
	for _, c := range []struct {
		workers int
		seconds float64
		want    int // size of the first batch
	}{{1, 0, 20}, {1, 0.06, 5}, {1, 1, 1}, {2, 0, 5}, {4, 0.001, 3}, {4, 0.15, 2}} {
		got := batches(r, trials, c.seconds, c.workers)
		at := 0
		for _, b := range got {
			if b[0] != at || b[1] <= b[0] {
				t.Fatalf("batches %v", got)
			}
			at = b[1]
		}
		if at != 20 || got[0][1] != c.want {
			t.Errorf("%d workers, %v s a token: %v, want batches of %d", c.workers, c.seconds, got, c.want)
		}
	}
	trials = slices.Repeat(trials, 1000)
	if got := batches(r, trials, 1, 5000); len(got) > maxBatches {
		t.Errorf("%d batches, more than a workflow can wait for", len(got))
	}
}

func TestParallel(t *testing.T) {
	var seen [50]bool
	if err := evaluator.Parallel(context.Background(), 4, 50, func(i int) error { seen[i] = true; return nil }); err != nil || slices.Contains(seen[:], false) {
		t.Errorf("%v, %v", seen, err)
	}
	bad := errors.New("bad")
	if err := evaluator.Parallel(context.Background(), 1, 50, func(i int) error {
		if i > 10 {
			t.Errorf("%d was begun after the error", i)
		}
		if i == 10 {
			return bad
		}
		return nil
	}); err != bad {
		t.Error(err)
	}
}
