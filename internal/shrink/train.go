package shrink

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/model"
)

// Files are the paths that a stage uses.
type Files struct {
	Start, Out string // GGUF files
	Checkpoint string
}

// Options say how to compute. Only Numerics affects the result.
type Options struct {
	Threads  int // 0: one for each CPU
	Numerics engine.Numerics
	Progress func(done, total int, note string) // Unless it is nil, it is called after each step.
}

// Train runs a stage and writes its model in 16 bits. It resumes from the checkpoint if there is
// one, and saves it about once a minute and when ctx is canceled. Interruptions do not change the
// model. The caller deletes the checkpoint.
//
// A training that diverges fails with [fault.ErrJob].
func Train(ctx context.Context, s Stage, data Data, f Files, o Options) (_ Result, err error) {
	source, err := model.Open(f.Start)
	if err != nil {
		return Result{}, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	t, err := newTrainer(source, s, data, o)
	if err != nil {
		return Result{}, err
	}
	defer t.close()
	if err := t.restore(f.Checkpoint); err != nil {
		return Result{}, err
	}
	if err := t.run(ctx, f.Checkpoint); errors.Is(err, model.ErrNotFinite) {
		return Result{}, fault.Job("stage %s diverged at step %d (%w): try another --seed", s.Name, t.Step+1, err)
	} else if err != nil {
		return Result{}, err
	}
	result, err := t.validate(ctx)
	if err != nil {
		return Result{}, err
	}
	return result, t.write(f.Out)
}

// run makes the remaining steps.
func (t *trainer) run(ctx context.Context, checkpoint string) error {
	due := time.Now().Add(time.Minute)
	for t.Step < t.stage.Steps {
		elapsed := machine.Stopwatch()
		err := t.step(ctx)
		if err != nil && errors.Is(err, ctx.Err()) { // A canceled step changes no state.
			return errors.Join(err, t.save(checkpoint))
		} else if err != nil {
			return err
		}
		t.Seconds += elapsed().Seconds()
		t.report()
		if began := time.Now(); began.After(due) {
			if err := t.save(checkpoint); err != nil {
				return err
			}
			due = time.Now().Add(max(time.Minute, 40*time.Since(began)))
		}
	}
	return nil
}

// report weights the steps by their cost. Early steps take several times as long as late ones, so
// their plain number would give a wrong estimate of the time left.
func (t *trainer) report() {
	if t.options.Progress == nil {
		return
	}
	s, from := t.stage, t.start.Parameters
	done := float64(s.Steps) * (s.effort(t.Step, from) / max(1, s.effort(s.Steps, from)))
	t.options.Progress(int(done), s.Steps, fmt.Sprintf("loss %.3f, %s parameters", t.Loss, millions(parameters(t.config))))
}

// validate scores the model on the validation examples.
func (t *trainer) validate(ctx context.Context) (Result, error) {
	c, data := t.config, t.examples.data
	r := Result{Parameters: parameters(c), Layers: layers(c), Hidden: c.Hidden, Tokens: t.Tokens, Seconds: t.Seconds}
	_, count := data.Sizes()
	for first := 0; first < count; first += t.stage.Batch {
		var b batch
		for i := first; i < min(first+t.stage.Batch, count); i++ {
			b.add(data.Validation(i))
		}
		loss := engine.Loss{Targets: b.targets, Predictions: count}
		value, err := t.engine.Gradient(ctx, b.sequences, nil, loss, func(string) bool { return false }, nil)
		if err != nil {
			return r, err
		}
		r.Loss += value.NLL
		for _, right := range value.Greedy {
			if right {
				r.Accuracy++
			}
		}
	}
	r.Accuracy /= float64(max(count, 1))
	return r, nil
}

func (t *trainer) write(path string) error {
	if err := durable.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err := export.GGUF(path, t.view, nil, export.GGUFOptions{})
	return err
}

func millions(n int64) string {
	if n >= 100e6 {
		return fmt.Sprintf("%dM", n/1e6)
	}
	return fmt.Sprintf("%.3gM", float64(n)/1e6)
}
