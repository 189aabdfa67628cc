package writer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// writeExpertsCheckpoint is [WriteExperts] for a Hugging Face checkpoint. planned has as many experts
// as choose will return.
func (in Input) writeExpertsCheckpoint(ctx context.Context, ck *model.Checkpoint, planned map[int][]int,
	choose func() (map[int][]int, []string, error), report payload.Reporter,
) (out Result, err error) {
	in.KeepQuantized = true
	if err := in.checkExpertsCheckpoint(ck, planned); err != nil {
		return out, err
	}
	keep, notes, err := choose()
	if err != nil {
		return out, err
	}
	smaller, err := ck.WithExperts(keep)
	if err != nil {
		return out, err
	}
	tmp, discard, err := stage(in.Out)
	if err != nil {
		return out, err
	}
	defer discard()
	path := filepath.Join(tmp, filepath.Base(in.Out))
	var res export.HFResult
	if in.copies(smaller) {
		res, err = export.CopyCheckpoint(path, smaller, progressOf(ctx, report))
	} else {
		res, err = export.HuggingFace(path, smaller, nil, export.HFOptions{Progress: progressOf(ctx, report)})
		if _, why := smaller.Copy(); why != nil && ck.Quantization() != "" {
			notes = append(notes, fmt.Sprintf("The weights were dequantized to 16 bits (%v).", why))
		}
	}
	if err != nil {
		return out, fault.Mark(fault.ErrJob, err)
	}
	if err := sameWeights(smaller, path); err != nil {
		return out, err
	}
	made := exported{bytes: res.Bytes, format: "Hugging Face checkpoint", units: res.Units(), notes: append(res.Notes, notes...)}
	same := fmt.Sprintf("the kept experts (%d of %d in each layer) and all other tensors match the source", in.Experts, ck.Config().Experts.Count)
	return in.installUnscored(ck, path, made, same)
}

// checkExpertsCheckpoint returns the errors that are known before the experts are ranked.
func (in Input) checkExpertsCheckpoint(ck *model.Checkpoint, planned map[int][]int) error {
	smaller, err := ck.WithExperts(planned)
	if err != nil {
		return err
	}
	size := ck.FileBytes()
	if !in.copies(smaller) {
		size, err = export.HFPlan(smaller, nil, export.HFOptions{})
	}
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	if err := in.checkRewrite(ck); err != nil {
		return err
	}
	return in.checkDiskSpace(size)
}

// sameWeights reads a checkpoint back, and checks that it has a model's tokenizer and weights, up to
// their rounding to 16 bits.
func sameWeights(source *model.Checkpoint, path string) (err error) {
	written, err := model.Open(path)
	if err != nil {
		return fmt.Errorf("writer: the export cannot be read back: %w", err)
	}
	defer func() { err = errors.Join(err, written.Close()) }()
	want, got := storedWeights(source), storedWeights(written)
	for name, w := range want {
		if got[name] == nil || !closeWeights(w, got[name]) {
			return fmt.Errorf("writer: read back, tensor %s differs from the source's: the export was removed", name)
		}
	}
	return sameTokens(source, written)
}

// storedWeights returns a model's tensors in a layout that does not depend on its file format.
func storedWeights(ck *model.Checkpoint) map[string]model.Weights {
	all := map[string]model.Weights{}
	for _, s := range ck.Config().CheckpointTensors(true) {
		if t, err := ck.Tensor(s.Sources[0]); err == nil { // Open has checked that all exist.
			all[s.Name] = s.Weights(t.Weights())
		}
	}
	return all
}

// closeWeights reports whether two matrices differ by no more than a rounding to 16 bits.
func closeWeights(a, b model.Weights) bool {
	rows, cols := a.Shape()
	if r, c := b.Shape(); r != rows || c != cols {
		return false
	}
	x, y := make([]float32, cols), make([]float32, cols)
	for r := range rows {
		a.DecodeRows(r, 1, x)
		b.DecodeRows(r, 1, y)
		if !slices.EqualFunc(x, y, func(u, v float32) bool { return max(u-v, v-u) <= max(u, -u)/256+1e-6 }) {
			return false
		}
	}
	return true
}
