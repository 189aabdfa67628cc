package writer

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trialTokens is the largest number of tokens that a written file is run on. Two cores generate
// them in some seconds for 135 million weights, and in about two minutes for 8 billion.
const trialTokens = 256

// trialLoss is the NLL, in nats a token, that a runtime may add to a file's before the user is
// warned. Rounded inputs usually add a tenth of it, and the noise of so few tokens is below it.
const trialLoss = 0.05

// Trial says how a GGUF file did when llama.cpp ran it once, token by token as in generation.
type Trial struct {
	Runtime string `json:"runtime,omitempty"` // with version and device
	// Skipped says why the file was not run, such as that llama.cpp was not found; empty: it was.
	Skipped string  `json:"skipped,omitempty"`
	Tokens  int     `json:"tokens,omitempty"`  // scored positions
	NLL     float64 `json:"nll,omitempty"`     // in the runtime, nats a token
	Weights float64 `json:"weights,omitempty"` // NLL of the same weights on exact inputs; 0: not known
}

// worse reports whether the runtime makes the file clearly worse than its weights are.
func (t Trial) worse() bool { return t.Weights > 0 && t.NLL > t.Weights+trialLoss }

// Alarming reports whether a runtime that was there did not load the file, or made it clearly
// worse.
func (t Trial) Alarming() bool { return t.Runtime != "" && (t.Skipped != "" || t.worse()) }

// String describes the trial in one line.
func (t Trial) String() string {
	switch {
	case t.Skipped != "" && t.Runtime != "":
		return fmt.Sprintf("did not run in %s, which may be too old for the model: %s", t.Runtime, t.Skipped)
	case t.Skipped != "":
		return "not tried: " + t.Skipped
	}
	text := fmt.Sprintf("ran token by token in %s: NLL %.3f", t.Runtime, t.NLL)
	if t.Weights > 0 {
		text += fmt.Sprintf(", its weights alone %.3f", t.Weights)
	}
	text += fmt.Sprintf(", over %d tokens", t.Tokens)
	if t.worse() {
		text += "; it is worse in this runtime than the KL divergence of its weights suggests"
	}
	return text
}

// try runs the GGUF file at path on the beginning of a window. The trial is nil if the options have
// no runtime. A file that the runtime computes NaN with is an error.
func try(ctx context.Context, o evaluator.Options, path string, window []int32, report payload.Reporter) (*Trial, error) {
	if o.Try == nil {
		return nil, nil
	}
	report(payload.Progress{Total: 1, Note: "try"})
	window = window[:min(len(window), trialTokens)]
	runtime, nll, err := o.Try(ctx, path, window, o.WithDefaults().Threads)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, fault.ErrNotFinite):
		return nil, fmt.Errorf("writer: %s cannot run the file, which was removed: %w; the usual cause "+
			"is large activations entering a matrix in q4_1 or q5_1 (on a GPU also "+
			"q4_0, q5_0, q2_K, q4_K or q5_K): leave these types out of --types or --config; for f16 matrices, export with --dense bf16", runtime, err)
	case err != nil: // llama.cpp may be missing, or older than the model
		return &Trial{Runtime: runtime, Skipped: err.Error()}, nil
	}
	return &Trial{Runtime: runtime, Tokens: len(window) - 1, NLL: nll}, nil
}

// shortenWindows cuts a single window of text to the tokens of the trial, so that one pass of the
// candidate serves both checks of a file.
func (x *Subject) shortenWindows() {
	if w := x.Windows; w.Len() == 1 && w.Counted == nil {
		x.Windows.Tokens = [][]int32{w.Tokens[0][:min(len(w.Tokens[0]), trialTokens)]}
	}
}

// try runs the file of a candidate. It scores the candidate's weights on the same tokens, unless the
// check of the file has done so.
func (x *Subject) try(ctx context.Context, path string, candidate model.Variant, check NLLCheck, report payload.Reporter) (*Trial, error) {
	window := x.Windows.Tokens[0]
	t, err := try(ctx, x.Options, path, window, report)
	if t == nil || t.Skipped != "" {
		return t, err
	}
	if x.Windows.Len() == 1 && x.Windows.Counted == nil && len(window) == t.Tokens+1 && !x.adapter {
		t.Weights = check.Evaluated
		return t, nil
	}
	scores, err := x.Slot.Score(ctx, [][]int32{window[:t.Tokens+1]}, nil, []model.Variant{exactInputs(candidate)}, nil)
	if err != nil {
		return nil, err
	}
	if scores[0].Err != nil {
		return nil, scores[0].Err
	}
	t.Weights = scores[0].Windows[0].NLL / float64(t.Tokens)
	return t, nil
}

// tryListed runs a file that cannot be scored here, on the builtin text.
func tryListed(ctx context.Context, o *evaluator.Options, source *model.Checkpoint, path string, report payload.Reporter) (*Trial, error) {
	if o == nil || o.Try == nil {
		return nil, nil
	}
	text, err := corpus.Read("", "")
	if err != nil {
		return nil, err
	}
	tokenizer, err := source.Tokenizer()
	if err != nil {
		return &Trial{Skipped: err.Error()}, nil
	}
	window := tokenizer.Encode(text.Data[:min(len(text.Data), 16*trialTokens)])
	return try(ctx, *o, path, window[:source.Config().Within(len(window))], report)
}

// note adds a trial to what a card says of its checks.
func (t *Trial) note(check string) string {
	if t == nil || t.Skipped != "" {
		return check
	}
	return check + "; " + t.String()
}
