package price

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// samplesDir is the folder of a bank that holds the samples of levels: a bank of matrices that have
// some rows only.
const samplesDir = "samples"

// Sampler gives the sampled rows of the levels that price a module.
type Sampler struct {
	run      *rundir.Run
	bank     *bank.Bank // of whole levels, most of which serve as well: see [Sampler.hasWhole]
	samples  *bank.Bank
	texts    []Text
	text     [][]int32 // the windows of all texts
	pricings map[string]pricing
	squares  map[string][][]float64 // of inputs, from an importance file; see [inputs.parseImatrix]
}

// NewSampler opens the samples of a run whose levels are built on demand.
func NewSampler(h *host.Host, r *rundir.Run) (*Sampler, error) {
	b, texts, err := Texts(h, r)
	if err != nil {
		return nil, err
	}
	s := &Sampler{run: r, bank: b, texts: texts, pricings: pricings(r)}
	for _, text := range texts {
		s.text = append(s.text, text.Tokens...)
	}
	s.samples, err = openSamples(h, r)
	return s, err
}

// openSamples opens the bank of a run's samples. Runs with different methods can share their levels,
// but they sample different rows, so each method after the first gets a directory of its own.
func openSamples(h *host.Host, r *rundir.Run) (*bank.Bank, error) {
	header := *r.Prepared.Bank
	header.Operators = r.Prepared.Prices + " " + header.Operators
	dir := filepath.Join(r.BankDir(), samplesDir)
	b, err := h.OpenBank(dir, header)
	if errors.Is(err, bank.ErrOtherBuild) || err == nil && b.Header().Operators != header.Operators {
		return h.OpenBank(dir+"-"+header.ID(), header)
	}
	return b, err
}

// Offer gives the store the samples, or the whole levels that serve in their place.
func (s *Sampler) Offer() error {
	for module, p := range s.pricings {
		for _, l := range p.levels {
			if s.samples.Has(module, l.String()) {
				continue
			}
			if err := s.bank.Offer(module, l.String()); err != nil {
				return err
			}
		}
	}
	return s.samples.OfferAll()
}

// RowCount returns the number of rows in the sample of a module.
func (s *Sampler) RowCount(dense model.Weights, module string) int {
	return len(s.rows(dense, module).rows)
}

// Lacks returns the levels of a module whose sampled rows must be built with calibration before the
// module can be priced.
func (s *Sampler) Lacks(module string) (out []level.Level) {
	for _, l := range s.pricings[module].levels {
		if name := l.String(); l.Calibrated() && !s.hasWhole(module, l) && !s.samples.Has(module, name) {
			out = append(out, l)
		}
	}
	return out
}

// hasWhole reports whether the bank has a whole level whose rows equal those of its sample.
func (s *Sampler) hasWhole(module string, l level.Level) bool {
	differs := s.run.Prepared.Experts == builder.LateScalesVersion && isStack(module) && l.Calibrated()
	return !differs && s.bank.Has(module, l.String())
}

func isStack(module string) bool { return strings.Contains(module, "_exps.") }

// weights returns the sampled rows of the dense weights of a module and of a level.
func (s *Sampler) weights(l level.Level, module string, base *model.Matrix, rows []int) (model.Weights, error) {
	if whole, err := s.bank.Weights(module, l.String()); err == nil && s.hasWhole(module, l) {
		return model.RowsAt(whole, rows), nil
	}
	if l.Calibrated() {
		return s.samples.Weights(module, l.String())
	}
	return l.Build(base.Data, base.Rows, base.Cols, nil)
}

// MissingSamples returns the ranges of blocks with modules whose samples or peaks the bank lacks.
func MissingSamples(h *host.Host, r *rundir.Run, c model.Config) ([][2]int, error) {
	if !r.Prepared.OnDemand() {
		return nil, nil
	}
	s, err := NewSampler(h, r)
	if err != nil {
		return nil, err
	}
	var blocks []int
	for _, m := range c.Matrices() {
		if s.pricings[m.Name].base.Dense() || slices.Contains(blocks, r.BlockOf(m.Name)) {
			continue
		}
		if lacks, err := s.unpriced(m.Name); err != nil {
			return nil, err
		} else if lacks {
			blocks = append(blocks, r.BlockOf(m.Name))
		}
	}
	blocks, err = r.WithoutPeaks(s.bank, c, blocks) // in order: tied embeddings belong to the last block
	return host.Ranges(blocks, h.Workers(r)), err
}

// unpriced reports whether a module has prices to be measured for which samples must be built.
func (s *Sampler) unpriced(module string) (bool, error) {
	if !methodOf(s.run).gradients {
		known, err := s.bank.Costs(errorsText(s.run), module)
		if bySingles(s.run) {
			return len(known) == 0, err
		}
		unknown := func(l level.Level) bool { _, ok := known[l.String()]; return !ok }
		return slices.ContainsFunc(s.pricings[module].levels, unknown), err
	}
	lacks := s.Lacks(module)
	for _, text := range s.texts {
		priced, err := s.bank.Costs(text.Digest, module)
		if err != nil || slices.ContainsFunc(lacks, func(l level.Level) bool { _, ok := priced[l.String()]; return !ok }) {
			return true, err
		}
	}
	return false, nil
}

// BuildSamples builds the samples that the bank lacks for modules in the blocks [from,to), given
// the Gram matrices of a block at a time or, if squares is not nil, those squares.
func BuildSamples(h *host.Host, r *rundir.Run, b *builder.Builder, squares map[string][][]float64) (func(ctx context.Context, grams []evaluator.Gram, note func(string)) error, error) {
	s, err := NewSampler(h, r)
	if err != nil {
		return nil, err
	}
	s.squares = squares
	b.Bank, b.Aliases = s.samples, false
	b.Sample = func(module string, dense model.Weights) []int { return s.rows(dense, module).rows }
	return func(ctx context.Context, grams []evaluator.Gram, note func(string)) error {
		need := map[string][]level.Level{}
		for _, g := range grams {
			for _, module := range g.Modules {
				need[module] = s.Lacks(module)
			}
		}
		if err := b.Block(ctx, need, grams, note); err != nil || methodOf(r).gradients {
			return err
		}
		for _, g := range grams {
			for _, module := range g.Modules {
				if err := s.putErrors(b.Checkpoint, g, module); err != nil {
					return err
				}
			}
		}
		return nil
	}, nil
}

// rows returns the sample of a module of a checkpoint.
func (s *Sampler) rows(dense model.Weights, module string) rowSample {
	rows, _ := dense.Shape()
	switch singles := bySingles(s.run); {
	case !model.IsInBlock(module), !singles && module == model.PerLayerEmbedding:
		return tokenSample(module, rows, s.text)
	case !singles && isStack(module):
		return blockSample(module, rows, stackSamples*SampleRows)
	}
	return blockSample(module, rows, SampleRows)
}

// changes prices levels of a module by a gradient: their rows in the sample, each as often as the
// matrix has rows like it.
func (s *Sampler) changes(ck *model.Checkpoint, module string, g evaluator.Gradient, levels []level.Level) (map[string]bank.Cost, error) {
	dense, err := model.Dense(ck, module)
	if err != nil {
		return nil, err
	}
	sample := s.rows(dense, module)
	base := model.Decode(model.RowsAt(dense, sample.rows))
	weights := make([]model.Weights, len(levels))
	for i, l := range levels {
		if weights[i], err = s.weights(l, module, base, sample.rows); err != nil {
			if errors.Is(err, bank.ErrNotFound) {
				err = fault.Mark(fault.ErrDamaged, err)
			}
			return nil, err
		}
	}
	changes, err := g.RowChanges(sample.rows, base, weights)
	if err != nil {
		return nil, err
	}
	out := map[string]bank.Cost{}
	for i, l := range levels {
		out[l.String()] = sample.cost(changes[i])
	}
	if s.run.Prepared.AsLlamaCpp {
		return out, addInputCosts(out, g.(evaluator.InputGradient), sample.rows, base, s.bank.Header().Rotation)
	}
	return out, nil
}
