package training

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

// segmentTokens is the approximate number of tokens that one activity trains on.
const segmentTokens = 1 << 18

// Prepare opens the model and the text of a training folder, measures the model on the held-out
// examples before the training, and pins the folder to these inputs.
func Prepare(ctx context.Context, pool *evaluator.Pool, in payload.PrepareFinetuneInput, report payload.Reporter) (payload.PrepareFinetuneResult, error) {
	var out payload.PrepareFinetuneResult
	report(payload.Progress{Total: 1, Unit: "files", Note: "opening the model"})
	t, err := open(ctx, pool, in.Folder)
	if err != nil {
		return out, err
	}
	defer t.close()
	trainer, _, err := t.restore() // checks that the options fit the targets
	if err != nil {
		return out, err
	}
	p, err := t.prepared()
	if errors.Is(err, errNotPrepared) {
		p, err = t.pin(ctx, report)
	}
	if err != nil {
		return out, err
	}
	out = payload.PrepareFinetuneResult{
		ModelDigest: p.Model, Model: t.slot.Config().Summary(t.job.ModelName()), Trainable: trainer.Trainable(), Targets: len(t.targets),
		Examples: len(t.train.tokens), Tokens: t.tokens(), Cut: t.train.truncated(), Before: p.Before, Bytes: p.Bytes, Stops: t.stops(),
	}
	out.Step, _ = trainer.Cursor()
	if t.train.truncated() > 0 || t.train.skipped > 0 {
		out.Note = fmt.Sprintf("%d examples are longer than %d tokens and were truncated, %d were left out because they have nothing to predict within that length", t.train.truncated(), t.job.SeqLen, t.train.skipped)
	}
	return out, nil
}

// errNotPrepared means that the folder has no prepared.json yet.
var errNotPrepared = errors.New("the training is not prepared")

// prepared reads the inputs that the folder is pinned to and compares them with the current ones.
func (t *training) prepared() (preparedTraining, error) {
	var p preparedTraining
	err := durable.ReadJSON(filepath.Join(t.folder, PreparedFile), &p)
	if errors.Is(err, fs.ErrNotExist) {
		return p, errNotPrepared
	}
	if err != nil {
		return p, err
	}
	now := t.identity()
	now.Before, now.Bytes = p.Before, p.Bytes
	now.Text, now.Config = p.Text, p.Config // what they say is in Examples and Levels
	if now != p {
		return p, fault.Mark(fault.ErrChanged, fmt.Errorf("the model, levels, text or options have changed since the training in %s began", t.folder))
	}
	return p, nil
}

// identity returns the inputs that determine the outcome of a training.
func (t *training) identity() preparedTraining {
	p := preparedTraining{Model: t.slot.Key.Digest, Teacher: t.slot.Key.TeacherDigest, Examples: t.train.digest(), HeldOut: t.heldOut.digest(), Options: t.options, Regrow: t.regrow, Reading: t.text.Reading}
	if t.supernet != nil {
		p.Subnets = t.supernet.digest
	}
	if len(t.base) > 0 {
		var parts [][]byte
		for _, unit := range slices.Sorted(maps.Keys(t.base)) {
			parts = append(parts, []byte(unit+" "+t.base[unit].Key()+"\n"))
		}
		p.Levels = durable.Digest(parts...)
	}
	return p
}

// pin measures the model and writes prepared.json.
func (t *training) pin(ctx context.Context, report payload.Reporter) (preparedTraining, error) {
	p := t.identity()
	p.Text = t.text.Digest
	var err error
	if p.Config, err = t.configDigest(); err != nil {
		return p, err
	}
	if p.Bytes, _, err = t.levels.Bytes(t.slot.Config()); err != nil {
		return p, err
	}
	if p.Before, err = t.measure(ctx, t.base, report.Noted("held-out score before training")); err != nil {
		return p, err
	}
	return p, durable.PublishJSON(t.folder, PreparedFile, p)
}

// stops returns the steps after which an activity ends: one about every segmentTokens tokens. For
// methods that reselect their support, these are steps just after a reselection, when no gradients
// are being accumulated for the next.
func (t *training) stops() []int {
	perStep := t.job.Batch * t.options.Accumulation * t.job.SeqLen
	each := max(1, segmentTokens/perStep)
	shift := 0
	if m := t.options.Method; m == sparseft.SpIELAG || m == sparseft.SpIELMA {
		s := t.options.ReselectionSteps
		each, shift = max(1, (each+s/2)/s)*s, t.options.SelectionAccumulationSteps
	}
	var stops []int
	for at := each + shift; at < t.options.Steps; at += each {
		stops = append(stops, at)
	}
	return append(stops, t.options.Steps)
}

// measured returns the held-out examples to score, evenly spread: all of them, unless that took
// longer than about a tenth of the training.
func (t *training) measured() []int {
	n := max(leastMeasured, t.job.Steps*t.job.Accumulation*t.job.Batch/4)
	return corpus.Spread(len(t.heldOut.tokens), n)
}

// leastMeasured is the number of examples that even the shortest training is measured on.
const leastMeasured = 16

// measure scores a candidate on held-out examples.
func (t *training) measure(ctx context.Context, c model.Variant, report payload.Reporter) (payload.HeldOutLoss, error) {
	e := t.heldOut.pick(t.measured())
	scores, _, err := Score(ctx, t.slot, corpus.Windows{Tokens: e.tokens, Counted: e.counted}, c, true, report)
	if err != nil {
		return payload.HeldOutLoss{}, err
	}
	var nll, kl []float64
	var counts []int
	for _, s := range scores {
		nll, kl, counts = append(nll, s.NLL), append(kl, s.KL), append(counts, s.Tokens)
	}
	n, k := objective.MeanOf(nll, counts), objective.MeanOf(kl, counts)
	return payload.HeldOutLoss{NLL: n.Value, NLLError: n.Error, KL: k.Value, KLError: k.Error, Windows: len(counts)}, nil
}

// Score returns the scores of a variant of the slot's model on the counted tokens of each window:
// the negative log-likelihood and, with kl, the KL divergence from the dense model. took is the
// time without that for the dense model.
func Score(ctx context.Context, s *evaluator.Slot, windows corpus.Windows, v model.Variant, kl bool, report payload.Reporter) (scores []evaluator.WindowScore, took time.Duration, err error) {
	progress := payload.Progress{Total: int64(len(windows.Tokens)), Unit: "windows"}
	// One at a time: the dense model's predictions take much memory and may not fit in the cache
	for i, tokens := range windows.Tokens {
		report(progress)
		loss := evaluator.Loss{Predictions: 1}
		if windows.Counted != nil {
			loss.Counted = windows.Counted[i : i+1]
		}
		if kl {
			if loss.Teacher, err = s.Teacher(ctx, [][]int32{tokens}, func() {}); err != nil {
				return nil, took, err
			}
		}
		elapsed := machine.Stopwatch()
		value, err := s.Gradient(ctx, [][]int32{tokens}, v, loss, func(string) bool { return false }, nil)
		if err != nil {
			return nil, took, err
		}
		took += elapsed()
		scores = append(scores, value.Windows[0])
		progress.Done++
	}
	report(progress)
	return scores, took, nil
}

// Finish writes the trained change as a delta file and measures the model with it in the form that
// is deployed: the delta is merged into the 16-bit weights of pruned and dense modules, and stored
// beside all others.
func Finish(ctx context.Context, pool *evaluator.Pool, in payload.FinishFinetuneInput, report payload.Reporter) (payload.FinishFinetuneResult, error) {
	var out payload.FinishFinetuneResult
	t, err := open(ctx, pool, in.Folder)
	if err != nil {
		return out, err
	}
	defer t.close()
	p, err := t.prepared()
	if err != nil {
		return out, err
	}
	trainer, kept, err := t.restore()
	if err != nil {
		return out, err
	}
	if step, _ := trainer.Cursor(); step == 0 {
		return out, fault.Job("%s: no step was made yet, there is nothing to write", in.Folder)
	}
	trainer.Threads = t.slot.Threads
	delta := trainer.Delta()
	out = payload.FinishFinetuneResult{
		Delta: filepath.Join(in.Folder, DeltaFile), DeltaBytes: delta.Bytes(), Bytes: p.Bytes, Trainable: trainer.Trainable(), Steps: delta.Steps,
		Tokens: kept.Tokens, Seconds: kept.Seconds, Loss: trainer.Loss(), Before: p.Before,
	}
	if err := durable.WriteFrom(out.Delta, delta.Write); err != nil {
		return out, err
	}
	if out.PEFT, err = t.peft(delta); err != nil {
		return out, err
	}
	written, err := ReadDelta(out.Delta, t.slot)
	if err != nil {
		return out, err
	}
	c, more, err := written.Apply(t.slot, t.base)
	if err != nil {
		return out, err
	}
	out.Bytes, out.Beside, out.Regrown = out.Bytes+more.Beside+more.Regrown, more.Beside, more.Regrown
	if !in.Interim {
		if out.After, err = t.measure(ctx, c, report.Noted("held-out score after training")); err != nil {
			return out, err
		}
	}
	return out, writeResult(in.Folder, out)
}

// ReadResult reads the result of a finished training.
func ReadResult(folder string) (out payload.FinishFinetuneResult, err error) {
	return out, durable.ReadJSON(filepath.Join(folder, ResultFile), &out)
}

// peft writes the delta as a Hugging Face PEFT adapter and returns its folder, or an empty path if
// PEFT has no layout for it. The adapter's base is the compressed model, which users must load in
// Python themselves.
func (t *training) peft(delta *sparseft.Delta) (string, error) {
	base := t.job.Model
	if r, err := hub.Parse(base); err == nil {
		base = r.Repo()
	}
	delta, err := ForTransformers(delta, t.slot.Config(), t.slot.Checkpoint.LoadedTensors())
	if err != nil {
		return "", nil // The delta can still be merged.
	}
	adapter, err := delta.PEFT(base)
	if err != nil {
		return "", nil // PEFT has no layout for deltas of this method
	}
	dir := filepath.Join(t.folder, jobdir.PEFT)
	return dir, WritePEFT(dir, adapter)
}
