package report

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/objective"
)

// KindOriginal is the kind of the uncompressed model.
const KindOriginal = "original"

// Comparison has the answers of several search methods, each with several seeds, for one model and
// target. All scores are on the same windows of held-out text.
type Comparison struct {
	Model  string        `json:"model"` // name of the model
	Target string        `json:"target"`
	Budget int64         `json:"budget"` // tokens that each search may spend on candidates
	Curves []SearchCurve `json:"curves"` // by method, then by seed
	// Uniform is the baseline of that kind.
	Uniform SearchPoint `json:"uniform"`
	// Baselines are models of the answers' size that need no search, and the original.
	Baselines []Baseline `json:"baselines"`
}

// SearchCurve has the answers of a method with one seed.
type SearchCurve struct {
	Method  string        `json:"method"`
	Seed    uint64        `json:"seed"`
	Plan    string        `json:"plan,omitempty"`    // what an evolutionary search does, in a line
	Variant bool          `json:"variant,omitempty"` // as in Run
	Points  []SearchPoint `json:"points"`            // at least one, by ascending tokens
}

// SearchPoint is the answer of a search after it has spent some tokens.
type SearchPoint struct {
	Tokens     int64   `json:"tokens"`     // spent
	Seconds    float64 `json:"seconds"`    // since the search began
	Generation int     `json:"generation"` // number of completed ones
	ID         string  `json:"id"`         // as in Model
	Bytes      int64   `json:"bytes"`      // as in Model
	Bits       float64 `json:"bits"`       // as in Model

	objective.Scores[objective.Mean] // on held-out text
}

// Baseline is a model that searches are compared with.
type Baseline struct {
	Kinds   []string `json:"kinds"`             // as in Model, or KindOriginal
	Presets []string `json:"presets,omitempty"` // as in Model
	SearchPoint
}

// Name returns the name of the baseline in tables and figures.
func (b Baseline) Name() string { return baselineName(b.Kinds) }

// Seeds has the curves of one method.
type Seeds []SearchCurve

// Methods returns the curves of each method, in the order of Curves.
func (c Comparison) Methods() (all []Seeds) {
	for i, curve := range c.Curves {
		if i == 0 || curve.Method != c.Curves[i-1].Method {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], curve)
	}
	return all
}

// Name returns the name of the method in tables and figures.
func (s Seeds) Name() string { return methodName(s[0].Method, s[0].Variant) }

// Mean returns the mean over the seeds of a number of their answers, with its standard error, which
// is 0 for one seed. The answer of a seed is its last one that took at most the given number of
// tokens; ok is false if a seed has none, and its first stands in.
func (s Seeds) Mean(tokens int64, of func(SearchPoint) float64) (m objective.Mean, ok bool) {
	values, ones, ok := make([]float64, len(s)), slices.Repeat([]int{1}, len(s)), true
	for i, c := range s {
		at := c.Points[0]
		ok = ok && at.Tokens <= tokens
		for _, p := range c.Points {
			if p.Tokens <= tokens {
				at = p
			}
		}
		values[i] = of(at)
	}
	return objective.MeanOf(values, ones), ok
}

// Marks returns the numbers of tokens that the answers of a comparison are measured at: a budget,
// half of it, a quarter and so on, in ascending order.
func Marks(budget int64) (marks []int64) {
	for ; budget > 0; budget /= 2 {
		marks = append(marks, budget)
	}
	slices.Reverse(marks)
	return marks
}

// curve returns the mean KL divergence of the seeds' first answers and of those at each mark. A
// point stands at the most tokens that one of its answers took.
func (s Seeds) curve(budget int64) Curve {
	out := Curve{Name: s.Name()}
	for _, mark := range Marks(budget) {
		var tokens int64
		kl, _ := s.Mean(mark, func(p SearchPoint) float64 { tokens = max(tokens, p.Tokens); return p.KL.Value })
		// An answer without any step has no place on a logarithmic axis, and holds at any budget.
		x := float64(cmp.Or(tokens, budget))
		if last := len(out.X) - 1; last >= 0 && out.X[last] == x {
			out.X, out.Y, out.Error = out.X[:last], out.Y[:last], out.Error[:last]
		}
		out.X, out.Y, out.Error = append(out.X, x), append(out.Y, kl.Value), append(out.Error, kl.Error)
	}
	return out
}

// WritePlot writes a figure of KL divergence against tokens in the format of a file name, as
// [WriteCurves] does: for each method the mean over its seeds in a band of one standard error, and a
// line for each baseline but the original.
func (c Comparison) WritePlot(w io.Writer, name string) error {
	var curves, baselines []Curve
	title := subject(c.Model, c.Target)
	for i, seeds := range c.Methods() {
		if curves = append(curves, seeds.curve(c.Budget)); i == 0 && len(seeds) > 1 {
			title += fmt.Sprintf(": mean ± standard error over %d seeds", len(seeds))
		}
	}
	for _, b := range c.Baselines {
		if b.KL.Value > 0 && !slices.Contains(b.Kinds, KindOriginal) {
			at := len(baselines)
			if slices.Contains(b.Kinds, kindUniform) { // the first is drawn wherever it lies
				at = 0
			}
			baselines = slices.Insert(baselines, at, Curve{Name: b.Name(), Y: []float64{b.KL.Value}})
		}
	}
	return WriteCurves(w, name, title, "tokens spent on candidates", "KL on held-out text, nats per token", append(curves, baselines...))
}

// WriteCSV writes the answers and the baselines with the columns of [WriteCSV]. Errors are those
// over the windows of the text.
func (c Comparison) WriteCSV(w io.Writer) error {
	var all []record
	for _, curve := range c.Curves {
		seed := strconv.FormatUint(curve.Seed, 10)
		for _, p := range curve.Points {
			r := heldOutRecord("answer", p.ID, p.Bytes, p.Bits, p.Scores)
			r["run"], r["method"], r["seed"] = curve.Method+"-"+seed, curve.Method, seed
			r["generation"], r["tokens"] = integer(p.Generation), integer(p.Tokens)
			all = append(all, r)
		}
	}
	for _, b := range c.Baselines {
		all = append(all, Model{ID: b.ID, Kinds: b.Kinds, Presets: b.Presets, Bytes: b.Bytes, Bits: b.Bits, Scores: b.Scores}.records(Run{})...)
	}
	return writeRecords(w, all)
}

// Perplexity returns the perplexity of the answer on held-out text.
func (p SearchPoint) Perplexity() float64 { return math.Exp(p.NLL.Value) }
