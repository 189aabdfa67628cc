package engine

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/exact"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// experts is the mixer Σ weight·down(act(gate(x)) · up(x)) over the experts that a router chooses
// for a position. Its modules are those of gatedMLP, each a stack with a matrix for every expert.
// Positions are gathered by expert, and a thread takes one expert at a time, so a position costs
// only the experts that it passes and no stack is ever decoded whole.
//
// Shazeer et al., Outrageously Large Neural Networks, arXiv 1701.06538.
type experts struct {
	basic
	router      []float32 // [count x Hidden]
	count, used int
	width       int           // channels of an expert
	down        int           // index of that module: 1 if one stack has the rows of gate and then of up
	shared      *sharedExpert // nil: none
	routerNorm  *norm         // of the residual stream for the router; nil: it reads what the experts do
	scales      []float32     // [count] factors of the experts' outputs; nil: none
}

// loadExperts reads the router of a branch.
func (m *Model) loadExperts(ck *model.Checkpoint, of model.Branch) (experts, error) {
	numbers, err := small(ck, of.Tensors)
	if err != nil {
		return experts{}, err
	}
	f := experts{router: numbers[model.ExpertsRouter], count: m.config.Experts.Count, used: m.config.Experts.Used}
	f.down = slices.IndexFunc(of.Modules, model.Module.Last)
	f.width = of.Modules[f.down].Cols
	if m.config.SharedFFN > 0 {
		f.shared = &sharedExpert{gate: numbers[model.ExpertsSharedGate], first: f.down + 1}
	}
	if of.Beside != "" {
		f.routerNorm, f.scales = &norm{weight: numbers[model.ExpertsRouterNorm], eps: float32(m.config.NormEps)}, numbers[model.ExpertsScales]
		kernel.Scale(f.routerNorm.weight, float32(1/math.Sqrt(float64(m.config.Hidden))))
	}
	return f, nil
}

func (f experts) inputs() [][]int {
	routed := [][]int{[]int{moduleGate, moduleUp}[:f.down], {f.down}}
	if f.shared == nil {
		return routed
	}
	first := f.shared.first
	return append(routed, []int{first + moduleGate, first + moduleUp}, []int{first + moduleDown})
}

// routes says which experts the rows of a batch pass. A slot is one row in one expert; an expert's
// slots are neighbours, in the order of their rows.
type routes struct {
	// These three have the choices of each row, the best first: [rows x used].
	expert []int
	weight []float32
	slot   []int

	first  []int // first slot of each expert, then the number of slots
	choice []int // index in the lists above of each slot
	row    []int // row of each slot

	in operand // normed input of each row
	// These have a row for each slot.
	x, gateUp, act, out operand
	gate, up            *operand // the halves of gateUp

	shared sharedRows
}

// of returns the rows that an expert has in a matrix with a row for each slot.
func (t *routes) of(e int, o *operand) *operand {
	return &operand{activation: activation{data: o.data[t.first[e]*o.ld:], n: t.first[e+1] - t.first[e], cols: o.cols, ld: o.ld}}
}

// gather copies the rows of a batch that an expert reads to its slots, and returns these.
func (t *routes) gather(e int, slots, rows *operand) *operand {
	for s := t.first[e]; s < t.first[e+1]; s++ {
		copy(slots.row(s), rows.row(t.row[s]))
	}
	return t.of(e, slots)
}

// route norms the residual stream x of a batch, and chooses the experts of each row.
func (f experts) route(ctx context.Context, m *Model, b *batch, br *branch, x []float32, tap *tap) (*routes, error) {
	t, hidden, slots := &m.work.routes, m.config.Hidden, b.rows*f.used
	t.expert, t.weight, t.slot = grow(t.expert, slots), grow(t.weight, slots), grow(t.slot, slots)
	t.in.reset(b.rows, hidden)
	err := m.each(ctx, b, func(r rowBlock, s *scratch) {
		s.scores = grow(s.scores, f.count)
		for i := range r.n {
			row, in := r.row+i, t.in.row(r.row+i)
			br.norm.apply(in, x[row*hidden:][:hidden])
			tap.record(0, r, i, 0, in)
			if f.routerNorm != nil {
				s.out = grow(s.out, hidden)
				in = s.out
				f.routerNorm.apply(in, x[row*hidden:][:hidden])
			}
			for e := range f.count {
				s.scores[e] = kernel.Dot(in, f.router[e*hidden:][:hidden])
			}
			chosen := t.expert[row*f.used:][:f.used]
			choose(chosen, t.weight[row*f.used:][:f.used], s.scores)
			m.carries.routes.in(m.carried(b, row, 1))[br.block] = routeDigest(chosen)
		}
	})
	if err != nil {
		return nil, err
	}
	t.first, t.choice, t.row = grow(t.first, f.count+1), grow(t.choice, slots), grow(t.row, slots)
	clear(t.first)
	for _, e := range t.expert {
		t.first[e+1]++
	}
	for e := range f.count {
		t.first[e+1] += t.first[e]
	}
	next := slices.Clone(t.first)
	for i, e := range t.expert {
		t.slot[i], t.choice[next[e]], t.row[next[e]] = next[e], i, i/f.used
		next[e]++
	}
	t.x.reset(slots, hidden)
	t.out.reset(slots, hidden)
	t.act.reset(slots, f.width)
	t.gateUp.reset(slots, 2*f.width)
	t.gate, t.up = t.gateUp.columns(0, f.width), t.gateUp.columns(f.width, f.width)
	t.shared.reset(b.rows, m.config.SharedFFN)
	return t, nil
}

// choose writes the indices of the largest logits, of equal ones the first, and their softmax.
func choose(chosen []int, weights, logits []float32) {
	n := 0
	for e, x := range logits {
		at := n
		for at > 0 && x > logits[chosen[at-1]] {
			at--
		}
		if at < len(chosen) {
			n = min(n+1, len(chosen))
			copy(chosen[at+1:n], chosen[at:])
			chosen[at] = e
		}
	}
	sum := float32(0)
	for j, e := range chosen {
		weights[j] = float32(exact.Exp(float64(logits[e] - logits[chosen[0]])))
		sum += weights[j]
	}
	kernel.Scale(weights, 1/sum)
}

// eachExpert runs f on all threads for every expert that has slots, the busiest first. It returns
// the error of the expert with the smallest number.
func (t *routes) eachExpert(ctx context.Context, m *Model, f func(e int, s *scratch) error) error {
	load := func(e int) int { return t.first[e+1] - t.first[e] }
	var busy []int
	errs := make([]error, len(t.first)-1)
	for e := range errs {
		if load(e) > 0 {
			busy = append(busy, e)
		}
	}
	slices.SortStableFunc(busy, func(a, b int) int { return load(b) - load(a) })
	err := m.runUntil(ctx, len(busy), func(i int, s *scratch) { errs[busy[i]] = f(busy[i], s) })
	return cmp.Or(cmp.Or(errs...), err)
}

// firsts returns the outputs of the modules before down, or later their gradients.
func (f experts) firsts(t *routes) []*operand {
	if f.down == 1 {
		return []*operand{&t.gateUp}
	}
	return []*operand{t.gate, t.up}
}

// gateAndUp computes the modules of an expert before down.
func (f experts) gateAndUp(m *Model, t *routes, e int, choices []choice, s *scratch) error {
	x := t.gather(e, &t.x, &t.in)
	in := x.read(m, 0, x.n, &s.in)
	for i, o := range f.firsts(t) {
		if err := m.expertTimes(t.of(e, o), in, choices[i], e, s); err != nil {
			return err
		}
	}
	return nil
}

// scale returns the factor of an expert's output beside the router's weight.
func (f experts) scale(e int) float32 {
	if f.scales == nil {
		return 1
	}
	return f.scales[e]
}

func (f experts) forward(ctx context.Context, p *pass) error {
	m := p.m
	t, err := f.route(ctx, m, p.b, p.branch, p.b.x, p.tap)
	if err != nil {
		return err
	}
	peaks := make([]float32, f.count)
	err = t.eachExpert(ctx, m, func(e int, s *scratch) error {
		if err := f.gateAndUp(m, t, e, p.choices, s); err != nil {
			return err
		}
		for slot := t.first[e]; slot < t.first[e+1]; slot++ {
			act := t.act.row(slot)
			m.activate(act, t.gate.row(slot), t.up.row(slot))
			if p.tap != nil {
				peaks[e] = max(peaks[e], peakOf(act))
			}
		}
		act := t.of(e, &t.act)
		p.tap.recordExpert(0, e, t.of(e, &t.x), s)
		p.tap.recordExpert(1, e, act, s)
		for i := range act.n {
			kernel.Scale(act.row(i), f.scale(e)*t.weight[t.choice[t.first[e]+i]])
		}
		return m.expertTimes(t.of(e, &t.out), act.read(m, 0, act.n, &s.act), p.choices[f.down], e, s)
	})
	if err != nil {
		return err
	}
	if p.tap != nil {
		p.tap.grams[1].Peak = max(p.tap.grams[1].Peak, slices.Max(peaks))
	}
	hidden := m.config.Hidden
	return p.each(ctx, func(r rowBlock, s *scratch) {
		s.out = grow(s.out, blockRows*hidden)
		if clear(s.out); f.shared != nil {
			f.shared.rows(p, t, r, s)
		}
		for i := range r.n {
			f.addSlots(s.out[i*hidden:][:hidden], t, r.row+i)
		}
		p.addOutput(r, s.out)
	})
}

// addSlots adds a row's slots in t.out to dst, in the order of its choices.
func (f experts) addSlots(dst []float32, t *routes, row int) {
	for _, slot := range t.slot[row*f.used:][:f.used] {
		kernel.Add(dst, t.out.row(slot))
	}
}
