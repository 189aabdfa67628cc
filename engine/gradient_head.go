package engine

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
)

// logitGradLD is the stride of the rows in a tile of gradients of logits.
const logitGradLD = tileCols + 16

// headBackward computes the loss and its gradient down to the residual stream, at the counted
// positions. It holds logits and their gradients for only a tile of the vocabulary and a row block
// at a time, and recomputes them when they are needed again.
type headBackward struct {
	g           *backward
	choice      choice
	temperature float64
	nll, kl     float64 // factors of the gradients of NLL and KL with respect to their logits
	mix         float64
	divisor     float64
	hasTeacher  bool
	draw        uint64 // seed for drawing targets; 0: the next tokens of the text
	probe       bool   // the seed is for the probe

	position  []int      // row in the batch of each counted prediction
	target    []int32    // next token
	blocks    []rowBlock // runs of predictions; only row and n are set
	hidden    operand    // [predictions x Hidden] normed residual stream
	grad      operand    // gradient of hidden, later rows of the gradient of the norm's weight
	inputGrad activation // gradient of hidden
	bias      operand    // rows of the gradient of a LayerNorm's bias
	teacher   rows       // [predictions x Hidden] hidden states of the teacher
	taughtBy  choice     // head of the teacher
	memory    buffer     // buffer of teacher

	// For each prediction: the model at temperature 1, and model and teacher at the temperature of
	// the loss.
	sums, scaledSums, teacherSums []logSum
	lse, scaledLSE, teacherLSE    []float64
	logit                         []float64 // logit of the target
	gap                           []float64 // as prediction.gap, at the temperature

	tiles        [sliceTiles]pair
	teacherTiles [sliceTiles]pair
	logitGrads   operand // [predictions x tileCols] gradients of logits, for products
}

// begin checks the loss and finds the counted predictions.
func (h *headBackward) begin(g *backward, loss Loss) error {
	h.g, h.choice, h.hasTeacher = g, g.plan.head, loss.Teacher != nil
	h.temperature, h.mix, h.probe = cmp.Or(loss.Temperature, 1), loss.Mix, loss.probe
	if !(h.temperature > 0 && h.temperature <= math.MaxFloat32) {
		return fmt.Errorf("engine: a temperature of %v, want a positive number", loss.Temperature)
	}
	if !(h.mix >= 0 && h.mix <= 1) {
		return fmt.Errorf("engine: a part of %v of the NLL, want 0 to 1", loss.Mix)
	}
	if h.draw = loss.Draw; h.draw != 0 && h.hasTeacher {
		return fmt.Errorf("engine: labels are drawn from the model, and there is a teacher")
	}
	if !h.hasTeacher {
		h.mix, h.temperature = 1, 1
	}
	windows := g.b.windows
	if loss.Counted != nil && len(loss.Counted) != len(windows) {
		return fmt.Errorf("engine: %d windows, but %d that tell what counts", len(windows), len(loss.Counted))
	}
	if err := loss.checkTargets(windows, g.m.config.Vocab); err != nil {
		return err
	}
	h.position, h.target = h.position[:0], h.target[:0]
	var from []int // position of each prediction in its window
	for i, w := range windows {
		if loss.Counted != nil && len(loss.Counted[i]) != len(w) {
			return fmt.Errorf("engine: window %d has %d tokens, but it is told of %d whether they count", i, len(w), len(loss.Counted[i]))
		}
		targets := w[1:]
		if loss.Targets != nil {
			targets = loss.Targets[i]
		}
		for p, id := range targets {
			if id >= 0 && (loss.Counted == nil || loss.Counted[i][p+1]) {
				h.position, h.target, from = append(h.position, g.b.start[i]+p), append(h.target, id), append(from, p)
			}
		}
	}
	if len(h.position) == 0 {
		return fmt.Errorf("engine: none of the %d windows has a prediction that counts", len(windows))
	}
	if loss.Predictions < 0 {
		return fmt.Errorf("engine: a loss over %d predictions", loss.Predictions)
	}
	h.divisor = float64(cmp.Or(loss.Predictions, len(h.position)))
	h.nll, h.kl = h.mix/h.divisor, (1-h.mix)*h.temperature/h.divisor
	h.splitBlocks()
	if !h.hasTeacher {
		return nil
	}
	return h.copyTeacher(loss.Teacher, from)
}

func (l Loss) checkTargets(windows [][]int32, vocab int) error {
	fit := func(targets, window []int32) bool {
		return len(targets) == len(window) && int(slices.Max(targets)) < vocab
	}
	switch {
	case l.Targets == nil:
	case l.Counted != nil || l.Teacher != nil:
		return errors.New("engine: a loss with Targets can have neither Counted nor a Teacher")
	case !slices.EqualFunc(l.Targets, windows, fit):
		return errors.New("engine: Targets needs a token of the vocabulary, or -1, for each position of each window")
	}
	return nil
}

// splitBlocks splits the predictions into row blocks.
func (h *headBackward) splitBlocks() {
	n := len(h.position)
	each := h.g.m.blockSize(n)
	h.blocks = h.blocks[:0]
	for at := 0; at < n; at += each {
		h.blocks = append(h.blocks, rowBlock{row: at, n: min(each, n-at)})
	}
	for _, s := range []*[]logSum{&h.sums, &h.scaledSums, &h.teacherSums} {
		*s = grow(*s, n)
		clear(*s)
	}
	for _, x := range []*[]float64{&h.lse, &h.scaledLSE, &h.teacherLSE, &h.logit, &h.gap} {
		*x = grow(*x, n)
		clear(*x)
	}
}

// copyTeacher copies the teacher's states for the predictions; from holds the position of each in
// its window.
func (h *headBackward) copyTeacher(t *Teacher, from []int) error {
	m := h.g.m
	taught, err := m.taught(t, h.g.b.windows)
	if err != nil {
		return err
	}
	h.taughtBy, h.choice.ignored = taught.head, taught.head.ignored
	h.teacher = m.rows(&h.memory, len(from), m.config.Hidden)
	window := 0
	for k, p := range from {
		for h.g.b.start[window]+p != h.position[k] {
			window++
		}
		src := taught.windows[window].from(p)
		ld := h.teacher.ld
		if h.teacher.f32 != nil {
			copy(h.teacher.f32[k*ld:][:m.config.Hidden], src.hidden.f32)
		} else {
			copy(h.teacher.bf16[k*ld:][:ceil(m.config.Hidden, depthBF16)], src.hidden.bf16)
		}
		h.teacherLSE[k] = src.lse[0]
	}
	return nil
}

// each runs f for every block of predictions.
func (h *headBackward) each(f func(r rowBlock, s *scratch)) error {
	return h.g.m.runUntil(h.g.ctx, len(h.blocks), func(i int, s *scratch) { f(h.blocks[i], s) })
}

// run computes the loss and, with down, its gradient with respect to the residual stream. Without
// down only the loss and the head's gradient are needed.
func (h *headBackward) run(down bool) (LossValue, error) {
	g, hidden := h.g, h.g.m.config.Hidden
	h.hidden.reset(len(h.position), hidden)
	h.grad.reset(len(h.position), hidden)
	err := h.each(func(r rowBlock, _ *scratch) {
		for i := r.row; i < r.row+r.n; i++ {
			if g.m.norm.apply(h.hidden.row(i), g.b.x[h.position[i]*hidden:][:hidden]); h.choice.inputs != nil {
				h.choice.inputs.Round(h.hidden.row(i))
			}
		}
	})
	if err != nil {
		return LossValue{}, err
	}
	if h.probe {
		if err := h.runProbe(); err != nil {
			return LossValue{}, err
		}
		return LossValue{}, h.normGrad()
	}
	first, backward := h.sum, false
	if !h.hasTeacher && (down || h.draw != 0) {
		first, backward = h.online, true
	}
	if err := h.pass(backward, h.hasTeacher && h.temperature != 1, first); err != nil {
		return LossValue{}, err
	}
	for k := range h.position {
		h.lse[k] = h.sums[k].value()
		h.scaledLSE[k] = h.lse[k]
		if h.hasTeacher && h.temperature != 1 {
			h.scaledLSE[k], h.teacherLSE[k] = h.scaledSums[k].value(), h.teacherSums[k].value()
		}
	}
	if h.hasTeacher {
		err = h.pass(true, true, h.addGrad)
	} else if down {
		err = h.each(h.finishOnline)
	}
	if err != nil {
		return LossValue{}, err
	}
	v := LossValue{Counted: len(h.position), Windows: make([]WindowScore, len(g.b.windows))}
	v.Greedy = slices.Repeat([]bool{true}, len(v.Windows))
	window := 0
	for k, at := range h.position {
		for at >= g.b.start[window]+len(g.b.windows[window]) {
			window++
		}
		w, nll, kl := &v.Windows[window], h.lse[k]-h.logit[k], 0.0
		if h.hasTeacher {
			kl = float64(h.temperature*h.temperature) * (h.gap[k] + h.scaledLSE[k] - h.teacherLSE[k])
		}
		v.Greedy[window] = v.Greedy[window] && h.logit[k] >= h.sums[k].max
		w.Tokens++
		w.NLL += nll
		w.KL += kl
		v.NLL += nll / h.divisor
		v.KL += kl / h.divisor
	}
	v.Loss = float64(h.mix*v.NLL) + float64((1-h.mix)*v.KL)
	if !finite(v.NLL) || !finite(v.KL) {
		return LossValue{}, fault.NotFinite("engine: the loss is NaN or infinite")
	}
	if !down {
		h.inputGrad.reset(0, hidden)
		return v, nil
	}
	return v, h.normGrad()
}

// normGrad propagates the gradient of the normed hidden states to the residual stream.
func (h *headBackward) normGrad() error {
	g, hidden := h.g, h.g.m.config.Hidden
	g.dy.clear()
	h.inputGrad.reset(h.grad.n, hidden)
	copy(h.inputGrad.data, h.grad.data)
	norm := &g.m.norm
	if norm.bias != nil {
		h.bias.reset(len(h.position), hidden)
	}
	err := h.each(func(r rowBlock, s *scratch) {
		for i := r.row; i < r.row+r.n; i++ {
			if norm.bias != nil {
				copy(h.bias.row(i), h.grad.row(i))
			}
			at := h.position[i]
			norm.grad(g.dy.row(at), h.grad.row(i), g.b.x[at*hidden:][:hidden], &s.back)
		}
	})
	if err == nil && !g.dy.finite() {
		err = fault.NotFinite("engine: the gradient of the input of %s is NaN or infinite", norm.name)
	}
	return err
}

// emit passes the gradients of the last norm and of an untied head to the sink.
func (h *headBackward) emit() error {
	g, c := h.g, h.g.m.config
	if name := h.choice.name; !c.TieEmbeddings && g.want(name) {
		if err := g.emit(name, h.hidden.n, c.Vocab, c.Hidden, h); err != nil {
			return err
		}
	}
	if divisor := g.m.config.LogitDivisor; divisor != 0 { // Load has folded it into the norm's weights.
		kernel.Scale(h.grad.data, float32(1/divisor))
	}
	return g.emitNorm(&g.m.norm, &h.grad, &h.bias)
}
