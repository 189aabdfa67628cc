package price

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Windows of the calibration text for the costs of levels, and how many of them have their gradient
// computed at a time.
const (
	WholeWindows = 16
	costBatch    = 4
)

// scoredTogether is how many levels are scored alone in one call. It bounds the memory for their
// weights.
const scoredTogether = 16

// Text is a batch of windows for the costs of levels.
type Text struct {
	corpus.Windows
	Digest string // under which a bank has the costs
}

// Texts returns the run's bank and the texts for the costs of levels, spread over the
// calibration text.
func Texts(h *host.Host, r *rundir.Run) (*bank.Bank, []Text, error) {
	all, err := r.Windows(rundir.PartCalibration)
	if err != nil {
		return nil, nil, err
	}
	var texts []Text
	m, numerics := methodOf(r), r.Prepared.ComputedBy()
	if m.gradients { // the engine computes them, whatever scores the candidates
		numerics = r.Prepared.Numerics
	}
	if r.Prepared.AsLlamaCpp { // each module has the costs of its inputs too
		numerics += " as llama.cpp"
	}
	for part := range slices.Chunk(all.Spread(m.windows), m.batch) {
		batch := all.Pick(part)
		about := m.version + " " + numerics
		if batch.Counted != nil {
			about += fmt.Sprint(batch.Answers())
		}
		texts = append(texts, Text{batch, durable.Digest([]byte(about), batch.Encode())[:16]})
	}
	b, err := h.Bank(r)
	return b, texts, err
}

// predictionsOf returns the number of positions of some texts whose predictions count.
func predictionsOf(r *rundir.Run, texts []Text) (n int) {
	for _, text := range texts {
		if text.Counted == nil {
			n += text.Len() * (r.Prepared.SeqLen - 1)
		}
		for _, answer := range text.Answers() {
			n += answer[1] - answer[0]
		}
	}
	return n
}

// Missing returns the batches whose costs of levels the bank lacks, one range for each
// concurrent evaluation.
func Missing(h *host.Host, r *rundir.Run) ([][2]int, error) {
	if !r.Job.NeedsCosts() {
		return nil, nil
	}
	b, texts, err := Texts(h, r)
	if err != nil {
		return nil, err
	}
	c := costMeasurer{run: r, bank: b, levels: methodOf(r).levels(r)}
	var lacks []int
	for i, text := range texts {
		if missing, err := c.missing(text); err != nil {
			return nil, err
		} else if target, err := uncorrected(r, b, text); err != nil {
			return nil, err
		} else if len(missing) > 0 || target != nil {
			lacks = append(lacks, i)
		}
	}
	return host.Ranges(lacks, h.Workers(r)), nil
}

// Measure measures the prices that the run's bank lacks on the batches [from,to) of [Texts], and
// stores them there.
func Measure(ctx context.Context, h *host.Host, r *rundir.Run, from, to int, report payload.Reporter) (payload.MeasureCostsResult, error) {
	began := time.Now()
	var out payload.MeasureCostsResult
	b, texts, err := Texts(h, r)
	if err != nil {
		return out, err
	}
	s, err := h.Slot(ctx, r)
	if err != nil {
		return out, err
	}
	defer h.Pool.Release(s)
	if methodOf(r).gradients {
		if s, err = h.Pool.Differentiable(s); err != nil {
			return out, err
		}
	}
	c := costMeasurer{run: r, slot: s, bank: b, report: report, levels: methodOf(r).levels(r)}
	c.progress = payload.Progress{Total: int64(to-from) * measurements(r, c.levels), Unit: "measurements"}
	if r.Prepared.OnDemand() {
		if c.sampler, err = NewSampler(h, r); err != nil {
			return out, err
		}
	}
	for _, text := range texts[from:to] {
		if err := c.measure(ctx, text); err != nil {
			return out, err
		}
	}
	out.Levels, out.Seconds = c.measured, time.Since(began).Seconds()
	return out, nil
}

// costMeasurer measures the costs of levels.
type costMeasurer struct {
	run      *rundir.Run
	slot     *evaluator.Slot
	bank     *bank.Bank
	sampler  *Sampler                 // nil: whole levels are priced
	levels   map[string][]level.Level // by module
	report   payload.Reporter
	progress payload.Progress
	measured int
}

// missing returns the levels whose costs the bank lacks on a text, by module.
func (c *costMeasurer) missing(text Text) (map[string][]level.Level, error) {
	lacks := map[string][]level.Level{}
	for module, levels := range c.levels {
		have, err := c.bank.Costs(text.Digest, module)
		if err != nil {
			return nil, err
		}
		for _, l := range levels {
			if _, ok := have[l.String()]; !ok {
				lacks[module] = append(lacks[module], l)
			}
		}
	}
	return lacks, nil
}

// measure measures the costs that the bank lacks on a batch of windows.
func (c *costMeasurer) measure(ctx context.Context, text Text) error {
	lacks, err := c.missing(text)
	if err != nil {
		return err
	}
	if byGroups(c.run) && len(lacks) > 0 {
		return c.scoreGroups(ctx, text)
	}
	c.progress.Done += measurements(c.run, c.levels) - measurements(c.run, lacks)
	if err := c.score(ctx, text, lacks); err != nil {
		return err
	}
	if err := c.correct(ctx, text); err != nil {
		return err
	}
	if maps.DeleteFunc(lacks, func(unit string, _ []level.Level) bool { return scoredAlone(c.run, unit) }); len(lacks) == 0 {
		return nil
	}
	c.progress.Note = "computing gradients"
	c.report(c.progress)
	loss := evaluator.Loss{Predictions: 1, Counted: text.Counted, Draw: 1 + uint64(text.Numbers[0])}
	want := func(module string) bool { return lacks[module] != nil }
	_, err = c.slot.Gradient(ctx, text.Tokens, nil, loss, want, func(module string, g evaluator.Gradient) error {
		c.progress.Note = module
		c.report(c.progress)
		costs, err := c.changes(module, g, lacks[module])
		if err != nil {
			return err
		}
		if err := checkFinite(module, costs); err != nil {
			return err
		}
		c.progress.Done++
		c.measured += len(costs)
		return c.bank.PutCosts(text.Digest, module, costs)
	})
	return err
}

// checkFinite returns an error if a cost of a module has overflowed.
func checkFinite(module string, costs map[string]bank.Cost) error {
	for _, c := range costs {
		sum := c.Error
		for _, x := range c.Segments {
			sum += float64(x)
		}
		if math.IsNaN(sum) || math.IsInf(sum, 0) {
			return fault.NotFinite("the quantization error of %s is not finite: its weights, inputs or "+
				"gradients are too large for float32, so the model's file may be damaged", module)
		}
	}
	return nil
}

// changes returns the costs of levels of a module, given a gradient.
func (c *costMeasurer) changes(module string, g evaluator.Gradient, levels []level.Level) (map[string]bank.Cost, error) {
	if c.sampler != nil {
		return c.sampler.changes(c.slot.Checkpoint, module, g, levels)
	}
	base, made, err := replacements(c.slot, c.bank, module, levels)
	if err != nil {
		return nil, err
	}
	changes, err := g.Changes(base, made)
	if err != nil {
		return nil, err
	}
	costs := map[string]bank.Cost{}
	for i, l := range levels {
		costs[l.String()] = bank.Cost{Segments: changes[i].Segments, Error: changes[i].Error}
	}
	return costs, nil
}

// scoredAlone reports whether a unit's levels are scored one at a time. Sub-blocks always are,
// because a gradient says little about dropping one; so is everything if the evaluator has no
// gradients.
func scoredAlone(r *rundir.Run, unit string) bool {
	return !isModule(unit) || !methodOf(r).gradients
}

// score measures the KL divergence that each missing level of a unit causes alone, on the first
// window of a batch.
func (c *costMeasurer) score(ctx context.Context, text Text, lacks map[string][]level.Level) error {
	var units, names []string
	var levels []level.Assignment
	for _, unit := range slices.Sorted(maps.Keys(lacks)) {
		if !scoredAlone(c.run, unit) {
			continue
		}
		for _, l := range lacks[unit] {
			units, names, levels = append(units, unit), append(names, l.String()), append(levels, level.Assignment{unit: l})
		}
	}
	if len(levels) == 0 {
		return nil
	}
	windows := methodOf(c.run).scoredWindows(text)
	teacher, err := c.slot.Teach(ctx, windows, nil, func(int) { c.report(c.progress) }) // the model itself, whatever the run's teacher
	if err != nil {
		return err
	}
	for from := 0; from < len(levels); from += scoredTogether {
		to := min(from+scoredTogether, len(levels))
		variants, err := c.slot.Variants(levels[from:to], c.bank)
		if err != nil {
			return err
		}
		first := c.progress.Done
		outcomes, err := c.slot.Score(ctx, windows, teacher, variants, func(done int) {
			c.progress.Done = first + int64(done)
			c.report(c.progress)
		})
		if err != nil {
			return err
		}
		for i, o := range outcomes {
			cost := bank.Cost{KL: c.meanKL(o)}
			if err := c.bank.PutCosts(text.Digest, units[from+i], map[string]bank.Cost{names[from+i]: cost}); err != nil {
				return err
			}
			c.measured++
		}
	}
	return nil
}

// measurements returns the number of measurements on a batch that the costs of levels take: the
// levels of a module share one, those that are scored alone have one each.
func measurements(r *rundir.Run, levels map[string][]level.Level) (n int64) {
	for unit, some := range levels {
		if scoredAlone(r, unit) {
			n += int64(len(some))
		} else {
			n++
		}
	}
	return n
}

// isModule reports whether a unit is a module and not a sub-block.
func isModule(unit string) bool { return !model.IsSubBlock(unit) }

// LevelWeights returns the weights of a module at some levels.
func LevelWeights(s *evaluator.Slot, b *bank.Bank, module string, levels []level.Level) (weights []model.Weights, err error) {
	_, made, err := replacements(s, b, module, levels)
	for _, l := range made {
		weights = append(weights, l.Weights)
	}
	return weights, err
}

// replacements returns the dense weights of a module and some levels from the bank.
func replacements(s *evaluator.Slot, b *bank.Bank, module string, levels []level.Level) (dense model.Weights, out []model.Replacement, err error) {
	if dense, err = model.Dense(s.Checkpoint, module); err != nil {
		return nil, nil, err
	}
	for _, l := range levels {
		made := model.Replacement{Name: l.String()}
		switch {
		case l.Dense():
			made.Weights = dense
		case l != level.Drop:
			if made.Weights, err = b.Weights(module, l.Weights().String()); err != nil {
				return nil, nil, err
			}
		}
		made.Inputs = l.Inputs(made.Weights)
		out = append(out, made)
	}
	return dense, out, nil
}
