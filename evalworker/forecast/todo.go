package forecast

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// todo is the work until a run has its first answer, as far as its bank lacks the results.
type todo struct {
	passes       int                // of the calibration text through the model
	factors      map[int]int        // how many inputs are factored, by their number of columns
	rows         map[levelWidth]int // how many rows are built
	gradients    int                // windows that are run forward and back
	scores       int                // levels of sub-blocks that are scored one by one on a window
	scoredTokens int                // that are run through the whole model in place of gradients
	bytes        int64              // that are stored
	most         int64              // that are stored if the search asks for every level
}

// levelWidth is a level of matrices with so many columns: their rows take about the same time each.
type levelWidth struct {
	level level.Level
	cols  int
	// Of experts: see [level.Factor].
	brief, sweepOnly, lateScales bool
}

// todoOf returns what is left to do for a run that has no folder yet. need has the levels that may
// come from its bank, by module.
func todoOf(h *host.Host, r *rundir.Run, s *evaluator.Slot, need map[string][]level.Level) (todo, error) {
	p := planner{bench: h, run: r, slot: s}
	p.factors, p.rows = map[int]int{}, map[levelWidth]int{}
	if r.Prepared.Bank == nil {
		return p.todo, nil
	}
	p.keep = r.Prepared.OnDemand() && builder.KeepsInputs(r.BankDir(), r.Prepared.Edition(), s.Config())
	if _, err := os.Stat(r.BankDir()); r.Job.Bank == "" || errors.Is(err, fs.ErrNotExist) {
		// An empty bank elsewhere lacks the same, and the disk stays as it is.
		empty, err := os.MkdirTemp("", "paretopress-")
		if err != nil {
			return p.todo, err
		}
		defer func() { _ = durable.RemoveAll(empty) }()
		r.Job.Bank = empty
	}
	var err error
	if p.bank, err = h.Bank(r); err != nil {
		return p.todo, err
	}
	for block := range s.Config().Layers + 1 {
		p.stored = append(p.stored, r.Prepared.OnDemand() && p.bank.HasInputs(block))
	}
	if !r.Prepared.OnDemand() {
		if _, err = p.price(nil); err == nil {
			err = p.build(p.absent(need), nil)
		}
		p.most = p.bytes
		return p.todo, err
	}
	return p.todo, p.sampled(need)
}

// planner adds up what is to be done.
type planner struct {
	todo
	bench  *host.Host
	run    *rundir.Run
	slot   *evaluator.Slot
	bank   *bank.Bank
	keep   bool   // the Gram matrices of inputs stay in the bank
	stored []bool // blocks whose Gram matrices it has
}

// sampled adds what is to be done for a run whose levels are priced by samples: these, their
// prices, and the levels of the first answers.
func (p *planner) sampled(need map[string][]level.Level) error {
	r := p.run
	samples, err := price.NewSampler(p.bench, r)
	if err != nil {
		return err
	}
	blocks, err := price.MissingSamples(p.bench, r, p.slot.Config())
	if err != nil {
		return err
	}
	lacks := map[string][]level.Level{}
	for module := range need {
		for _, some := range blocks {
			if at := r.BlockOf(module); some[0] <= at && at < some[1] {
				lacks[module] = samples.Lacks(module)
			}
		}
	}
	if err := p.build(lacks, samples); err != nil {
		return err
	}
	priced, err := p.price(samples)
	if err != nil {
		return err
	}
	first, err := p.first(priced && len(blocks) == 0)
	if err != nil {
		return err
	}
	var trials []search.Trial
	files := int64(0)
	for _, c := range first {
		trials = append(trials, search.Trial{Candidate: c})
		if len(r.Job.Files()) > 0 {
			files += r.Space.Bytes(c)
		}
	}
	picked, err := r.NeededFor(trials)
	if err != nil {
		return err
	}
	every := *p // of which the bytes count only
	every.factors, every.rows, every.stored = map[int]int{}, map[levelWidth]int{}, slices.Clone(p.stored)
	if err := every.build(p.absent(need), nil); err != nil {
		return err
	}
	err = p.build(p.absent(picked), nil)
	p.bytes += files
	p.most = max(every.bytes+files, p.bytes)
	return err
}

// absent returns the needed levels that the bank lacks.
func (p *planner) absent(need map[string][]level.Level) map[string][]level.Level {
	lacks := map[string][]level.Level{}
	for module, levels := range need {
		for _, l := range levels {
			if !p.bank.Has(module, l.String()) {
				lacks[module] = append(lacks[module], l)
			}
		}
	}
	return lacks
}

// first returns the first answers of the run, if the bank has the prices of all levels, or others
// of their sizes.
func (p *planner) first(priced bool) (first []search.Candidate, err error) {
	r := p.run
	if priced {
		if r.Costs, err = price.Table(p.bench, r); err != nil {
			return nil, err
		}
		return r.Cheapest()
	}
	for _, t := range r.Targets() {
		some, err := r.Space.RandomCandidates(t, 1, 0)
		if err != nil {
			return nil, err
		}
		first = append(first, r.Space.Uniform(some[0]))
	}
	if len(first) == 0 {
		all := r.Space.UniformLevels()
		first = all[len(all)/2:][:min(1, len(all))]
	}
	return first, nil
}

// price adds the costs of levels that the bank lacks, and reports whether it has all of them.
func (p *planner) price(samples *price.Sampler) (priced bool, err error) {
	left, err := price.WorkLeft(p.bench, p.run, p.slot.Checkpoint, samples)
	p.gradients, p.scores, p.bytes = p.gradients+left.Gradients, p.scores+left.Scores, p.bytes+left.Bytes
	p.scoredTokens += left.Tokens
	return left.Gradients == 0 && left.Tokens == 0, err
}

// build adds a round in which some levels are built: all of their rows, or the sampled ones.
func (p *planner) build(levels map[string][]level.Level, samples *price.Sampler) error {
	c := p.slot.Config()
	modules := map[string]model.Module{} // without embeddings and head
	for _, m := range c.BranchModules() {
		modules[m.Name] = m
	}
	factored, pass := map[inputOrder]bool{}, false
	for module, all := range levels {
		dense, err := model.Dense(p.slot.Checkpoint, module)
		if err != nil {
			return err
		}
		rows, cols := dense.Shape()
		if samples != nil && len(all) > 0 {
			rows = samples.RowCount(dense, module)
		}
		stack := p.run.Prepared.Experts != "" && modules[module].Count > 1
		late := stack && p.run.Prepared.Experts == builder.LateScalesVersion
		own := stack && evaluator.HasOwnGrams(c.Experts, cols, p.tokens()) && (!late || samples == nil)
		plain := stack && modules[module].Last() && !own
		for _, l := range all {
			if l.Imported() {
				continue
			}
			if plain {
				l = builder.WithoutFeedback(l)
			} else if late {
				l = builder.WithoutDescent(l)
			}
			p.rows[levelWidth{l, cols, stack, stack && !own, late}] += rows
			p.bytes += l.Bytes(rows, cols)
			pass = pass || !p.stored[min(p.run.BlockOf(module), c.Layers)]
			if !l.Calibrated() || plain || p.run.Prepared.Imatrix != "" {
				continue
			}
			if o := (inputOrder{modules[module].Input, l.OrdersInputs()}); !factored[o] {
				factored[o] = true
				if p.factors[cols]++; own {
					p.factors[cols] += c.Experts.Count - 1
				}
			}
		}
	}
	if !pass || p.run.Prepared.Imatrix != "" {
		return nil
	}
	p.passes++
	if p.keep {
		p.bytes += builder.InputBytes(p.run.Prepared.Edition(), c) + builder.ExpertInputBytes(c, p.tokens())
		for i := range p.stored {
			p.stored[i] = true
		}
	}
	return nil
}

// tokens returns the number of tokens that the run calibrates on.
func (p *planner) tokens() int { return p.run.Text.Calibration.Len() * p.run.Prepared.SeqLen }

// inputOrder is an input of modules with an order of its columns: sorted by size, or as stored.
type inputOrder struct {
	input  string
	sorted bool
}
