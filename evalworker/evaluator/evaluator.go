package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/model"
)

// Results and settings that are the same for every kind of evaluator.
type (
	Numerics    = engine.Numerics
	Outcome     = engine.Outcome
	WindowScore = engine.WindowScore
	LossValue   = engine.LossValue
	Gram        = engine.Gram
	Change      = engine.Change
	RowChange   = engine.RowChange
)

// Numerics of an evaluation.
const (
	Exact = engine.Exact // float32, the same bits on every CPU
	Fast  = engine.Fast  // bfloat16 products with float32 sums, the same bits on one kind of CPU
)

// Sample draws a token with the probabilities that logits give at a temperature above 0. u is a
// random number in [0, 1). It overwrites the logits, and returns -1 if they are not finite.
func Sample(logits []float32, temperature, u float64) int32 {
	return engine.Sample(logits, temperature, u)
}

// Segments returns the number of segments of a [Change] for a window of n tokens.
func Segments(n int) int { return engine.Segments(n) }

// ParseNumerics reads "exact" or "fast".
func ParseNumerics(name string) (Numerics, error) { return engine.ParseNumerics(name) }

// MustParseNumerics is like [ParseNumerics] for the name in a job that has been validated. It
// panics if the name is unknown.
func MustParseNumerics(name string) Numerics {
	n, err := ParseNumerics(name)
	if err != nil {
		panic("evaluator: a validated job has numerics " + name)
	}
	return n
}

// Evaluator is a loaded model that scores variants of itself. Each window holds at least two tokens
// of a text. An Evaluator must be used by one goroutine at a time. Functions named progress may be
// nil; they are called from time to time with the number of windows done. Weights or results that
// are NaN or infinite give errors that match [fault.ErrNotFinite].
type Evaluator interface {
	// Config returns the model's configuration.
	Config() model.Config
	// Numerics returns the numerics that the model was loaded with.
	Numerics() Numerics
	// Teach returns the predictions of a variant, nil for the dense model, for windows.
	Teach(ctx context.Context, windows [][]int32, v model.Variant, progress func(done int)) (Teacher, error)
	// Join combines teachers into one. All must hold predictions of this dense model in the same
	// numerics.
	Join(teachers ...Teacher) Teacher
	// TeacherBytes returns the memory, in bytes, that the teacher of a window of n tokens takes.
	TeacherBytes(n int) int64
	// Score returns the scores of each variant on each window, in nats: the negative log-likelihood
	// of the next token and, if t covers all the windows, the KL divergence from the dense model to
	// the variant. No score depends on the other variants or windows.
	Score(ctx context.Context, windows [][]int32, t Teacher, variants []model.Variant, progress func(done int)) ([]Outcome, error)
	// ScoreContinuations returns the negative log-likelihood under each variant of the tokens of
	// each window from the index in starts on, which is at least 1, given those before it.
	ScoreContinuations(ctx context.Context, windows [][]int32, starts []int, variants []model.Variant, progress func(done int)) ([]Outcome, error)
	// Gradient differentiates the loss of a variant and calls sink with the gradient of each linear
	// module whose name want accepts. A gradient is valid until sink returns. If want accepts no
	// module, only the loss is computed.
	Gradient(ctx context.Context, windows [][]int32, v model.Variant, loss Loss, want func(module string) bool, sink func(module string, g Gradient) error) (LossValue, error)
	// Calibrate runs windows through the dense model and calls visit with the Gram matrices XᵀX of
	// the inputs of each block from ≤ block < to, in order. The head counts as the block after the
	// last. Blocks get the hidden states of the dense model or, if through is not nil, those that
	// come through the variant that it returns for each block before them, once that has been
	// visited.
	Calibrate(ctx context.Context, windows [][]int32, from, to int, visit func(block int, grams []Gram) error, through func(block int) (model.Variant, error)) error
	// Generate writes several texts of n tokens each, which begin with the given tokens. next
	// returns the next token of a text; it may change the logits, and is called for several texts
	// at the same time. No text depends on the others.
	Generate(ctx context.Context, first []int32, n int, next func(text int, tokens []int32, logits []float32) int32, progress func(done int)) ([][]int32, error)
	// TextBytes returns the memory, in bytes, that Generate takes for a text of n tokens.
	TextBytes(n int) int64
	// Close frees the model's memory.
	Close()
}

// Engine is the name of the [Evaluator] of package engine, which is there always.
const Engine = "engine"

// Loader loads the model of an open checkpoint into an [Evaluator] of its kind.
type Loader func(ck *model.Checkpoint, o LoadOptions) (Evaluator, error)

// LoadOptions are the options of a [Loader].
type LoadOptions struct {
	Threads  int
	Numerics Numerics
	Cache    int64 // bytes for data that would otherwise be computed again
	Teachers int64 // bytes for the predictions of dense models, which all evaluators share
}

// Teacher holds a dense model's predictions for some windows. It is immutable.
type Teacher interface {
	// Bytes returns the memory that the teacher takes.
	Bytes() int64
	// Only returns the teacher of one of the windows, for [Evaluator.Join]. It may outlive the
	// evaluator.
	Only(window []int32) Teacher
}

// Loss is a loss to differentiate: the sum, over the counted predictions, of the negative
// log-likelihood of the next token or, with a teacher, of T²·KL(teacher ‖ model) with both
// distributions at temperature T. The factor T² keeps the size of the gradient the same at every
// temperature (Hinton, Vinyals and Dean, arXiv 1503.02531).
type Loss struct {
	Teacher     Teacher  // nil: the negative log-likelihood
	Temperature float64  // T; 0 means 1
	Counted     [][]bool // for each window, which of its tokens count as predictions; nil: all
	Draw        uint64   // if not 0, the seed for labels drawn from the model in place of the text's
	Predictions int      // divisor of the sum; 0 means the number of counted predictions
}

// Gradient is the gradient G of a loss with respect to the weights of a linear module. It has the
// module's shape. Only the parts that are asked for are computed.
type Gradient interface {
	// Rows stores the gradients of rows from to to-1 in dst, row-major.
	Rows(dst []float32, from, to int)
	// At stores the gradients at the given flat row-major indices, sorted ascending, in dst.
	At(dst []float32, indices []int32)
	// Left stores U·G, k x columns, in dst, for U of k x rows. All are row-major.
	Left(dst, u []float32, k int)
	// Right stores V·Gᵀ, k x rows, in dst, for V of k x columns.
	Right(dst, v []float32, k int)
	// Inner returns the change of the loss, to first order, when each of the levels replaces base,
	// the weights at which the gradient was taken. nil stands for zeros.
	Inner(base model.Weights, levels []model.Weights) ([]float64, error)
	// Changes returns the same split by positions, with what levels change by rounding the inputs,
	// and the squared errors of the levels.
	Changes(base model.Weights, levels []model.Replacement) ([]Change, error)
	// RowChanges is Changes for some rows, at ascending indices, and keeps them apart. base and
	// levels have only these rows.
	RowChanges(rows []int, base model.Weights, levels []model.Weights) ([]RowChange, error)
}

// InputGradient is a [Gradient] that also knows what it costs to round the module's inputs, as
// [engine.Product.InputCost] does.
type InputGradient interface {
	InputCost(rows []int, base model.Weights, by model.Rounding) (float64, error)
}

// HasOwnGrams is [engine.HasOwnGrams], which all evaluators follow.
func HasOwnGrams(e model.Experts, cols, tokens int) bool { return engine.HasOwnGrams(e, cols, tokens) }

// InEngine reports whether the engine computes a model. Otherwise only llama.cpp does.
func InEngine(c model.Config) bool { return engine.Supports(c) }
