package writer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/workflows/payload"
)

// WriteListed exports a model without evaluating it, so that it need not fit into memory. Matrices
// with a level are quantized, and all other tensors are copied and compared with the source's. That
// is the only way to export a [model.Config.Listed] model without llama.cpp. For any other model it
// returns why if the export needs more than that.
func WriteListed(ctx context.Context, pool *evaluator.Pool, in Input, why error, report payload.Reporter) (out Result, err error) {
	path, err := pool.Locate(ctx, in.Model, nil)
	if err != nil {
		return out, err
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return out, why
	}
	defer func() { err = errors.Join(err, ck.Close()) }()
	c := ck.Config()
	copies := in.Format == FormatGGUF && in.Bank == "" && in.Delta == "" && in.Text == "" && in.Dense == "" && !in.Simulated
	if !c.GGUFLayout() || !copies && !c.Listed() { // Other layouts have no stored bytes to compare with.
		return out, why
	}
	if !copies {
		return out, fault.Job("writer: %s can only be exported as GGUF: use --format gguf "+
			"with --config, and without --bank, --delta, --text, --dense or --simulated", c.Family())
	}
	var levels level.Assignment
	if in.Config != "" {
		if levels, err = evaluator.ReadNames(in.Config, c, nil); err != nil {
			return out, err
		}
	}
	for _, l := range levels {
		if _, quantized := l.GGML(); !c.Listed() && (!quantized || l.Calibrated()) {
			return out, why
		}
	}
	return in.rewrite(ctx, ck, rewriting{
		size: func(o export.GGUFOptions) (int64, error) { return export.RoundedBytes(ck, levels, o) },
		write: func(path string, o export.GGUFOptions) (export.GGUFResult, error) {
			return export.RoundGGUF(path, ck, levels, o)
		},
		check: func(path string) error { return checkRounded(ck, path, levels) },
		same:  "all tensors except the quantized matrices match the source byte for byte",
	}, report)
}

// rewriting is a GGUF file that is written again with some of its tensors changed.
type rewriting struct {
	size  func(o export.GGUFOptions) (int64, error)
	write func(path string, o export.GGUFOptions) (export.GGUFResult, error)
	check func(path string) error // reads the file back
	same  string                  // what check has then shown
}

// checkRewrite checks the weights of a source, and that the export overwrites nothing of value.
func (in Input) checkRewrite(ck *model.Checkpoint) error {
	if err := ck.Check(); err != nil {
		return err
	}
	if err := checkSources(append(ck.Paths(), in.Config, in.Text, in.Imatrix), append(in.files(), in.Out)...); err != nil {
		return err
	}
	return in.checkOwn()
}

// rewrite writes such a file, checks it and moves it to its place.
func (in Input) rewrite(ctx context.Context, ck *model.Checkpoint, r rewriting, report payload.Reporter) (out Result, err error) {
	if err := in.checkRewrite(ck); err != nil {
		return out, err
	}
	o := in.gguf()
	size, err := r.size(o)
	if err != nil {
		return out, fault.Mark(fault.ErrJob, err)
	}
	if err := in.checkDiskSpace(size); err != nil {
		return out, err
	}
	tmp, discard, err := stage(in.Out)
	if err != nil {
		return out, err
	}
	defer discard()
	o.Progress = progressOf(ctx, report)
	staged := filepath.Join(tmp, filepath.Base(in.Out))
	res, err := r.write(staged, o)
	if err != nil {
		return out, fault.Mark(fault.ErrJob, err)
	}
	if err := r.check(res.Files[0]); err != nil {
		return out, err
	}
	made := exportedGGUF(res)
	if made.trial, err = tryListed(ctx, in.Options, ck, res.Files[0], report); err != nil {
		return out, err
	}
	made.notes = append(made.notes, in.oldAdapter()...)
	return in.installUnscored(ck, staged, made, r.same)
}

// installUnscored moves an export to its place, with a card. same says what was checked instead of
// its NLL.
func (in Input) installUnscored(ck *model.Checkpoint, staged string, made exported, same string) (out Result, err error) {
	made.notes = append(made.notes, "The file was not evaluated: "+same+".")
	digest, err := ck.Digest()
	if err != nil {
		return out, err
	}
	card := export.Card{
		Title: filepath.Base(in.Out), Format: made.format, Bytes: made.bytes, Base: in.Model, Origin: export.OriginOf(ck, in.Model), Digest: digest, Command: in.Command,
		Files: made.cardFiles(), Units: made.units, Notes: made.notes, Check: made.trial.note(same),
	}
	return in.result(made), in.install(staged, card, made)
}

// checkRounded reads a file back and compares it with its source: tensors without a level are the
// same, and the others have finite weights.
func checkRounded(source *model.Checkpoint, path string, levels level.Assignment) error {
	scales := map[string]bool{} // the new values of FP8 matrices include these
	for unit := range levels {
		if t, err := source.Tensor(unit); err == nil {
			for _, name := range t.FP8Scales() {
				scales[name] = true
			}
		}
	}
	return checkTensors(source, path, func(t gguf.Tensor) (io.Reader, error) {
		if _, rounded := levels[t.Name]; rounded || scales[t.Name] {
			return nil, nil
		}
		return source.StoredBytes(t.Name)
	})
}

// checkTensors reads a file back and compares each tensor with the data that want returns for the
// source's tensor. It skips the tensors for which want returns nil.
func checkTensors(source *model.Checkpoint, path string, want func(gguf.Tensor) (io.Reader, error)) (err error) {
	written, err := model.OpenAny(path)
	if err != nil {
		return fmt.Errorf("writer: the export cannot be read back: %w", err)
	}
	defer func() { err = errors.Join(err, written.Close()) }()
	data := map[string][]byte{}
	for _, part := range written.Parts() {
		for _, t := range part.Tensors {
			data[t.Name] = t.Data
		}
	}
	for _, part := range source.Parts() {
		for _, t := range part.Tensors {
			content, err := want(t)
			if err != nil {
				return err
			}
			if content != nil && !holds(content, data[t.Name]) {
				return fmt.Errorf("writer: read back, tensor %s differs from the source's: the export was removed", t.Name)
			}
		}
	}
	return written.Check()
}

// holds reports whether a reader has exactly the given bytes.
func holds(r io.Reader, data []byte) bool {
	buffer := make([]byte, min(len(data)+1, 1<<20))
	for {
		n, err := r.Read(buffer)
		rest, same := bytes.CutPrefix(data, buffer[:n])
		if data = rest; !same || err != nil {
			return same && err == io.EOF && len(data) == 0
		}
	}
}
