package writer

import (
	"context"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// SortInput says which model [Sort] sorts.
type SortInput struct {
	Model  string // as for a job
	Text   string // file; empty: the builtin model's text
	SeqLen int    // tokens per window
	Tokens int64  // to measure importance on, at most
	Out    string // folder for the result, new or empty
	Force  bool   // replace a model that was written to Out before
}

// Sort writes a model with the channels of each MLP, and the KV heads of each attention with their
// query heads, in the order of their importance for its output on a text. It computes the same as
// before, and a narrower sub-block is then a part of a wider one that needs no copy.
func Sort(ctx context.Context, pool *evaluator.Pool, in SortInput, report payload.Reporter) (export.HFResult, error) {
	in.Out = plainPath(in.Out)
	if err := checkFolder(in.Out, in.Force); err != nil {
		return export.HFResult{}, err
	}
	s, err := pool.Acquire(ctx, evaluator.Key{Ref: in.Model})
	if err != nil {
		return export.HFResult{}, err
	}
	defer pool.Release(s)
	if err := checkSources(s.Checkpoint.Paths(), in.Out); err != nil {
		return export.HFResult{}, err
	}
	text, err := corpus.Read(in.Text, "")
	if err != nil {
		return export.HFResult{}, err
	}
	all, err := text.Cut(s.Checkpoint, in.SeqLen, 0)
	if err != nil {
		return export.HFResult{}, err
	}
	windows := all.Pick(all.Spread(max(1, int(in.Tokens)/in.SeqLen)))
	layers, sorted := s.Config().Layers, model.Variant{}
	count := report.Count(payload.Progress{Total: int64(layers), Unit: "blocks"})
	count(0)
	err = s.Calibrate(ctx, windows.Tokens, 0, layers, func(block int, grams []evaluator.Gram) error {
		for _, g := range grams {
			if err := s.Sort(g, sorted); err != nil {
				return err
			}
		}
		count(block + 1)
		return nil
	}, nil)
	if err != nil {
		return export.HFResult{}, err
	}
	tmp, discard, err := stage(in.Out)
	if err != nil {
		return export.HFResult{}, err
	}
	defer discard()
	path := filepath.Join(tmp, filepath.Base(in.Out))
	res, err := export.HuggingFace(path, s.Checkpoint, sorted, export.HFOptions{Sorted: true})
	if err == nil {
		err = installFolder(path, in.Out, in.Force)
	}
	return res, err
}
