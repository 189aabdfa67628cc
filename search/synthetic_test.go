package search

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/objective"
)

var rewrite = flag.Bool("rewrite", false, "write the expected output of transcripts instead of checking it")

// golden compares text with a file in testdata, or writes the file.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o666); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s differs; see what changed with -rewrite and git diff. Got:\n%s", path, got)
	}
}

// synthetic is a model with a known KL divergence: the sum of one term per unit, with different
// weights on each window. It uses only correctly rounded operations, so that transcripts are the
// same on every machine.
type synthetic struct {
	space  *Space
	weight []float64
	seed   uint64
	spread float64 // half of how much a unit's weight may change from window to window, relative
}

// newSynthetic returns a model with blocks like those of a small transformer. Quant levels have 6
// to 2 bits, sparsity levels remove 4/16 to 12/16 of the weights, and drop units are sub-blocks.
func newSynthetic(kind string, blocks int, seed uint64, spread float64) *synthetic {
	rng := rand.New(rand.NewPCG(seed, 0))
	m := &synthetic{space: &Space{Kind: kind, FixedBytes: 1000}, seed: seed, spread: spread}
	add := func(u Unit) {
		m.space.Units = append(m.space.Units, u)
		x := 0.5 + float64(2*rng.Float64())
		m.weight = append(m.weight, float64(math.Sqrt(float64(u.Params))*float64(x*x*x))) // a few weigh much more than most
	}
	for b := range blocks {
		if kind == Drop || kind == Width {
			for _, role := range []string{"self_attn", "mlp"} {
				u := Unit{Name: fmt.Sprintf("model.layers.%d.%s", b, role), Group: role, Params: 64, Levels: []Choice{{Name: LevelDense, Bytes: 128}, {Name: LevelDrop, Cost: 1}}}
				if kind == Width {
					u.Levels[1].Cost = 0
					if role == "mlp" {
						u.Levels = slices.Insert(u.Levels, 1, Choice{Name: "width-12", Bytes: 96}, Choice{Name: "width-8", Bytes: 64}, Choice{Name: "width-4", Bytes: 32})
					}
				}
				add(u)
			}
			continue
		}
		for _, role := range []struct {
			name string
			size int64
		}{{"self_attn.q_proj", 2}, {"self_attn.k_proj", 1}, {"self_attn.v_proj", 1}, {"self_attn.o_proj", 2}, {"mlp.gate_proj", 4}, {"mlp.down_proj", 4}} {
			u := Unit{Name: fmt.Sprintf("model.layers.%d.%s", b, role.name), Group: fmt.Sprint(role.size), Params: 64 * role.size}
			for l := range int64(5) {
				if kind == Quant {
					u.Levels = append(u.Levels, Choice{Name: fmt.Sprintf("rtn-%db-g64", 6-l), Bytes: (8*(6-l) + 2) * role.size})
				} else {
					removed := u.Params / 8 * (2 + l)
					u.Levels = append(u.Levels, Choice{Name: fmt.Sprintf("magnitude-%.3f", float64(2+l)/8), Bytes: u.Params/8 + 2*(u.Params-removed), Cost: removed})
				}
			}
			add(u)
		}
	}
	return m
}

// blockFormats gives the units of a quantization space the sizes of ggml's block formats: blocks of
// 256 weights if they fit a module, otherwise blocks of 32. The sizes are not multiples of a common
// one.
func (m *synthetic) blockFormats() *synthetic {
	m.space.Loose = true
	for i := range m.space.Units {
		u := &m.space.Units[i]
		bytes := [...]int64{272, 192, 176, 144, 136}
		if u.Group == "4" {
			bytes = [...]int64{210, 176, 144, 110, 84}
		}
		for l := range u.Levels {
			u.Levels[l].Bytes = bytes[l] * u.Params / 64
		}
	}
	return m
}

// embedded adds embeddings before the units of a space of block formats: they have a quarter as
// many weights as all other units, no K-quants, and errors that matter little.
func (m *synthetic) embedded() *synthetic {
	params := m.space.Params() / 4 / 64 * 64
	u := Unit{Name: "model.embed_tokens", Group: "embeddings", Params: params}
	for l, bytes := range [...]int64{272, 192, 176, 144, 136} {
		u.Levels = append(u.Levels, Choice{Name: fmt.Sprintf("rtn-%db-g64", 6-l), Bytes: bytes * params / 64})
	}
	m.space.Units = append([]Unit{u}, m.space.Units...)
	m.weight = append([]float64{8 * slices.Max(m.weight)}, m.weight...)
	return m
}

// joint adds a sub-block around the units of each, which can be dropped at the cost of 10 bytes.
func (m *synthetic) joint() *synthetic {
	rng := rand.New(rand.NewPCG(m.seed, 1<<41))
	out := &synthetic{space: &Space{Kind: Joint, FixedBytes: m.space.FixedBytes}, seed: m.seed, spread: m.spread}
	within := 0
	for i, u := range m.space.Units {
		name := u.Name[:strings.LastIndex(u.Name, ".")]
		if within++; i == 0 || !strings.HasPrefix(m.space.Units[i-1].Name, name+".") {
			within = 1
			out.space.Units = append(out.space.Units, Unit{Name: name, Group: "sub-blocks", Levels: []Choice{{Name: LevelDense}, {Name: LevelDrop, Bytes: 10}}})
			out.weight = append(out.weight, float64(40*rng.Float64()))
		}
		u.Within = within
		out.space.Units, out.weight = append(out.space.Units, u), append(out.weight, m.weight[i])
	}
	return out
}

// part returns the KL divergence that unit u adds at level l.
func (m *synthetic) part(u, l int) float64 {
	if m.space.SubBlocks() || m.space.encloses(u) {
		share := float64(l) / float64(len(m.space.Units[u].Levels)-1)
		return float64(m.weight[u] * float64(share*share))
	}
	return float64(m.weight[u] * [...]float64{1. / 81, 1. / 27, 1. / 9, 1. / 3, 1}[l])
}

// kl returns the true KL divergence of a candidate.
func (m *synthetic) kl(c Candidate) float64 {
	var sum float64
	for u, l := range c {
		if m.space.Active(c, u) {
			sum += m.part(u, l)
		}
	}
	return sum
}

// table returns a table of costs whose estimates are off by up to the given factor. The changes of
// a unit's levels have the same direction.
func (m *synthetic) table(off float64) *Table {
	t := &Table{}
	rng := rand.New(rand.NewPCG(m.seed, 1<<40))
	for u := range m.space.Units {
		var costs []float64
		for l := range m.space.Units[u].Levels {
			costs = append(costs, float64(m.part(u, l)*(1+float64((off-1)*rng.Float64()))))
		}
		t.AddMeasured(costs)
		if m.space.encloses(u) {
			continue
		}
		t.Squares[u], t.Errors[u] = slices.Clone(costs), slices.Clone(costs)
		for i, x := range costs {
			for j, y := range costs {
				t.Products[u][i*len(costs)+j] = 2 * math.Sqrt(float64(x*y))
			}
		}
	}
	return t
}

// slope returns the slope at a candidate: the changes of the divergence when single units go to
// other levels.
func (m *synthetic) slope(c Candidate) [][]float32 {
	out := make([][]float32, len(c))
	for u, now := range c {
		for l := range m.space.Units[u].Levels {
			slope := float32(0)
			if m.space.differentiable(c, u) {
				slope = float32(m.part(u, l) - m.part(u, now))
			}
			out[u] = append(out[u], slope)
		}
	}
	return out
}

// score returns the score of a candidate on some windows, as an evaluator would.
func (m *synthetic) score(t Trial) Result {
	var sum float64
	for _, w := range t.Windows {
		rng := rand.New(rand.NewPCG(m.seed, uint64(w)+1))
		for u, l := range t.Candidate {
			if noise := float64(m.spread * (float64(4*rng.Float64()) - 2)); m.space.Active(t.Candidate, u) {
				sum += float64(m.part(u, l) * (1 + noise))
			}
		}
	}
	kl := sum / float64(len(t.Windows))
	r := Result{ID: t.ID, Scores: objective.Scores[float64]{KL: kl, NLL: 2 + kl}}
	if t.Slope {
		r.Slope = m.slope(t.Candidate)
	}
	return r
}

func (m *synthetic) scores(trials []Trial) []Result {
	out := make([]Result, len(trials))
	for i, t := range trials {
		out[i] = m.score(t)
	}
	return out
}

// optimum returns the exact solution of the multiple-choice knapsack problem, with a limit on the
// conserved measure of all units. It uses dynamic programming over the measure above that of the
// smallest candidate.
func (m *synthetic) optimum(limit int64) float64 {
	s := m.space
	size := s.conserved()
	smallest := int64(0)
	for u := range s.Units {
		levels := s.Units[u].Levels
		smallest += size.of(levels[len(levels)-1])
	}
	room := int(limit - smallest)
	best := make([]float64, room+1) // best[r]: least KL of the units so far with at most r above the smallest
	for u := range s.Units {
		levels := s.Units[u].Levels
		next := make([]float64, room+1)
		for r := range next {
			next[r] = math.Inf(1)
		}
		for l := range levels {
			extra, kl := int(size.of(levels[l])-size.of(levels[len(levels)-1])), m.part(u, l)
			for r := extra; r <= room; r++ {
				next[r] = min(next[r], best[r-extra]+kl)
			}
		}
		best = next
	}
	return best[room]
}

// finish runs an optimiser until the budget is spent, tells results in random order, and returns
// the stages.
func finish(t *testing.T, o Optimizer, m *synthetic, budget int64) (stages [][]Trial) {
	t.Helper()
	shuffle := rand.New(rand.NewPCG(uint64(len(stages)), 9))
	for {
		trials := o.Ask(budget)
		if trials == nil {
			return stages
		}
		stages = append(stages, trials)
		results := m.scores(trials)
		shuffle.Shuffle(len(results), func(i, j int) { results[i], results[j] = results[j], results[i] })
		if err := o.Tell(results); err != nil {
			t.Fatal(err)
		}
		if len(stages) > 100_000 {
			t.Fatal("the search does not end")
		}
	}
}

func mustTarget(t testing.TB, s string) Target {
	t.Helper()
	target, err := ParseTarget(s)
	if err != nil {
		t.Fatal(err)
	}
	return target
}

func mustNew(t testing.TB, method string, job Job) Optimizer {
	t.Helper()
	o, err := New(method, job)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// jobs returns a job for each kind of space and one without a target, all small enough to run to
// the end.
func jobs(t testing.TB) []struct {
	name   string
	method string
	m      *synthetic
	job    Job
} {
	var out []struct {
		name   string
		method string
		m      *synthetic
		job    Job
	}
	for _, c := range []struct{ method, kind, target string }{
		{methodEvoPress, Quant, "bpw=3"}, {methodEvoPress, Quant, "bpw=4.25"}, {methodEvoPress, Sparsity, "sparsity=0.5"},
		{methodEvoPress, Drop, "drop=0.25"}, {methodEvoPress, Quant, ""}, {methodEvoPress, Drop, ""}, {methodEvoPress, Sparsity, "size=9kB"},
		{methodRandom, Quant, "bpw=3"}, {methodRandom, Sparsity, ""}, {methodEvoPress, "loose", "size=18kB"}, {methodEvoPress, "loose", ""},
		{methodGuided, Quant, "bpw=3"}, {methodGuided, Drop, "drop=0.25"}, {methodGuided, "loose", ""},
		{methodNSGA2, Quant, ""}, {methodNSGA2, Drop, ""},
		{methodGuided, Joint, "bpw=2.5"}, {methodGuided, Joint, ""}, {methodNSGA2, Joint, ""}, {methodLINAS, Width, ""}, {methodRandom, Joint, "bpw=1.5"},
		{methodGuided, Width, "size=2300"}, {methodGuided, Width, ""}, {methodEvoPress, Width, "size=2300"},
	} {
		var m *synthetic
		switch c.kind {
		case "loose":
			m = newSynthetic(Quant, 6, 5, 0.3).blockFormats()
		case Joint:
			m = newSynthetic(Quant, 6, 5, 0.3).joint()
		default:
			m = newSynthetic(c.kind, 6, 5, 0.3)
		}
		budget := int64(300)
		if c.method == methodGuided {
			budget = 1500
		}
		out = append(out, struct {
			name   string
			method string
			m      *synthetic
			job    Job
		}{c.method + " " + c.kind + " " + c.target, c.method, m,
			Job{Space: m.space, Table: m.table(3), Target: mustTarget(t, c.target), Seed: 7, Budget: budget * 128, SeqLen: 128, Windows: 12}})
	}
	return out
}

func reversed(r []Result) []Result {
	r = slices.Clone(r)
	slices.Reverse(r)
	return r
}

// finished is a search that has spent its budget.
type finished struct {
	stages [][]Trial
	end    Progress
}

// finishedJobs holds the results of undisturbed by name, since several tests need each.
var finishedJobs = map[string]finished{}

// undisturbed returns the search of one of [jobs] from its start to its end.
func undisturbed(t *testing.T, name, method string, m *synthetic, job Job) finished {
	t.Helper()
	if _, ok := finishedJobs[name]; !ok {
		o := mustNew(t, method, job)
		stages := finish(t, o, m, job.Budget)
		finishedJobs[name] = finished{stages, o.Progress()}
	}
	return finishedJobs[name]
}
