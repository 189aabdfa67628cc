package price

import (
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/builder"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// Samples: rows of embeddings and head beside the rows of the text's tokens, windows whose
// gradients price them, and rows of other matrices. For SmolLM2-135M, 64 rows pick mixes as good as
// all rows do, and 4 windows as good as 8 or 16 (KL 0.0292, 0.0288 and 0.0289 at 93.5 MB). All
// modules are priced at a calibrated level: prices by plain rounding, which would spare most blocks
// a factor, cost 11 % there.
const (
	sampleOtherWords   = 512
	SampleWindows      = 4
	firstSampleWindows = 8
)

// sampleSequenceTokens is the number of tokens whose gradients price the levels if the calibration
// data consists of token sequences. It equals SampleWindows windows of the default length.
const sampleSequenceTokens = 2048

// SampleRows is the number of sampled rows of a matrix in a block. Only tests change it, since
// their matrices have no more rows.
var SampleRows = 64

// pricing says how the levels of a module are priced.
type pricing struct {
	kind   string        // modules of a kind have the same levels, with the same ratios of prices
	base   level.Level   // the level that is priced in every module; dense: the module has no other
	scored []level.Level // without gradients, those whose KL divergence is measured; see [pricing.scoredAt]
	levels []level.Level // those that are priced in this one
}

// pricedBits is the size, in bits a weight, that the levels to be priced in every module are
// nearest to.
const pricedBits = 4.5

// coarseBits is the size, in bits a weight, that the coarse level of a module is nearest to.
const coarseBits = 2.6

// pricings returns how the levels of each module of a space are priced: all of them in three
// modules of a kind, spread over the depth of the model, and one in the others. How good another
// tool's levels are in one module says nothing of the next, so a module with any has all priced.
func pricings(r *rundir.Run) map[string]pricing {
	kinds := map[string][]string{} // modules by kind, in order
	out := map[string]pricing{}
	for i, u := range r.Space.Units {
		levels := slices.DeleteFunc(slices.Clone(r.Levels[i]), level.Level.Dense)
		base := nearestBits(u, r.Levels[i], pricedBits)
		scored := []level.Level{base}
		if bySingles(r) {
			scored = slices.Compact([]level.Level{base.Plain(), nearestBits(u, r.Levels[i], coarseBits).Plain()})
		}
		for _, module := range u.Parts() {
			name := module
			if !bySingles(r) { // That method has one kind for all tensors.
				name = strings.TrimSuffix(module, ".weight")
			}
			kind := name[strings.LastIndexByte(name, '.')+1:] + " " + fmt.Sprint(levels)
			kinds[kind] = append(kinds[kind], module)
			out[module] = pricing{kind: kind, base: base, scored: scored, levels: levels}
		}
	}
	for _, modules := range kinds {
		n := len(modules)
		if slices.ContainsFunc(out[modules[0]].levels, level.Level.Imported) {
			continue
		}
		for i, module := range modules {
			if p := out[module]; n > 3 && i != n/6 && i != n/2 && i != n*5/6 && !p.base.Dense() {
				p.levels = []level.Level{p.base}
				out[module] = p
			}
		}
	}
	return out
}

// nearestBits returns the level of a unit, dense ones apart, whose size is nearest to a number of
// bits a weight. A grid that the unit lies on costs nothing, so no other price follows from it.
func nearestBits(u search.Unit, levels []level.Level, bits float64) (nearest level.Level) {
	off := math.Inf(1)
	for i, l := range levels {
		if l.OnGrid() && len(levels) > 1 {
			continue
		}
		if d := math.Abs(8*float64(u.Levels[i].Bytes)/float64(u.Params) - bits); d < off && !l.Dense() {
			nearest, off = l, d
		}
	}
	return nearest
}

// rowSample is a sample of the rows of a matrix.
type rowSample struct {
	rows   []int     // ascending
	counts []float64 // how many rows of the matrix each stands for
	// together: the changes of all rows are added up, as where some of them have most of the
	// change. Otherwise each counts by itself, which is as good and takes fewer segments of text.
	together bool
}

// tokenSample returns the sample of embeddings or a head with the given number of rows. It holds
// the row of every token in the text, since these rows account for most of the change, and some
// other rows.
func tokenSample(module string, rows int, text [][]int32) rowSample {
	order := shuffled(module, rows)
	counts := map[int]float64{}
	for _, window := range text {
		for _, id := range window {
			counts[int(id)] = 1
		}
	}
	order = slices.DeleteFunc(order, func(row int) bool { return counts[row] > 0 })
	others := order[:min(len(order), sampleOtherWords)]
	for _, row := range others {
		counts[row] = float64(len(order)) / float64(len(others))
	}
	s := rowSample{together: true}
	for row := range rows {
		if n := counts[row]; n > 0 {
			s.rows, s.counts = append(s.rows, row), append(s.counts, n)
		}
	}
	return s
}

// stackSamples is how many times as many rows are sampled of a stack of experts: each row sees only
// its expert's tokens.
const stackSamples = 4

// blockSample returns a sample of n rows of a module in a block.
func blockSample(module string, rows, n int) rowSample {
	s := rowSample{rows: shuffled(module, rows)[:min(rows, n)]}
	slices.Sort(s.rows)
	s.counts = slices.Repeat([]float64{float64(rows) / float64(len(s.rows))}, len(s.rows))
	return s
}

// shuffled returns the rows of a module in a random order that depends on its name.
func shuffled(module string, rows int) []int {
	return rand.New(rand.NewPCG(seedOf(module), uint64(rows))).Perm(rows)
}

// seedOf returns the seed for the random choices in a module.
func seedOf(module string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(module)) // never fails
	return h.Sum64()
}

// priceTable has the prices of the levels of a module, as [search.Table] has for a unit.
type priceTable struct{ products, squares, errors []float64 }

// capOutliers corrects a level that seems to cost more than one with over twice its squared error:
// it gets that level's cost per error. In an embedding, one sampled row stands for hundreds and can
// dominate an estimate. Gemma 3 270M then got iq4_nl although q5_1 fitted, at over twice the KL.
func (t priceTable) capOutliers() {
	n := len(t.errors)
	for i := range n {
		for coarse := range n {
			own, limit := t.products[i*n+i], t.products[coarse*n+coarse]
			if own <= limit || 2*t.errors[i] >= t.errors[coarse] {
				continue
			}
			t.scaleCost(i, limit/own*(t.errors[i]/t.errors[coarse]))
		}
	}
}

// ratios are the prices of the levels of a kind of module relative to one of them.
type ratios struct {
	product, square, error []float64 // by level
	alike                  []float64 // [levels][levels] correlations between the changes of two levels
}

// ratiosOf returns the mean ratios in some modules whose levels are all priced; base is the index
// of the level that they are relative to.
func ratiosOf(tables []priceTable, base int) ratios {
	n := len(tables[0].errors)
	r := ratios{make([]float64, n), make([]float64, n), make([]float64, n), make([]float64, n*n)}
	for i := range n {
		r.product[i] = meanRatio(tables, func(t priceTable) (float64, float64) { return t.products[i*n+i], t.products[base*n+base] })
		r.square[i] = meanRatio(tables, func(t priceTable) (float64, float64) { return t.squares[i], t.squares[base] })
		r.error[i] = meanRatio(tables, func(t priceTable) (float64, float64) { return t.errors[i], t.errors[base] })
		for j := range n {
			for _, t := range tables {
				if size := math.Sqrt(float64(t.products[i*n+i] * t.products[j*n+j])); size > 0 {
					r.alike[i*n+j] += t.products[i*n+j] / size / float64(len(tables))
				}
			}
		}
	}
	return r
}

// meanRatio returns the mean of some ratios a/b that has the same distance, as a factor, from the
// mean of the ratios and from the inverse of the mean of b/a. Unlike a geometric mean it needs no
// logarithms, whose last bits depend on the processor.
func meanRatio(tables []priceTable, of func(priceTable) (a, b float64)) float64 {
	up, down := 0.0, 0.0
	for _, t := range tables {
		if a, b := of(t); a > 0 && b > 0 {
			up += a / b
			down += b / a
		}
	}
	if down == 0 {
		return 0
	}
	return math.Sqrt(up / down)
}

// from returns the prices of all levels of a module in which only the base is priced.
func (r ratios) from(t priceTable, base int) priceTable {
	n := len(r.product)
	out := priceTable{make([]float64, n*n), make([]float64, n), make([]float64, n)}
	price := t.products[base*n+base]
	for i := range n {
		for j := range n {
			out.products[i*n+j] = float64(price * float64(math.Sqrt(float64(r.product[i]*r.product[j]))*r.alike[i*n+j]))
		}
		out.products[i*n+i] = float64(price * r.product[i])
		out.squares[i], out.errors[i] = float64(t.squares[base]*r.square[i]), float64(t.errors[base]*r.error[i])
	}
	return out
}

// cost returns the price of a level of a matrix from the changes of the rows in a sample. A row
// that stands for n counts as √n times itself, since the changes of rows are about independent: the
// squares of n of them add up.
func (s rowSample) cost(c evaluator.RowChange) bank.Cost {
	count := len(c.Segments) / len(s.rows)
	out := bank.Cost{Segments: c.Segments}
	if s.together {
		out.Segments = make([]float32, count)
	}
	for i, n := range s.counts {
		out.Error += float64(n * c.Errors[i])
		scale := float32(math.Sqrt(n))
		for k, x := range c.Segments[i*count:][:count] {
			if s.together {
				out.Segments[k] += float32(scale * x)
			} else {
				out.Segments[i*count+k] = scale * x
			}
		}
	}
	return out
}

// sampledTable returns the costs of the levels of the space, from the prices of samples in the
// bank.
func sampledTable(r *rundir.Run, b *bank.Bank, texts []Text) (*search.Table, error) {
	predictions, perWindow := predictionsOf(r, texts), evaluator.Segments(r.Prepared.SeqLen)
	all, tables, known := pricings(r), map[string]priceTable{}, map[string][]priceTable{}
	for at, u := range r.Space.Units {
		for _, module := range u.Parts() {
			p := all[module]
			changes, errors := make([][]float32, len(u.Levels)), make([]float64, len(u.Levels))
			for _, text := range texts {
				costs, err := b.Costs(text.Digest, module)
				if err != nil {
					return nil, err
				}
				for i, l := range r.Levels[at] {
					c, ok := costs[l.String()]
					if !ok && slices.Contains(p.levels, l) {
						return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has no estimated KL cost for level %s of %s", b.Dir(), l, module))
					}
					if slices.Contains(p.levels, l) { // another run may have priced more
						changes[i], errors[i] = append(changes[i], c.Segments...), errors[i]+c.Error
					}
				}
			}
			one := new(search.Table)
			one.Add(changes, errors, perWindow, predictions)
			tables[module] = priceTable{one.Products[0], one.Squares[0], one.Errors[0]}
			if r.Prepared.Experts == builder.LateScalesVersion {
				tables[module].steadyRatios(changes)
			}
			if !model.IsInBlock(module) {
				tables[module].capOutliers()
			}
			if len(p.levels) > 1 || p.base.Dense() {
				known[p.kind] = append(known[p.kind], tables[module])
			}
		}
	}
	t := &search.Table{Sampled: true}
	for at, u := range r.Space.Units {
		n := len(u.Levels)
		sum := priceTable{make([]float64, n*n), make([]float64, n), make([]float64, n)}
		for _, module := range u.Parts() {
			p, prices := all[module], tables[module]
			if base := slices.Index(r.Levels[at], p.base); len(p.levels) == 1 && len(known[p.kind]) > 0 {
				prices = ratiosOf(known[p.kind], base).from(prices, base)
			}
			addTo(sum.products, prices.products)
			if r.Prepared.AsLlamaCpp && !p.base.Dense() {
				if err := addInputPrices(sum.products, r.Levels[at], b, texts, module, predictions); err != nil {
					return nil, err
				}
			}
			addTo(sum.squares, prices.squares)
			addTo(sum.errors, prices.errors)
		}
		t.Products, t.Squares, t.Errors = append(t.Products, sum.products), append(t.Squares, sum.squares), append(t.Errors, sum.errors)
	}
	return t, t.Validate(r.Space)
}

// addTo adds x to sum.
func addTo(sum, x []float64) {
	for i, v := range x {
		sum[i] += v
	}
}

// sampledLevels returns the levels of each module that are priced on sampled rows.
func sampledLevels(r *rundir.Run) map[string][]level.Level {
	levels := map[string][]level.Level{}
	for module, p := range pricings(r) {
		if len(p.levels) > 0 {
			levels[module] = p.levels
		}
	}
	return levels
}
