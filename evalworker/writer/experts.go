package writer

import (
	"context"
	"fmt"
	"io"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/workflows/payload"
)

// WriteExperts exports a mixture of experts with in.Experts of them in each block, and all else of
// the model as it is. choose returns the numbers of those that stay, by block, with notes for
// the user. It is called once, when nothing else is in the way, and not if all stay.
func WriteExperts(ctx context.Context, ck *model.Checkpoint, in Input, choose func() (keep map[int][]int, notes []string, err error), report payload.Reporter) (Result, error) {
	all := ck.Config().Experts
	if err := all.Check(in.Experts); err != nil {
		return Result{}, fault.Job("writer: --experts: %w", err)
	}
	keep := map[int][]int{} // the first, until others are chosen: the size is the same
	for _, m := range ck.Config().ExpertOutputs() {
		for e := range in.Experts {
			keep[m.Block] = append(keep[m.Block], e)
		}
	}
	if in.Experts == all.Count {
		choose = func() (map[int][]int, []string, error) { return keep, nil, nil }
	}
	if in.Format == FormatHuggingFace {
		return in.writeExpertsCheckpoint(ctx, ck, keep, choose, report)
	}
	return in.rewrite(ctx, ck, rewriting{
		size: func(o export.GGUFOptions) (int64, error) { return export.FewerExpertsBytes(ck, keep, o) },
		write: func(path string, o export.GGUFOptions) (res export.GGUFResult, err error) {
			var notes []string
			if keep, notes, err = choose(); err != nil {
				return res, err
			}
			res, err = export.FewerExperts(path, ck, keep, o)
			res.Notes = append(res.Notes, notes...)
			return res, err
		},
		check: func(path string) error { return checkExperts(ck, path, keep) },
		same:  fmt.Sprintf("the kept experts (%d of %d in each layer) and all other tensors match the source byte for byte", in.Experts, all.Count),
	}, report)
}

// checkExperts reads a file back and compares it with its source. Tensors with an entry for each
// expert must hold the entries of the kept experts, and all other tensors must be unchanged.
func checkExperts(source *model.Checkpoint, path string, keep map[int][]int) error {
	all := source.Config().Experts
	return checkTensors(source, path, func(t gguf.Tensor) (io.Reader, error) {
		if block, ok, _ := all.Entries(t); ok { // the export has had no error from it
			return export.ExpertEntries(source, t.Name, keep[block])
		}
		return source.StoredBytes(t.Name)
	})
}
