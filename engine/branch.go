package engine

import (
	"context"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// branch is a part of a block: a mixer reads the residual stream through a norm, and its output is
// added to the residual stream.
type branch struct {
	name    string // of the unit that drops it
	block   int
	sub     model.Sub
	norm    norm
	modules []*linear // in forward order; the last one computes the output
	after   *norm     // of the output, before it is added; nil: none
	beside  *norm     // see model.Branch.Beside; nil: the branch runs alone
	scale   []float32 // the one factor of the residual stream after the branch; nil: none
	mixer   mixer
}

// waits reports whether the branch is the first of two side by side.
func (br *branch) waits() bool { return br.beside != nil && br.after == nil }

// mixer computes what a kind of branch does between its norm and the residual stream. Each kind has
// a file with its forward pass, the inputs of its modules and its backward pass; weights and choices
// are in the order of the branch's modules.
type mixer interface {
	// inputs lists the modules that read the same activations.
	inputs() [][]int
	// norms lists the norms within the branch.
	norms() []*norm
	// live returns what has an effect on the output, and the weights that compute it.
	live(m *Model, w model.Width, choices []choice) (extent, []choice)
	// forward adds the output to the residual stream of a batch.
	forward(ctx context.Context, p *pass) error
	// kept returns the widths of the activations that forward can leave to backward.
	kept(m *Model, w model.Width) []int
	// backward propagates the gradient g.out of the last module's output back to g.next, through the
	// norm, and passes the parameters' gradients to the sink. x is the residual stream before the
	// branch.
	backward(g *backward, step int, x []float32) error
}

// basic is embedded in a mixer that has no norms to train, is always computed whole and keeps no
// activations, unless it says otherwise.
type basic struct{}

func (basic) norms() []*norm { return nil }

func (basic) live(m *Model, w model.Width, choices []choice) (extent, []choice) {
	return m.all(w), choices
}

func (basic) kept(*Model, model.Width) []int { return nil }

// extent is the part of a branch that is computed.
type extent struct {
	heads    []int // query heads, by their number in the layer
	group    int   // query heads that share a key and value head
	kv       int   // key and value heads
	channels int   // of an MLP
}

// all returns the whole extent of a branch.
func (m *Model) all(w model.Width) extent {
	return extent{heads: m.allHeads[:w.Heads], group: w.Heads / w.KVHeads, kv: w.KVHeads, channels: w.FFN}
}

// pass is a run of a branch over a batch.
type pass struct {
	*branch
	m       *Model
	b       *batch
	extent  extent
	choices []choice
	cache   cache
	ws      []*panels   // decoded choices; nil for one without weights
	tap     *tap        // records the inputs of modules; may be nil
	keep    activations // for the backward pass; may be nil
	outputs *outputs    // for the backward pass; may be nil
	mixed   *activation // takes the output of the mixer; may be nil
}

// outputs are the inputs of the norms that the output of a branch passes.
type outputs struct{ beside, after activation }

// each runs f for every row block of the batch on all threads.
func (p *pass) each(ctx context.Context, f func(rowBlock, *scratch)) error {
	return p.m.each(ctx, p.b, f)
}

// apply computes n rows of a module, width numbers each with stride ld.
func (p *pass) apply(module int, y []float32, ld, width int, in *input, n int) {
	p.m.apply(y, ld, width, p.choices[module].bias, p.ws[module], in.of(p.ws[module]), n)
}

// normed returns the normed residual stream of a row block as an input of modules.
func (p *pass) normed(r rowBlock, s *scratch) input {
	return input{m: p.m, s: s, rows: p.m.normed(p.b, &p.norm, r, s, p.tap), n: r.n}
}

// add adds the output of the last module to the residual stream of a row block.
func (p *pass) add(r rowBlock, s *scratch, x rows) {
	hidden, last := p.m.config.Hidden, len(p.ws)-1
	s.out = grow(s.out, blockRows*hidden)
	in := input{m: p.m, s: s, rows: x, n: r.n}
	p.apply(last, s.out, hidden, hidden, &in, r.n)
	p.addOutput(r, s.out)
}

// addOutput adds out, the output of the mixer for a row block, to the residual stream.
func (p *pass) addOutput(r rowBlock, out []float32) {
	hidden := p.m.config.Hidden
	for i := range r.n {
		row := out[i*hidden:][:hidden]
		if p.mixed != nil {
			copy(p.mixed.row(r.row+i), row)
		}
		if p.beside != nil {
			if p.outputs != nil {
				copy(p.outputs.beside.row(r.row+i), row)
			}
			p.beside.apply(row, row)
			if waiting := p.m.carries.waiting.in(p.m.carried(p.b, r.row+i, 1)); p.waits() {
				copy(waiting, row)
			} else {
				kernel.Add(row, waiting)
			}
		}
		if p.after != nil {
			if p.outputs != nil {
				copy(p.outputs.after.row(r.row+i), row)
			}
			p.after.apply(row, row)
		}
	}
	if p.waits() {
		return
	}
	if scale := p.m.config.ResidualScale; scale != 0 {
		kernel.Scale(out[:r.n*hidden], float32(scale))
	}
	x := p.b.x[r.row*hidden:][:r.n*hidden]
	if kernel.Add(x, out[:r.n*hidden]); p.scale != nil {
		kernel.Scale(x, p.scale[0])
	}
}

// advance applies a branch of a plan to the batch's residual stream.
func (m *Model) advance(ctx context.Context, b *batch, at int, s step) error {
	if s.dropped {
		return nil
	}
	m.advanced++
	br := m.branches[at]
	extent, choices := br.mixer.live(m, s.width, s.choices)
	ws, err := m.matrices(choices)
	if err != nil {
		return err
	}
	defer m.release(ws)
	return br.mixer.forward(ctx, &pass{branch: br, m: m, b: b, extent: extent, choices: choices, cache: s.cache, ws: ws})
}

// ends reports whether a block ends after the first n branches.
func (m *Model) ends(n int) bool {
	return n == len(m.branches) || n == 0 || m.branches[n].block != m.branches[n-1].block
}

// isZero reports whether the output of a branch with these choices is 0.
func (m *Model) isZero(br *branch, choices []choice) bool {
	return m.config.AddsNothing(br.sub, func(r model.Role) bool {
		i := slices.IndexFunc(br.modules, func(l *linear) bool { return l.role == r })
		return i >= 0 && choices[i].weights == nil
	})
}
