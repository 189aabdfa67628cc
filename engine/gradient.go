package engine

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/model"
)

// Loss is the function that [Model.Gradient] differentiates: the sum over the counted predictions
// of the negative log-likelihood of the next token in nats or, with a teacher, of
//
//	Mix·NLL + (1-Mix)·T²·KL(teacher ‖ model)
//
// with both distributions at temperature T, divided by the number of predictions. The factor T²
// keeps the size of the gradient at every temperature (Hinton, Vinyals and Dean, Distilling the
// Knowledge in a Neural Network, arXiv 1503.02531). The zero value is the mean NLL.
type Loss struct {
	// Teacher, if not nil, must hold all of the windows, computed by a model of the same width,
	// vocabulary and numerics.
	Teacher     *Teacher
	Temperature float64 // T; 0 means 1
	Mix         float64 // weight of the NLL if there is a teacher, 0 to 1
	// Counted selects the tokens whose prediction counts, for instance an answer's tokens: one bool
	// for each token of each window. The first token of a window has no prediction, so its value is
	// ignored. nil: all.
	Counted [][]bool
	// Targets, if not nil, replaces Counted. It has the token that each position of each window is to
	// predict, or -1 if the position does not count. Not with a teacher.
	Targets [][]int32
	// Draw, if not 0, is the seed for drawing the next token of each prediction from the model's
	// own distribution. The squares of the gradients then estimate the Fisher information, which is
	// the Hessian of the KL divergence from the model. Not with a teacher.
	Draw uint64
	// Predictions is the divisor of the sum; 0 means the number of counted predictions in the call.
	// If it is the number for all microbatches, the gradients of their calls add up to the gradient
	// of the whole batch.
	Predictions int

	probe bool // with Draw: see OutputGrams, which needs no value of the loss
}

// LossValue is the loss of a call of [Model.Gradient]. The sums are divided as in Loss.
type LossValue struct {
	Counted int     // number of counted predictions
	Loss    float64 // value of the differentiated function
	NLL     float64 // in nats
	KL      float64 // T²·KL in nats; 0 without a teacher
	// Windows has the sums of NLL and KL over the counted predictions of each window, not divided.
	Windows []WindowScore
	// Greedy says for each window whether greedy decoding would write all of its counted tokens.
	Greedy []bool
}

// backward is the state of a call of Gradient. The next call reuses its memory.
type backward struct {
	m      *Model
	ctx    context.Context
	b      *batch
	plan   plan
	want   func(name string) bool
	sink   func(*Product) error
	failed error // error of a product while the sink reads it
	tokens int   // of the largest batch so far, which the buffers have room for

	kept        []([]float32) // [rows x Hidden] residual stream before each step of the backward pass
	activations []activations // activations of each step; nil if they do not fit
	budget      int64         // bytes left for activations
	// dy is the gradient of the residual stream after the current step, next the gradient before
	// it.
	dy, next operand
	// out is the gradient of the output of a branch's last module: dy, or mixed if there is a norm
	// after it.
	out     *operand
	mixed   operand
	outputs []outputs  // of each step
	carried activation // gradient of what the rows carry
	in, din operand    // normed input of a branch, and its gradient
	slots   operand    // out, with a row for each expert of each position
	bias    operand    // rows of the gradient of a LayerNorm's bias

	dense  []float32 // rows of a streamed gradient
	thin   thinProduct
	inputs []*panels // inputs of a module, transposed, for each segment
	// expertInputs holds a *[]*panels like inputs for each expert that is being processed.
	expertInputs sync.Pool
	sample       sampleLayout

	rounding operand // errors of the rounded inputs of a module

	gated     pair    // the weights that Product.Importance was given
	gatedGrad operand // gradient of their input

	weights   [maxModules]pair // of the current branch
	mlp       mlpBackward
	attention attentionBackward
	net       netBackward
	head      headBackward
	embedding embeddingBackward
	perLayer  perLayerBackward
}

// Gradient runs a candidate over windows, forward and backward, and passes the gradient of the loss
// with respect to each parameter selected by want (nil: all) to sink, from the head to the
// embeddings. Matrices have the names of candidates' units ("model.layers.0.mlp.up_proj",
// "model.embed_tokens", "lm_head"), vectors have the names of their tensors
// ("model.layers.0.input_layernorm.weight", "model.layers.0.self_attn.q_proj.bias"). Tied
// embeddings have one gradient, the sum over both uses, which comes last. Dropped modules, and
// modules in dropped sub-blocks, have none. Routers, the other tensors of [model.Branch].Tensors
// that are not units, and the scales of layers count as constants. Each position's choice of experts
// is held fixed.
//
// Where c rounds the inputs of modules, the loss includes that, and gradients pass the rounding as if
// it changed nothing (Bengio, Léonard and Courville, arXiv 1308.3432).
//
// Weights of c may change between calls under the same names, because they are not cached. In exact
// numerics the result has the same bits on every CPU and for every number of threads. In fast
// numerics the inputs of products with weight matrices are rounded to bfloat16, the inputs of
// products within attention are not. All windows of a call form one batch. Memory holds the hidden
// states before each sub-block and the activations of one sub-block, which are recomputed;
// activations of further sub-blocks are kept from the forward pass if they fit in half of
// [Options].Cache. The backward pass goes back only as far as the wanted parameters need. An error
// of sink ends the call and is returned.
//
// Gradient fails like [Model.Score], and also if a weight, the loss or the gradient of a hidden
// state is NaN or infinite. That error matches [model.ErrNotFinite] and names the tensor or
// sub-block.
//
// Chen, Xu, Zhang and Guestrin, Training Deep Nets with Sublinear Memory Cost, arXiv 1604.06174.
func (m *Model) Gradient(ctx context.Context, windows [][]int32, c model.Variant, loss Loss, want func(name string) bool, sink func(*Product) error) (LossValue, error) {
	p, err := m.plan(c)
	if err == nil && p.steps[0].cache != (cache{}) {
		err = errors.New("engine: gradients cannot be computed through a quantized KV cache")
	}
	if err != nil {
		return LossValue{}, err
	}
	if err := m.check(windows); err != nil {
		return LossValue{}, err
	}
	g := m.beginBackward()
	g.m, g.ctx, g.plan, g.sink, g.failed = m, ctx, p, sink, nil
	if g.want = want; want == nil {
		g.want = func(string) bool { return true }
	}
	g.b = m.layout(windows, span{0, len(windows)})
	m.joinBlocks(g.b)
	g.tokens, g.budget = max(g.tokens, g.b.rows), m.states.limit
	m.dropStates()
	if err := g.head.begin(g, loss); err != nil {
		return LossValue{}, err
	}
	last := g.last()
	if err := g.forward(last); err != nil {
		return LossValue{}, err
	}
	hidden := m.config.Hidden
	g.dy.reset(g.b.rows, hidden)
	g.next.reset(g.b.rows, hidden)
	g.carried.reset(g.b.rows, m.carries.width)
	g.carried.clear()
	g.perLayer.begin(g)
	value, err := g.head.run(last < len(p.steps) || slices.ContainsFunc(m.norm.parameters(), g.want))
	if err != nil {
		return LossValue{}, err
	}
	if err := g.head.emit(); err != nil {
		return LossValue{}, err
	}
	for _, module := range m.idle {
		if !g.want(module.Name) {
			continue
		}
		if err := g.emit(module.Name, 0, module.Rows, module.Cols, zeroGradient{}); err != nil {
			return LossValue{}, err
		}
	}
	for i := len(p.steps) - 1; i >= max(last, 0); i-- {
		if p.steps[i].dropped {
			continue
		}
		if err := g.step(i); err != nil {
			return LossValue{}, err
		}
	}
	if err := g.perLayer.emit(g); err != nil {
		return LossValue{}, err
	}
	if g.wantsEmbeddings() {
		return value, g.embedding.emit(g)
	}
	return value, nil
}

// wantsEmbeddings reports whether gradients of the embeddings of tokens or positions are wanted.
func (g *backward) wantsEmbeddings() bool {
	return g.want(g.m.embedding.name) || g.m.positions != nil && g.want(g.m.positions.name)
}

// last returns the first step, in forward order, that the backward pass has to reach: -1 for the
// embeddings, len(steps) for the head.
func (g *backward) last() int {
	if g.wantsEmbeddings() {
		return -1
	}
	for i, s := range g.plan.steps {
		if s.dropped {
			continue
		}
		for _, name := range g.parameters(i) {
			if g.want(name) {
				return i
			}
		}
	}
	return len(g.plan.steps)
}

// parameters returns the names of the parameters of a branch that is not dropped.
func (g *backward) parameters(step int) []string {
	br := g.m.branches[step]
	names := br.norm.parameters()
	for i, c := range g.plan.steps[step].choices {
		if c.weights != nil {
			names = append(names, br.modules[i].name)
		}
		if br.modules[i].bias != nil {
			names = append(names, model.BiasOf(br.modules[i].name))
		}
	}
	for _, n := range br.mixer.norms() {
		names = append(names, n.parameters()...)
	}
	if br.after != nil {
		names = append(names, br.after.parameters()...)
	}
	return names
}

// forward runs the windows through the layers, and keeps the residual stream before each step from
// last on.
func (g *backward) forward(last int) error {
	m, b := g.m, g.b
	size := b.rows * m.config.Hidden
	b.x = grow(b.x, m.stateSize(b.rows))
	if err := m.embed(b, g.plan.embedding); err != nil {
		return err
	}
	g.kept = append(g.kept, make([][]float32, max(0, len(g.plan.steps)-len(g.kept)))...)
	g.activations = append(g.activations, make([]activations, max(0, len(g.plan.steps)-len(g.activations)))...)
	for i, s := range g.plan.steps {
		if s.dropped {
			continue
		}
		if i >= last {
			g.kept[i] = grow(g.kept[i], size)
		}
		if err := g.advance(i, s, i >= last); err != nil {
			return err
		}
	}
	return nil
}

// advance applies a branch to the residual stream. Unlike Model.advance it does not cache weights.
// With back it keeps the state that the backward pass needs.
func (g *backward) advance(step int, s step, back bool) error {
	m, b, br := g.m, g.b, g.m.branches[step]
	p := pass{branch: br, m: m, b: b, extent: m.all(s.width), choices: s.choices, ws: make([]*panels, len(s.choices))}
	for i, c := range s.choices {
		w, err := g.decode(&g.weights[i], c, true, false)
		if err != nil {
			return err
		}
		p.ws[i] = w.w
	}
	if back {
		g.outputs = append(g.outputs, make([]outputs, max(0, step+1-len(g.outputs)))...)
		if p.outputs = &g.outputs[step]; br.beside != nil {
			p.outputs.beside.reset(b.rows, m.config.Hidden)
		}
		if br.after != nil {
			p.outputs.after.reset(b.rows, m.config.Hidden)
		}
		p.keep = g.keep(step, br.mixer.kept(m, s.width)...)
		hidden := m.config.Hidden
		if err := p.each(g.ctx, func(r rowBlock, _ *scratch) {
			copy(g.kept[step][r.row*hidden:][:r.n*hidden], b.x[r.row*hidden:])
		}); err != nil {
			return err
		}
	}
	return br.mixer.forward(g.ctx, &p)
}

// step propagates the gradient of the residual stream back through a branch.
func (g *backward) step(i int) error {
	choices := g.plan.steps[i].choices
	for j, c := range choices {
		again := j < len(choices)-1 && g.activations[i] == nil
		if _, err := g.decode(&g.weights[j], c, again, true); err != nil {
			return err
		}
	}
	br := g.m.branches[i]
	if br.norm.bias != nil {
		g.bias.reset(g.b.rows, g.m.config.Hidden)
	}
	if br.scale != nil {
		kernel.Scale(g.dy.data, br.scale[0])
		g.dy.changed()
	}
	if g.out = &g.dy; br.after != nil {
		if err := g.beforeNorm(br.after, &g.outputs[i].after, g.dy.row); err != nil {
			return err
		}
	}
	if br.beside != nil { // both branches have the gradient of their sum
		sum := func(row int) []float32 { return g.m.carries.waiting.in(g.carried.row(row)) }
		for row := 0; row < g.b.rows && !br.waits(); row++ {
			copy(sum(row), g.out.row(row))
		}
		if err := g.beforeNorm(br.beside, &g.outputs[i].beside, sum); err != nil {
			return err
		}
	}
	if scale := g.m.config.ResidualScale; scale != 0 { // no model has a norm after its branches too
		g.mixed.reset(g.dy.n, g.dy.cols)
		copy(g.mixed.data, g.dy.data)
		kernel.Scale(g.mixed.data, float32(scale))
		g.out = &g.mixed
	}
	if err := br.mixer.backward(g, i, g.kept[i]); err != nil {
		return err
	}
	g.dy, g.next = g.next, g.dy
	if !g.dy.finite() {
		return fault.NotFinite("engine: the gradient of the input of %s is NaN or infinite", br.name)
	}
	return nil
}

// beforeNorm sets g.out to the gradient of x, the output of a branch that has passed a norm. dy
// returns a row of the gradient after that norm.
func (g *backward) beforeNorm(n *norm, x *activation, dy func(row int) []float32) error {
	g.mixed.reset(x.n, x.cols)
	g.din.reset(x.n, x.cols) // rows of the gradient of the norm's weight
	err := g.m.each(g.ctx, g.b, func(r rowBlock, s *scratch) {
		for i := r.row; i < r.row+r.n; i++ {
			clear(g.mixed.row(i))
			copy(g.din.row(i), dy(i))
			n.grad(g.mixed.row(i), g.din.row(i), x.row(i), &s.back)
		}
	})
	if err != nil {
		return err
	}
	g.out = &g.mixed
	return g.emitNorm(n, &g.din, nil)
}

// normed computes the normed input of a branch for a row block.
func (g *backward) normed(x []float32, n *norm, r rowBlock) {
	hidden := g.m.config.Hidden
	for i := r.row; i < r.row+r.n; i++ {
		n.apply(g.in.row(i), x[i*hidden:][:hidden])
	}
}

// normGrad propagates the gradient of a branch's normed input through the norm, for a row block. It
// adds the result to the gradient of the residual stream that bypasses the branch, and replaces
// g.din by the rows of the gradient of the norm's weight.
func (g *backward) normGrad(x []float32, n *norm, r rowBlock, s *scratch) {
	hidden := g.m.config.Hidden
	for i := r.row; i < r.row+r.n; i++ {
		if n.bias != nil {
			copy(g.bias.row(i), g.din.row(i))
		}
		copy(g.next.row(i), g.dy.row(i))
		n.grad(g.next.row(i), g.din.row(i), x[i*hidden:][:hidden], &s.back)
	}
}
