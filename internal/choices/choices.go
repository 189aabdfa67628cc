// Package choices scores the choices of multiple-choice questions in a runtime. A benchmark takes
// hours on a CPU, so the package computes shared prefixes once and saves scores as they arrive.
package choices

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
)

// chunkSize is the number of choices between two saves. It is fixed because llama.cpp's rounding
// depends on which choices share a batch, and a resumed call must give the same scores.
const chunkSize = 256

// Options are the optional settings of [Score].
type Options struct {
	Dir      string         // directory for saved scores; if it is empty, nothing is saved
	Variant  string         // names any setting of the runtime that changes the scores
	Progress func(done int) // receives the number of choices that are scored; may be nil
}

// batchScorer is a runtime that computes the common prefix of neighboring passages once.
type batchScorer interface {
	NLLs(ctx context.Context, passages []evaluator.Passage) ([]float64, error)
}

// Score returns the negative log-likelihood of each choice in nats, as [task.Task.Answers] takes it.
// The runtime must have loaded the model ck, which may be nil if nothing is saved. Scores that an
// earlier call saved for the same model, runtime, variant and tokens are not computed again. If the
// model's output is not finite, the error matches fault.ErrNotFinite.
func Score(ctx context.Context, rt evaluator.Runtime, ck *model.Checkpoint, tokens task.Tokens, o Options) ([]float64, error) {
	path, err := o.file(rt, ck, tokens)
	if err != nil {
		return nil, err
	}
	order := sortedByTokens(tokens)
	sorted := readSaved(path, len(order))
	o.report(len(sorted))
	for chunk := range slices.Chunk(order[len(sorted):], chunkSize) {
		more, err := scoreChunk(ctx, rt, tokens, chunk)
		if err != nil {
			return nil, err
		}
		sorted = append(sorted, more...)
		if path != "" {
			if err := durable.Write(path, durable.EncodeJSON(sorted)); err != nil {
				return nil, err
			}
		}
		o.report(len(sorted))
	}
	nll := make([]float64, len(order))
	for i, choice := range order {
		nll[choice] = sorted[i]
	}
	return nll, nil
}

func (o Options) report(done int) {
	if o.Progress != nil {
		o.Progress(done)
	}
}

// file creates the directory for saved scores and returns the path of their file, or "" if scores
// are not saved.
func (o Options) file(rt evaluator.Runtime, ck *model.Checkpoint, tokens task.Tokens) (string, error) {
	if o.Dir == "" {
		return "", nil
	}
	digest, err := ck.Digest()
	if err != nil {
		return "", err
	}
	key := durable.EncodeJSON([]any{digest, rt.String(), o.Variant, tokens.Windows, tokens.Starts})
	return filepath.Join(o.Dir, durable.Digest(key)+".json"), os.MkdirAll(o.Dir, 0o755)
}

// readSaved returns the saved scores of the first of n sorted choices. A missing or damaged file
// has none.
func readSaved(path string, n int) (nll []float64) {
	if path == "" || durable.ReadJSON(path, &nll) != nil || len(nll) > n {
		return nil
	}
	return nll
}

// sortedByTokens returns the indices of the choices in the order in which neighbors share the
// longest prefixes.
func sortedByTokens(tokens task.Tokens) []int {
	order := make([]int, len(tokens.Windows))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return slices.Compare(tokens.Windows[a], tokens.Windows[b]) })
	return order
}

// scoreChunk returns the negative log-likelihoods of the choices with the given indices.
func scoreChunk(ctx context.Context, rt evaluator.Runtime, tokens task.Tokens, chunk []int) (nll []float64, err error) {
	passages := make([]evaluator.Passage, len(chunk))
	for i, choice := range chunk {
		passages[i] = evaluator.Passage{Tokens: tokens.Windows[choice], From: tokens.Starts[choice]}
	}
	if batches, ok := rt.(batchScorer); ok {
		return batches.NLLs(ctx, passages)
	}
	nll = make([]float64, len(chunk))
	for i, p := range passages {
		if nll[i], err = rt.NLL(ctx, p); err != nil {
			return nil, err
		}
	}
	return nll, nil
}
