package training

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/nas"
	"github.com/paretopress/paretopress/sparseft"
	"github.com/paretopress/paretopress/workflows/payload"
)

// grace is how long the current microbatch may take to finish when the training is interrupted,
// since the state can be saved only between two microbatches.
const grace = 6 * time.Second

// Run continues a training from its last checkpoint up to step in.To. It saves a checkpoint at the
// end and every half minute, or less often if saving would take more than a twentieth of the time;
// see [checkpointInterval]. The result does not depend on where the training was interrupted. A
// loss or a gradient that is not finite ends the training with [fault.ErrJob]; the last checkpoint
// then holds the last good step.
func Run(ctx context.Context, pool *evaluator.Pool, in payload.TrainInput, report payload.Reporter) (payload.TrainResult, error) {
	elapsed := machine.Stopwatch()
	var out payload.TrainResult
	t, err := open(ctx, pool, in.Folder)
	if err != nil {
		return out, err
	}
	defer t.close()
	if _, err := t.prepared(); err != nil {
		return out, err
	}
	trainer, kept, err := t.restore()
	if err != nil {
		return out, err
	}
	trainer.Threads = t.slot.Threads
	start := kept.Tokens
	err = t.advance(ctx, trainer, &kept, in.To, report)
	out.Step, _ = trainer.Cursor()
	out.Loss, out.Tokens, out.Seconds = trainer.Loss(), kept.Tokens-start, elapsed().Seconds()
	return out, t.classify(err)
}

// classify marks errors that no retry can mend.
func (t *training) classify(err error) error {
	if errors.Is(err, sparseft.ErrDiverged) || errors.Is(err, model.ErrNotFinite) {
		return fault.Job("%w; %s holds the last good state", err, t.checkpoint())
	}
	return err
}

// advance trains up to a step.
func (t *training) advance(ctx context.Context, trainer *sparseft.Trainer, kept *checkpointHeader, to int, report payload.Reporter) (err error) {
	weights, candidate := t.workingWeights(trainer)
	at := map[string]int{}
	for i, g := range t.targets {
		at[g.Name] = i
	}
	began, elapsed, start := time.Now(), machine.Stopwatch(), kept.Tokens
	saves := saver{t: t, trainer: trainer, began: began, timed: kept.Seconds > 0 || start == 0, last: began}
	defer func() { err = errors.Join(err, saves.wait()) }()
	begun, _ := trainer.Cursor()
	progress := payload.Progress{Done: int64(begun), Total: int64(t.options.Steps), Unit: "steps", Note: "training"}
	for !trainer.Done() {
		report(progress)
		if ctx.Err() != nil { // no work is lost between two microbatches
			return errors.Join(ctx.Err(), saves.save(*kept))
		}
		step, _ := trainer.Cursor()
		if step >= to {
			break
		}
		if saves.due() { // a step of many microbatches may take longer
			if err := saves.begin(*kept); err != nil {
				return err
			}
		}
		if err := t.microbatch(ctx, trainer, candidate, at, kept, &saves); err != nil {
			return err
		}
		if !trainer.Due() {
			continue
		}
		if err := saves.wait(); err != nil {
			return err
		}
		patches, err := trainer.Step()
		if err != nil {
			return err
		}
		trainer.Apply(patches, weights)
		kept.Losses = append(kept.Losses, trainer.Loss())
		progress.Done = int64(step + 1)
		progress.Note = fmt.Sprintf("loss %.4f, %.0f tokens/s", trainer.Loss(), float64(kept.Tokens-start)/elapsed().Seconds())
		if t.supernet != nil {
			progress.Note += ", " + t.supernet.note()
		}
	}
	report(progress)
	return saves.save(*kept)
}

// microbatch runs the next microbatch forward and backward. When interrupted, it waits up to the
// grace period for the microbatch to finish. If it is cancelled after that, it saves the state from
// before the microbatch, unless gradients have been added to it already.
func (t *training) microbatch(ctx context.Context, trainer *sparseft.Trainer, candidate model.Variant, at map[string]int, kept *checkpointHeader, saves *saver) error {
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		select {
		case <-time.After(grace):
			cancel()
		case <-work.Done():
		}
	})()
	step, micro := trainer.Cursor()
	n := step*t.options.Accumulation + micro
	targeted := func(module string) bool { _, ok := at[module]; return ok }
	var added atomic.Bool
	add := func(module string, g sparseft.Gradient) error {
		added.Store(true)
		return trainer.Add(at[module], g)
	}
	var value evaluator.LossValue
	var err error
	var e examples
	if t.supernet != nil {
		e = t.examples(n / nas.PerStep)
		value, err = t.subnetworkGradient(work, n, e, candidate, targeted, add)
	} else {
		e = t.examples(n)
		value, err = t.gradient(work, e, candidate, targeted, add)
	}
	switch {
	case err != nil && ctx.Err() != nil && !added.Load():
		return errors.Join(ctx.Err(), saves.save(*kept))
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return fmt.Errorf("step %d, microbatch %d: %w", step+1, micro+1, err)
	}
	if err := trainer.EndMicrobatch(value.Loss, float64(value.Counted)); err != nil {
		return err
	}
	if t.supernet == nil || n%nas.PerStep == 0 { // each token counts once
		for _, tokens := range e.tokens {
			kept.Tokens += int64(len(tokens))
		}
	}
	return nil
}

// examples returns the examples of microbatch n or, if subnetworks are trained, of group n.
func (t *training) examples(n int) examples {
	return t.train.pick(microbatchExamples(t.job.Seed, len(t.train.tokens), t.job.Batch, n))
}

// gradient calls add with the gradient of each target at the present weights.
func (t *training) gradient(ctx context.Context, e examples, candidate model.Variant, targeted func(module string) bool, add func(module string, g sparseft.Gradient) error) (value evaluator.LossValue, err error) {
	var teacher evaluator.Teacher
	if t.job.Objective == jobs.ObjectiveKL {
		if teacher, err = t.slot.Teacher(ctx, e.tokens, func() {}); err != nil {
			return value, err
		}
	}
	return t.slot.Gradient(ctx, e.tokens, candidate, t.loss(e, teacher), targeted,
		func(module string, g evaluator.Gradient) error { return add(module, g) })
}
