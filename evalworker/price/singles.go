package price

import (
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Without gradients, each matrix has a KL divergence at one level, which counts for its other
// levels in proportion to the output errors of sampled rows. That KL divergence comes from
// [estimateByGroups]. A run of [singlesVersion] scores each matrix alone instead, without
// calibration. Below 3 bits per weight, it also scores a coarse level: see [tightTarget].

// singleTokens is the number of tokens on which a matrix is scored alone.
const singleTokens = 128

// errorsText returns the key in a bank's costs for the calibration text, which all errors of
// outputs are summed over.
func errorsText(r *rundir.Run) string {
	return durable.Digest([]byte(r.Prepared.Prices + " errors"))[:16]
}

// prohibitive is the price, in nats, of rounding a matrix that llama.cpp does not use for a text:
// nobody knows what it does.
const prohibitive = 1e3

// scoredAt returns the levels at which a module is scored, with or without its coarse one.
func (p pricing) scoredAt(coarse bool) []level.Level {
	if coarse {
		return p.scored
	}
	return p.scored[:1]
}

// errors returns the levels of a module whose errors of outputs price it.
func (p pricing) errors() []level.Level {
	if p.base.Dense() {
		return nil
	}
	out := slices.Clone(p.levels)
	for _, l := range p.scored {
		if !slices.Contains(out, l) {
			out = append(out, l)
		}
	}
	return out
}

// putErrors stores the errors of the outputs of a module at its priced levels, given what is known
// of its inputs; of embeddings, which have none, how often the text has each row.
func (s *Sampler) putErrors(ck *model.Checkpoint, g evaluator.Gram, module string) error {
	levels := s.pricings[module].errors()
	if len(levels) == 0 {
		return nil
	}
	dense, err := model.Dense(ck, module)
	if err != nil {
		return err
	}
	sample := s.rows(dense, module)
	base := model.Decode(model.RowsAt(dense, sample.rows))
	counts := sample.counts
	var inputs []float64 // mean squares, where no more is known
	if all := s.squares[module]; all != nil {
		inputs = builder.MeanInputs(all)
	} else if g.Sum == nil {
		counts = s.occurrences(sample)
	}
	costs := map[string]bank.Cost{}
	if byGroups(s.run) {
		squares := inputs
		if g.Sum != nil {
			squares = g.Squares()
		}
		addInputErrors(costs, squares, base, counts)
	}
	for _, l := range levels {
		w, err := s.weights(l, module, base, sample.rows)
		if err != nil {
			return err
		}
		delta := model.Decode(w)
		for i, v := range delta.Data {
			delta.Data[i] = base.Data[i] - v
			if inputs != nil {
				delta.Data[i] *= float32(math.Sqrt(inputs[i%delta.Cols]))
			}
		}
		costs[l.String()] = bank.Cost{Error: productError(g.Sum, delta, counts)}
	}
	if err := checkFinite(module, costs); err != nil {
		return err
	}
	return s.bank.PutCosts(errorsText(s.run), module, costs)
}

// occurrences returns how often the text has the tokens of the rows in a sample, at least a little.
func (s *Sampler) occurrences(sample rowSample) []float64 {
	n := map[int]float64{}
	for _, window := range s.text {
		for _, id := range window {
			n[int(id)]++
		}
	}
	out := make([]float64, len(sample.rows))
	for i, row := range sample.rows {
		out[i] = max(n[row], 0.01*sample.counts[i])
	}
	return out
}

// productError returns the sum over the rows d of delta of d·gram·dᵀ, each counted as often as
// counts say. No gram stands for inputs that are not correlated.
func productError(gram []float32, delta *model.Matrix, counts []float64) (sum float64) {
	const width, tile = kernel.PanelWidth, 256
	cols := delta.Cols
	if gram == nil {
		for i, v := range delta.Data {
			sum += counts[i/cols] * float64(v) * float64(v)
		}
		return sum
	}
	all := kernel.NewPanels(delta.Rows, cols)
	all.Pack(0, delta.Data, delta.Rows)
	out := make([]float32, tile*width)
	for p := range all.Panels() {
		rows := all.View(p, p+1)
		for first := 0; first < cols; first += tile {
			n := min(tile, cols-first)
			kernel.MatMul(out, width, gram[first*cols:], cols, n, &rows, 0, 1, false)
			for i, v := range out[:n*width] {
				if row := p*width + i%width; row < delta.Rows {
					sum += counts[row] * float64(v) * float64(rows.Data[first*width+i])
				}
			}
		}
	}
	return sum
}

// singlesTable returns the costs of the levels of the space from the scores of single matrices.
func singlesTable(r *rundir.Run, b *bank.Bank, texts []Text) (*search.Table, error) {
	return singlePrices(r, b, texts[0], true)
}

// singlePrices returns the table of singlesTable with or without the corrections by whole mixes.
func singlePrices(r *rundir.Run, b *bank.Bank, text Text, corrected bool) (*search.Table, error) {
	all := pricings(r)
	errors, known := map[string][]float64{}, map[string][]priceTable{}
	stored := map[string]map[string]bank.Cost{}
	for _, u := range r.Space.Units {
		for _, module := range u.Parts() {
			costs, err := b.Costs(errorsText(r), module)
			if err != nil {
				return nil, err
			}
			stored[module] = costs
			for _, l := range u.Levels {
				errors[module] = append(errors[module], costs[l.Name].Error)
			}
			if p := all[module]; len(p.levels) > 1 && len(costs) > 0 {
				known[p.kind] = append(known[p.kind], priceTable{errors: errors[module]})
			}
		}
	}
	tight := tightTarget(r)
	t := &search.Table{Sampled: true, Alone: true}
	for at, u := range r.Space.Units {
		kl, sum := make([]float64, len(u.Levels)), make([]float64, len(u.Levels))
		for _, module := range u.Parts() {
			p := all[module]
			if p.base.Dense() {
				continue
			}
			single, err := readSingle(r, b, text, module, p, tight != nil)
			if err != nil {
				return nil, err
			}
			if corrected && tight != nil {
				factor, err := correction(r, b, text, *tight, module)
				if err != nil {
					return nil, err
				}
				single.kl *= factor
			}
			base := slices.Index(r.Levels[at], p.base)
			for i, l := range r.Levels[at] {
				e := errors[module][i]
				if !slices.Contains(p.levels, l) && !l.Dense() {
					e = errors[module][base] * meanRatio(known[p.kind], func(t priceTable) (float64, float64) { return t.errors[i], t.errors[base] })
				}
				sum[i] += e
				if by := l.KernelInputs(0); by != nil {
					e += stored[module][by.String()].Error
				}
				switch {
				case single.error > 0:
					kl[i] += single.at(e)
				case !l.Dense() && i > 0:
					kl[i] += prohibitive
				}
			}
		}
		t.AddPrices(kl, sum)
	}
	return t, t.Validate(r.Space)
}

// singleScore is the KL divergence that a matrix caused alone, with the error of its outputs, and
// the power of that error with which it grows.
type singleScore struct{ kl, error, power float64 }

func (s singleScore) at(e float64) float64 {
	if s.power == 1 {
		return s.kl * e / s.error
	}
	return s.kl * math.Pow(e/s.error, s.power)
}

// readSingle reads the scores of a module from the bank.
func readSingle(r *rundir.Run, b *bank.Bank, text Text, module string, p pricing, coarse bool) (singleScore, error) {
	var names []string // as the bank has them
	for _, l := range p.scoredAt(coarse) {
		names = append(names, l.String())
	}
	errors, err := b.Costs(errorsText(r), module)
	if err != nil {
		return singleScore{}, err
	}
	scores, err := b.Costs(text.Digest, module)
	if err != nil {
		return singleScore{}, err
	}
	for _, name := range names {
		if _, ok := scores[name]; !ok {
			return singleScore{}, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has no score of level %s of %s", b.Dir(), name, module))
		}
	}
	out := singleScore{kl: scores[names[0]].KL, error: errors[names[0]].Error, power: 1}
	if len(names) > 1 { // a bank of an earlier version lacks the second error
		if kl, e := scores[names[1]].KL, errors[names[1]].Error; kl > 0 && out.kl > 0 && out.error > 0 && e > 1.1*out.error {
			out.power = min(max(math.Log(kl/out.kl)/math.Log(e/out.error), 1), 1.5)
		}
	}
	return out, nil
}

// singleLevels returns the levels at which each module is scored alone.
func singleLevels(r *rundir.Run) map[string][]level.Level {
	levels, coarse := map[string][]level.Level{}, tightTarget(r) != nil
	for module, p := range pricings(r) {
		if len(p.levels) > 0 {
			levels[module] = p.scoredAt(coarse)
		}
	}
	return levels
}
