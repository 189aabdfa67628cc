// Package objective defines the metrics by which compressed models are compared, such as KL
// divergence. Evaluators fill in [Scores], which stored runs and reports use unchanged. To add an
// objective, add it to [List], add a field to Scores, [Sums] and [StdErrors], and measure it in the
// evaluator.
//
// [Sizes] lists the objectives that can be computed from a configuration without running the model.
// Each has a field in [Size] or [Times].
package objective

import "fmt"

// Objective is a quantity that compressed models are compared by. Smaller is better.
type Objective struct {
	Name  string // key in files
	Title string // column header
	Unit  string
}

// The objectives.
var (
	// KL is the Kullback-Leibler divergence from the dense model's predictions to the candidate's,
	// over the whole vocabulary.
	KL = Objective{Name: "kl", Title: "KL", Unit: "nats per token"}
	// NLL is the negative log-likelihood of the next token.
	NLL = Objective{Name: "nll", Title: "NLL", Unit: "nats per token"}
	// Error is the share of the questions of a task that are answered wrongly. It is measured on
	// final candidates only and so not in [List].
	Error = Objective{Name: "error", Title: "ERROR", Unit: "share of the questions"}
)

// The objectives that follow from a model's levels.
var (
	// Bytes is the stored size of the whole model.
	Bytes = Objective{Name: "bytes", Title: "SIZE", Unit: "bytes"}
	// MACs is the number of multiply-adds of the compressed parts for a token.
	MACs = Objective{Name: "macs", Title: "MACS", Unit: "multiply-adds per token"}
	// Prefill is the time for a token of a prompt.
	Prefill = Objective{Name: "prefill", Title: "PREFILL", Unit: "nanoseconds per token"}
	// Decode is the time for a generated token.
	Decode = Objective{Name: "decode", Title: "DECODE", Unit: "nanoseconds per token"}
)

// Sizes returns the objectives that need no evaluation, in the order of files and tables.
func Sizes() []Objective { return []Objective{Bytes, MACs, Prefill, Decode} }

// Size holds the objectives that need no evaluation.
type Size struct {
	Bytes int64 `json:"bytes"` // stored size of the whole model, with embeddings
	MACs  int64 `json:"macs"`  // multiply-adds of the units for a token; pruning saves some only in patterns such as 2:4
	Times
}

// Times holds the objectives that follow from times measured once for each level. They are 0 unless
// a job asks for one of them.
type Times struct {
	Prefill int64 `json:"prefill,omitempty"` // nanoseconds for a token of a prompt
	Decode  int64 `json:"decode,omitempty"`  // nanoseconds for a generated token
}

// Speed returns the generated tokens a second, with three digits or as a whole number.
func (t Times) Speed() string {
	if r := 1e9 / float64(t.Decode); r < 100 {
		return fmt.Sprintf("%.3g", r)
	}
	return fmt.Sprintf("%.0f", 1e9/float64(t.Decode))
}

// Of returns the value of an objective. It panics if there is no such objective.
func (s Size) Of(o Objective) int64 {
	switch o.Name {
	case Bytes.Name:
		return s.Bytes
	case MACs.Name:
		return s.MACs
	case Prefill.Name:
		return s.Prefill
	case Decode.Name:
		return s.Decode
	}
	panic("objective: there is no " + o.Name)
}

// List returns the objectives that are measured on text, in the order of files and tables.
func List() []Objective { return []Objective{KL, NLL} }

// Scores holds a value of type T for each objective.
type Scores[T any] struct {
	KL  T `json:"kl"`
	NLL T `json:"nll"`
}

// Of returns a pointer to the field of an objective. It panics if there is no such objective.
func (s *Scores[T]) Of(o Objective) *T {
	switch o.Name {
	case KL.Name:
		return &s.KL
	case NLL.Name:
		return &s.NLL
	}
	panic("objective: there is no " + o.Name)
}

// Map returns the result of applying f to each field.
func Map[T, U any](s Scores[T], f func(T) U) (out Scores[U]) {
	for _, o := range List() {
		*out.Of(o) = f(*s.Of(o))
	}
	return out
}

// Sums holds, for each objective, the sum over the scored positions of each window. Objectives that
// were not measured are omitted in JSON.
type Sums struct {
	KL  []float64 `json:"kl,omitempty"`
	NLL []float64 `json:"nll,omitempty"`
}

// Scores returns the sums in the form that [Map] takes.
func (s Sums) Scores() Scores[[]float64] { return Scores[[]float64](s) }

// StdErrors holds the standard error of each objective. Its keys go next to the keys of [Scores].
type StdErrors struct {
	KLErr  float64 `json:"kl_err"`
	NLLErr float64 `json:"nll_err"`
}

// StdErrorsOf converts standard errors to the type with the keys for JSON.
func StdErrorsOf(s Scores[float64]) StdErrors { return StdErrors{KLErr: s.KL, NLLErr: s.NLL} }

// Values returns the means without their standard errors.
func Values(means Scores[Mean]) Scores[float64] {
	return Map(means, func(m Mean) float64 { return m.Value })
}
