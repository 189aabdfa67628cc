package engine

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"unsafe"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// Streams stores the hidden states of a text between two blocks, in the dense model and in a
// variant. It takes [StreamBytes], in the byte order of the machine. For a single window, the first
// half belongs to the dense model, and each half begins with [tokens x Hidden] float32 states.
type Streams interface {
	io.ReaderAt
	io.WriterAt
}

// Deviation holds the sums by which the modules that share an input can make up for the errors of
// the modules before them. With x̃ the input in the variant and x in the dense model, the Gram is
// Σ x̃·x̃ᵀ, and at most one of Shift and Drift is set. Neither is for the last stack of experts.
//
// A window's first position is left out of both, and other errors are cut to three times the
// median: a few positions have errors of a thousand times the usual size.
type Deviation struct {
	Gram
	// Shift is Σ (x - x̃)·x̃ᵀ, [Cols x Cols].
	Shift []float32
	// Drift is Σ e·x̃ᵀ, [Hidden x Cols], for the last module of a branch. e is what the module's
	// output, with dense weights, lacks for the residual stream to become the dense model's.
	Drift []float32
	// Chance is whichever of the two is set, with the sign of half of the text changed. What holds
	// for all of the text cancels, and what remains is as large as the sum's own noise. A text of
	// up to 256 tokens is not divided, so all of its sum counts as chance.
	Chance []float32
	// Residual is Σ r·x̃ᵀ, [Hidden x Cols], where r is the dense model's final residual stream in the
	// scale of Drift. ResidualChance is its Chance, and Norm holds the weights of the final RMSNorm.
	// They are set only for the last module before a tied head, if it adds directly to the stream.
	Residual, ResidualChance, Norm []float32
}

// retraceTokens is the size of the batches of Retrace. Medians are taken in each, so it must not
// depend on the number of threads.
const retraceTokens = 2048

// StreamBytes returns the size of the [Streams] of so many tokens.
func StreamBytes(c model.Config, tokens int64) int64 {
	return 2 * 4 * int64(c.Hidden+carriesOf(c).width) * tokens
}

// Retrace takes windows through one block, in the dense model and in a variant that grows on the
// way. s has their states before the block, unless that is block 0, and gets those after it. Block
// Config.Layers is the head.
//
// For each input of modules in forward order, Retrace calls visit with its deviation if want
// accepts one of the modules. visit returns their replacements, which count from then on. Until
// then they are dense, whatever v says; all other units are as in v, which must not make a
// sub-block narrower. An error leaves s unspecified.
//
// The sums do not depend on the number of threads. Memory holds one batch and one input's
// sums, which visit may keep.
//
// S. Zhang et al., Qronos, arXiv 2505.11695; Y. Arai and Y. Ichikawa, Quantization Error
// Propagation, arXiv 2504.09629.
func (m *Model) Retrace(ctx context.Context, windows [][]int32, s Streams, block int, v model.Variant, want func(module string) bool, visit func(Deviation) (model.Variant, error)) error {
	if block < 0 || block > m.config.Layers {
		return fmt.Errorf("engine: block %d of a model that has %d and a head", block, m.config.Layers)
	}
	if err := m.check(windows); err != nil {
		return err
	}
	t := &retrace{m: m, ctx: ctx, windows: windows, tokens: tokensOf(windows), streams: s, variant: model.Variant{}, want: want, visit: visit}
	maps.Copy(t.variant, v)
	if err := t.begin(block); err != nil {
		return err
	}
	if block == m.config.Layers {
		return t.head()
	}
	for i, br := range m.branches {
		if br.block != block {
			continue
		}
		if err := t.branch(i); err != nil {
			return err
		}
	}
	return nil
}

// The two sides of the streams.
const (
	denseSide = iota
	variantSide
)

// retrace is a call of Retrace.
type retrace struct {
	m       *Model
	ctx     context.Context
	windows [][]int32
	tokens  int
	streams Streams
	variant model.Variant
	want    func(string) bool
	visit   func(Deviation) (model.Variant, error)

	plans   [2]plan      // by side, as are the next three
	states  [2][]float32 // of the current batch
	inputs  [2]operand
	outputs [2]operand // of the mixer
	errors  operand
}

// begin plans both sides and, before the first block, embeds the windows.
func (t *retrace) begin(block int) (err error) {
	if t.plans[denseSide], err = t.m.plan(nil); err != nil {
		return err
	}
	if t.plans[variantSide], err = t.m.plan(t.variant); err != nil {
		return err
	}
	for i, s := range t.plans[variantSide].steps {
		if s.width != t.plans[denseSide].steps[i].width {
			return fmt.Errorf("engine: %s is narrower than in the dense model, so their inputs cannot be compared", t.m.branches[i].name)
		}
	}
	if block > 0 {
		return nil
	}
	return t.batches(nil, []int{denseSide, variantSide}, func(b *batch) error {
		for side, p := range t.plans {
			b.x = t.states[side]
			if err := t.m.embed(b, p.embedding); err != nil {
				return err
			}
		}
		return nil
	})
}

// batches calls f for each batch. The states of some sides are read before, and written after.
func (t *retrace) batches(read, write []int, f func(b *batch) error) error {
	at := int64(0)
	for _, s := range spansOf(t.windows, retraceTokens) {
		b := t.m.layout(t.windows, s)
		size := t.m.stateSize(b.rows)
		stored := func(side int) ([]byte, int64) {
			return unsafe.Slice((*byte)(unsafe.Pointer(&t.states[side][0])), 4*size), at + int64(4*size*side)
		}
		for side := range t.states {
			t.states[side] = grow(t.states[side], size)
		}
		for _, side := range read {
			if _, err := t.streams.ReadAt(stored(side)); err != nil {
				return fmt.Errorf("engine: hidden states: %w", err)
			}
		}
		if err := f(b); err != nil {
			return err
		}
		for _, side := range write {
			if _, err := t.streams.WriteAt(stored(side)); err != nil {
				return fmt.Errorf("engine: hidden states: %w", err)
			}
		}
		at += int64(4 * size * len(t.states))
	}
	return t.ctx.Err()
}

// branch visits the inputs of a branch and then takes both sides through it.
func (t *retrace) branch(step int) error {
	br, behind := t.m.branches[step], []int{denseSide, variantSide}
	inputs := br.mixer.inputs()
	for input, modules := range inputs {
		wanted := func(i int) bool { return t.want(br.modules[i].name) }
		if t.plans[variantSide].steps[step].dropped || !slices.ContainsFunc(modules, wanted) {
			continue
		}
		var advanced []int
		if input == len(inputs)-1 { // nothing needs the dense states before the branch any more
			advanced, behind = behind[:1], behind[1:]
		}
		err := t.ask(t.m.gram(br, modules, t.tokens, false), advanced, func(b *batch, sums *Deviation) error {
			return t.observe(b, step, input, sums, advanced != nil)
		})
		if err != nil {
			return err
		}
	}
	return t.batches(behind, behind, func(b *batch) error {
		for _, side := range behind {
			b.x = t.states[side]
			if err := t.m.advance(t.ctx, b, step, t.plans[side].steps[step]); err != nil {
				return err
			}
		}
		return nil
	})
}

// head visits the input of a head with weights of its own. A tied one has been in use from the
// start, as the embeddings.
func (t *retrace) head() error {
	c := t.m.config
	if c.TieEmbeddings || !t.want(c.HeadUnit()) {
		return nil
	}
	return t.ask(t.m.grams(c.Layers, t.tokens, false)[0], nil, func(b *batch, sums *Deviation) error {
		if err := t.normed(b, &t.m.norm); err != nil {
			return err
		}
		t.addShift(b, sums)
		return t.addGram(sums)
	})
}

// ask sums the deviation of an input over all batches, and puts what visit makes of them into the
// variant. observe may advance the states of some sides.
func (t *retrace) ask(zero Gram, advanced []int, observe func(*batch, *Deviation) error) (err error) {
	for _, name := range zero.Modules {
		if t.want(name) {
			delete(t.variant, name)
		}
	}
	if t.plans[variantSide], err = t.m.plan(t.variant); err != nil {
		return err
	}
	sums := Deviation{Gram: zero}
	if err := t.batches([]int{denseSide, variantSide}, advanced, func(b *batch) error { return observe(b, &sums) }); err != nil {
		return err
	}
	t.m.mirror(sums.Gram)
	joinHalves(sums.Shift, sums.Chance)
	joinHalves(sums.Drift, sums.Chance)
	joinHalves(sums.Residual, sums.ResidualChance)
	t.m.Trim() // visit needs the memory
	t.inputs, t.errors = [2]operand{}, operand{}
	made, err := t.visit(sums)
	if err != nil {
		return err
	}
	maps.Copy(t.variant, made)
	t.plans[variantSide], err = t.m.plan(t.variant)
	return err
}

// joinHalves replaces the sums over two halves of a text by their total and their difference.
func joinHalves(first, second []float32) {
	for i, a := range first {
		first[i], second[i] = a+second[i], a-second[i]
	}
}

// observe adds a batch to the deviation of an input. The variant's states are lost. With advance,
// the dense ones pass the branch.
func (t *retrace) observe(b *batch, step, input int, sums *Deviation, advance bool) error {
	m, br := t.m, t.m.branches[step]
	_, mixture := br.mixer.(experts)
	if input == 0 && br.norm.weight != nil && !mixture {
		if err := t.normed(b, &br.norm); err != nil {
			return err
		}
		t.addShift(b, sums)
		return t.addGram(sums)
	}
	drifts, hidden := advance && !mixture, m.config.Hidden
	if drifts {
		t.errors.reset(b.rows, hidden)
		t.errors.clear()
	}
	direct := br.after == nil && br.beside == nil // a norm would undo a part of the output
	if drifts && direct {
		t.addDifference(t.states[denseSide], t.states[variantSide], hidden)
		t.undoResidualScale()
	}
	if err := t.record(b, variantSide, step, input, sums); err != nil {
		return err
	}
	if sums.Sum == nil && !advance { // of the last stack of experts, which has only sums of its own
		return nil
	}
	if err := t.record(b, denseSide, step, input, sums); err != nil || sums.Sum == nil {
		return err
	}
	if !drifts {
		t.addShift(b, sums)
		return t.addGram(sums)
	}
	t.addDifference(t.outputs[denseSide].data, t.outputs[variantSide].data, t.outputs[denseSide].ld)
	t.addErrors(b, &sums.Drift, &sums.Chance)
	if direct && step == len(m.branches)-1 && m.config.TieEmbeddings && m.norm.bias == nil {
		t.addResidual(b, sums)
	}
	return t.addGram(sums)
}

// undoResidualScale converts the errors from the scale of the residual stream to that of a branch.
func (t *retrace) undoResidualScale() {
	if scale := t.m.config.ResidualScale; scale != 0 {
		kernel.Scale(t.errors.data, float32(1/scale))
	}
}

// addResidual adds a batch to the Residual. Its dense states must have passed the last branch.
func (t *retrace) addResidual(b *batch, sums *Deviation) {
	hidden := t.m.config.Hidden
	t.errors.reset(b.rows, hidden)
	for i := range b.rows {
		copy(t.errors.row(i), t.states[denseSide][i*hidden:])
	}
	t.undoResidualScale()
	t.addErrors(b, &sums.Residual, &sums.ResidualChance)
	sums.Norm = slices.Clone(t.m.norm.weight)
}

// normed sets the inputs of both sides to their normed residual streams.
func (t *retrace) normed(b *batch, n *norm) error {
	hidden := t.m.config.Hidden
	for side := range t.inputs {
		t.inputs[side].reset(b.rows, hidden)
	}
	return t.m.each(t.ctx, b, func(r rowBlock, _ *scratch) {
		for side := range t.inputs {
			for i := r.row; i < r.row+r.n; i++ {
				n.apply(t.inputs[side].row(i), t.states[side][i*hidden:][:hidden])
			}
		}
	})
}

// record takes a side through a branch, and keeps one input and the output of the mixer. The
// variant adds to the sums of single experts.
func (t *retrace) record(b *batch, side, step, input int, sums *Deviation) error {
	m, br, s := t.m, t.m.branches[step], t.plans[side].steps[step]
	ws, err := m.matrices(s.choices)
	if err != nil {
		return err
	}
	defer m.release(ws)
	t.inputs[side].reset(b.rows, sums.Cols)
	t.outputs[side].reset(b.rows, m.config.Hidden)
	grams := make([]Gram, len(br.mixer.inputs()))
	if side == variantSide {
		grams[input] = sums.Gram
	}
	b.x = t.states[side]
	tap := &tap{grams: grams, only: input, plain: &t.inputs[side].activation}
	return br.mixer.forward(t.ctx, &pass{branch: br, m: m, b: b, extent: m.all(s.width), choices: s.choices, cache: s.cache, ws: ws, tap: tap, mixed: &t.outputs[side].activation})
}

// addDifference adds a - b, whose rows have stride ld, to the errors.
func (t *retrace) addDifference(a, b []float32, ld int) {
	for i := range t.errors.n {
		row := t.errors.row(i)
		for j, x := range a[i*ld:][:len(row)] {
			row[j] += x - b[i*ld+j]
		}
	}
}

// addGram adds the variant's inputs of a batch to the upper half of the Gram.
func (t *retrace) addGram(sums *Deviation) error {
	t.m.addSquare(sums.Sum, &t.inputs[variantSide], 0, sums.Cols)
	return t.ctx.Err()
}

// addShift adds the inputs of a batch to the Shift.
func (t *retrace) addShift(b *batch, sums *Deviation) {
	t.errors.reset(b.rows, sums.Cols)
	t.errors.clear()
	t.addDifference(t.inputs[denseSide].data, t.inputs[variantSide].data, t.inputs[denseSide].ld)
	t.addErrors(b, &sums.Shift, &sums.Chance)
}

// errorLimit is the size to which errors are cut, in medians of their batch.
const errorLimit = 3

// addErrors adds the products of the errors of a batch with the variant's inputs to a sum for each
// half of the batch. It makes the sums if there are none.
func (t *retrace) addErrors(b *batch, first, second *[]float32) {
	e, x := &t.errors, &t.inputs[variantSide]
	for _, start := range b.start {
		clear(e.row(start))
	}
	sizes := make([]float64, e.n)
	for i := range sizes {
		sizes[i] = math.Sqrt(float64(kernel.Dot(e.row(i), e.row(i))))
	}
	limit := errorLimit * slices.Sorted(slices.Values(sizes))[e.n/2]
	for i, size := range sizes {
		if size > limit {
			kernel.Scale(e.row(i), float32(limit/size))
		}
	}
	if *first == nil {
		*first, *second = machine.Floats(e.cols*x.cols), machine.Floats(e.cols*x.cols)
	}
	t.m.addOuter(e, x, *first, *second)
}
