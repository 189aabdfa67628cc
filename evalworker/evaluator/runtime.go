package evaluator

import (
	"context"

	"github.com/paretopress/paretopress/model"
)

// Runtime runs whole models as they are stored, one after another, as the program of their users
// does. An [Evaluator], in contrast, scores variants of one model. A Runtime must be used by one
// goroutine at a time.
type Runtime interface {
	// String names what computes, with its version and device.
	String() string
	// Load loads a model in place of the one before, and returns the tokens at which the runtime ends
	// its answers. The checkpoint must stay open until the runtime is closed.
	Load(ctx context.Context, ck *model.Checkpoint) (ends []int32, err error)
	// Answer continues prompts by their most probable tokens. It gives each token to more, with the
	// index of its prompt, until that returns false, which it must do before prompt and answer have
	// more than room tokens. No prompt is empty.
	Answer(ctx context.Context, prompts [][]int32, room int, more func(prompt int, token int32) bool) error
	// Top returns the most probable token in the place of each scored token of a passage.
	Top(ctx context.Context, p Passage) ([]int32, error)
	// NLL returns the negative log-likelihood of the scored tokens of a passage in nats.
	NLL(ctx context.Context, p Passage) (float64, error)
	// Teach keeps the model's predictions of a passage, also for models that are loaded later. It
	// returns the runtime's own noise if that is asked for: what KL returns for the same model when
	// the runtime computes it in small batches, as it does for an answer.
	Teach(ctx context.Context, p Passage, noise bool) ([]float64, error)
	// KL returns the KL divergence in nats from the kept predictions to the model's, for each scored
	// token of a passage that was taught. Only the tokens that both models have count; see [Pair].
	KL(ctx context.Context, p Passage) ([]float64, error)
	// Close frees the model and the kept predictions.
	Close()
}

// Passage is a text of which the tokens from an index on are scored, given those before them.
type Passage struct {
	Tokens []int32
	From   int // at least 1, and less than the number of tokens
}

// Trier runs the GGUF file at path in the runtime of its users, one token at a time as in
// generation, on up to so many threads. It returns the name of the runtime, with version and
// device, and the mean negative log-likelihood in nats of the tokens after the first. If the
// runtime computes a NaN or an infinity, the error matches [fault.ErrNotFinite]; any other error
// says why the file was not run.
type Trier func(ctx context.Context, path string, tokens []int32, threads int) (runtime string, nll float64, err error)
