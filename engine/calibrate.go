package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// Gram is XᵀX of the inputs X [Tokens x Cols] of linear modules that share an input: q, k and v; o;
// gate and up; down; the head. It is half the Hessian of the squared error of a module's output
// with respect to a row of its weights.
type Gram struct {
	Modules []string  // names of the modules, in forward order; for a tied head, the embeddings
	Cols    int       // input features
	Tokens  int       // positions summed over
	Sum     []float32 // [Cols x Cols], symmetric, both halves filled in
	Experts []int     // how many positions each matrix of a stack read; nil: there is no stack
	// ByExpert has, for each matrix of a stack, the sums of the squares of what it read: [experts]
	// [Cols]. The engine has no Sum for the last stack of a block, since the channels of different
	// experts are unrelated; for the other stacks, Sum counts each position once.
	ByExpert [][]float32
	// Own has the whole Gram matrix of each matrix of a stack, like Sum, if [HasOwnGrams] says so;
	// otherwise it is nil.
	Own [][]float32
	// Peak is the largest sum of the magnitudes of 32 neighbouring features, from a multiple of 32
	// on, at any position. Runtimes round inputs in such blocks. 0: it is not known.
	Peak float32
	// With [Relay.LowRank], a wide input has Diagonal [Cols] and Loadings [rank x Cols] in place of
	// Sum. The correlation of features i and j is about Σ Loadings[r][i]·Loadings[r][j] over r.
	Diagonal, Loadings []float32

	sketch   []float32 // [rows x Cols], until it is reduced to Loadings
	sketched int       // positions that it holds
}

// shared reports whether the positions are summed up for all matrices together, unlike those that
// the last matrices of experts read.
func (g *Gram) shared() bool { return g.Sum != nil || g.sketch != nil }

// HasOwnGrams reports whether calibration on so many tokens gives each expert a Gram matrix of its
// own for an input of so many features. It does so where the average expert sees two tokens for
// each feature, and where these matrices take no more than 512 MB in a block.
func HasOwnGrams(e model.Experts, cols, tokens int) bool {
	all := int64(e.Count) * int64(cols)
	return all > 0 && int64(tokens)*int64(e.Used) >= 2*all && 4*all*int64(cols) <= 512<<20
}

// Squares returns the sum of the squares of each input feature.
func (g Gram) Squares() []float64 {
	squares := make([]float64, g.Cols)
	for i := range squares {
		if g.Sum != nil {
			squares[i] = float64(g.Sum[i*g.Cols+i])
			continue
		}
		if g.Diagonal != nil {
			squares[i] = float64(g.Diagonal[i])
		}
		for _, sums := range g.ByExpert {
			squares[i] += float64(sums[i])
		}
	}
	return squares
}

// mirror completes the sums, of which only the upper halves are added up.
func (m *Model) mirror(g Gram) {
	for _, sum := range append(slices.Clone(g.Own), g.Sum) {
		if sum == nil {
			continue
		}
		m.pool.Run(ceil(g.Cols, panelRows)/panelRows, func(band int) {
			kernel.Mirror(sum, g.Cols, band*panelRows, min((band+1)*panelRows, g.Cols))
		})
	}
}

// Calibrate runs windows through the dense model a block at a time and calls visit with the Grams
// of each block from ≤ block < to, in order. Block Config.Layers is the head, which has one Gram.
//
// The states that a block gives to the next one come from the dense model or, if through is not nil,
// from the variant that through returns for the block, which may replace the block's own parts only.
// through is called after visit, and also for blocks before from.
//
// The sums are float32 in both numerics, over the positions of the windows in order. Exact numerics
// use a chain of FMAs of float32 inputs, fast numerics the inputs rounded to bfloat16. Besides the
// model, memory holds the hidden states of all windows and one block's Grams, which visit may keep.
// An error of visit ends the run and is returned.
func (m *Model) Calibrate(ctx context.Context, windows [][]int32, from, to int, visit func(block int, grams []Gram) error, through func(block int) (model.Variant, error)) error {
	return m.calibrate(ctx, windows, from, to, visit, through, Relay{})
}

// calibrate implements [Model.Calibrate] and [Model.CalibrateRelayed].
func (m *Model) calibrate(ctx context.Context, windows [][]int32, from, to int,
	visit func(int, []Gram) error, through func(int) (model.Variant, error), relay Relay) error {
	if from < 0 || to > m.config.Layers+1 || from > to {
		return fmt.Errorf("engine: blocks [%d, %d) of a model that has %d and a head", from, to, m.config.Layers)
	}
	if err := m.check(windows); err != nil {
		return err
	}
	tokens := tokensOf(windows)
	dense, err := m.plan(nil)
	if err != nil {
		return err
	}
	m.Trim()
	defer m.Trim()
	hidden := make([]float32, m.stateSize(tokens))
	first := 0
	if relay.Receive != nil {
		first = from
	}
	for l := first; l < to; l++ {
		relay := relay.at(l, from, to)
		var grams []Gram
		if l >= from {
			grams = m.grams(l, tokens, relay.LowRank)
		}
		switch {
		case l == m.config.Layers:
			err = m.calibrateHead(ctx, windows, hidden, grams, relay)
		case through == nil:
			err = m.calibrateBlock(ctx, windows, l, dense, hidden, true, grams, relay)
		case l >= from:
			err = m.calibrateBlock(ctx, windows, l, dense, hidden, false, grams, relay)
		}
		if err != nil {
			return err
		}
		m.Trim() // no later block needs these weights, and visit may need their memory
		if l >= from {
			for i, g := range grams {
				m.mirror(g)
				m.reduce(&grams[i])
			}
			if err := visit(l, grams); err != nil {
				return err
			}
		}
		if through == nil || l+1 >= to {
			continue
		}
		v, err := through(l)
		if err != nil {
			return err
		}
		changed, err := m.plan(v)
		if err != nil {
			return err
		}
		if err := m.calibrateBlock(ctx, windows, l, changed, hidden, true, nil, relay); err != nil {
			return err
		}
	}
	return nil
}

// calibrationSpans splits windows into batches. The hidden states are stored batch by batch, so all
// blocks and the head must use the same batches. limit is [Relay.BatchTokens].
func (m *Model) calibrationSpans(windows [][]int32, limit int) []span {
	tokens := m.threads * threadTokens
	if m.config.Experts.Count > 0 { // Every batch decodes all experts again.
		tokens = max(m.threads, 4) * threadTokens
	}
	if limit > 0 {
		tokens = min(tokens, limit)
	}
	return spansOf(windows, tokens)
}

// calibrateBlock runs the hidden states of all windows through one block of a plan and adds the
// products of its inputs to grams, if there are any. Block 0 starts with the embeddings. Unless
// advance is set, the hidden states stay what they were.
func (m *Model) calibrateBlock(ctx context.Context, windows [][]int32, block int, p plan, hidden []float32,
	advance bool, grams []Gram, relay Relay) error {
	var passes []*pass
	for i, br := range m.branches {
		if br.block != block || p.steps[i].dropped {
			continue
		}
		s := p.steps[i]
		ws, err := m.matrices(s.choices)
		if err != nil {
			return err
		}
		defer m.release(ws)
		passes = append(passes, &pass{branch: br, m: m, extent: m.all(s.width), choices: s.choices, cache: s.cache, ws: ws})
	}
	for _, s := range m.calibrationSpans(windows, relay.BatchTokens) {
		b := m.layout(windows, s)
		b.x, hidden = hidden[:m.stateSize(b.rows)], hidden[m.stateSize(b.rows):]
		if err := m.receive(b, relay); err != nil {
			return err
		}
		if !advance {
			b.x = slices.Clone(b.x)
		}
		if block == 0 {
			if err := m.embed(b, p.embedding); err != nil {
				return err
			}
		}
		left := grams
		for _, p := range passes {
			p.b = b
			if grams != nil {
				p.tap = m.tap(b, left[:len(p.mixer.inputs())])
			}
			if err := p.mixer.forward(ctx, p); err != nil {
				return err
			}
			if grams == nil {
				continue
			}
			n := len(p.mixer.inputs())
			if err := m.products(ctx, p.tap, left[:n]); err != nil {
				return err
			}
			left = left[n:]
		}
		if err := m.send(b, block, relay); err != nil {
			return err
		}
	}
	return nil
}

// calibrateHead adds the products of the normed hidden states of all windows to the Gram of the
// head.
func (m *Model) calibrateHead(ctx context.Context, windows [][]int32, hidden []float32, grams []Gram,
	relay Relay) error {
	for _, s := range m.calibrationSpans(windows, relay.BatchTokens) {
		b := m.layout(windows, s)
		b.x, hidden = hidden[:m.stateSize(b.rows)], hidden[m.stateSize(b.rows):]
		if err := m.receive(b, relay); err != nil {
			return err
		}
		t := m.tap(b, grams)
		if err := m.each(ctx, b, func(r rowBlock, s *scratch) { m.normed(b, &m.norm, r, s, t) }); err != nil {
			return err
		}
		if err := m.products(ctx, t, grams); err != nil {
			return err
		}
		if err := m.send(b, m.config.Layers, relay); err != nil {
			return err
		}
	}
	return nil
}

// grams returns the zero Grams of a block, in the order of its inputs, or the Gram of the head.
func (m *Model) grams(block, tokens int, lowRank bool) []Gram {
	if n := m.config.Hidden; block == m.config.Layers {
		return []Gram{{Modules: []string{m.config.HeadUnit()}, Cols: n, Tokens: tokens, Sum: machine.Floats(n * n)}}
	}
	var grams []Gram
	for _, br := range m.branches {
		if br.block != block {
			continue
		}
		for _, of := range br.mixer.inputs() {
			grams = append(grams, m.gram(br, of, tokens, lowRank))
		}
	}
	return grams
}

// gram returns the zero Gram of the modules of a branch that share an input.
func (m *Model) gram(br *branch, modules []int, tokens int, lowRank bool) Gram {
	first := br.modules[modules[0]]
	g := Gram{Cols: first.cols, Tokens: tokens}
	if lowRank && !first.stack && IsWide(m.config, g.Cols) {
		g.startSketch()
	} else if !first.stack || !first.role.Last() {
		g.Sum = machine.Floats(g.Cols * g.Cols)
	}
	if first.stack {
		g.Experts = make([]int, m.config.Experts.Count)
		for range g.Experts {
			g.ByExpert = append(g.ByExpert, make([]float32, g.Cols))
		}
		if HasOwnGrams(m.config.Experts, g.Cols, tokens) {
			g.Own = make([][]float32, len(g.Experts))
			// Zeroing hundreds of megabytes is worth sharing among the threads.
			m.run(len(g.Own), func(e int, _ *scratch) { g.Own[e] = make([]float32, g.Cols*g.Cols) })
		}
	}
	for _, i := range modules {
		g.Modules = append(g.Modules, br.modules[i].name)
	}
	return g
}

// products adds the products of the inputs recorded by a tap to their grams.
func (m *Model) products(ctx context.Context, t *tap, grams []Gram) error {
	type job struct{ input, first int }
	var jobs []job
	for i, g := range grams {
		if !g.shared() {
			continue
		}
		for first := 0; first < g.Cols; first += gramRows {
			jobs = append(jobs, job{i, first})
		}
	}
	peaks := make([]float32, len(jobs))
	err := m.runUntil(ctx, len(jobs), func(i int, s *scratch) {
		j, g := jobs[i], &grams[jobs[i].input]
		peaks[i] = t.peak(j.input, j.first, min(j.first+gramRows, g.Cols))
		if g.sketch != nil {
			t.sketch(g, j.input, j.first)
		} else {
			t.product(g, j.input, j.first, s)
		}
	})
	for i := range grams {
		if grams[i].sketch != nil {
			grams[i].sketched += tokensOf(t.windows)
		}
	}
	for i, j := range jobs {
		grams[j.input].Peak = max(grams[j.input].Peak, peaks[i])
	}
	return err
}
