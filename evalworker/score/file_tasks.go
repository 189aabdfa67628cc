package score

import (
	"context"
	"fmt"
	"os"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/internal/choices"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// answerTasks lets the original and then each file answer all questions.
func (c *comparison) answerTasks(ctx context.Context) error {
	var each int64
	for _, questions := range c.Tasks {
		for _, q := range questions {
			each += int64(len(q.Choices))
		}
	}
	if each == 0 {
		return nil
	}
	answer := c.answerInEngine
	if c.usesLlama() {
		answer = c.answerInLlama
		c.host.Pool.Unload("") // llama.cpp needs the memory.
	}
	progress := payload.Progress{Total: each * int64(1+len(c.files)), Unit: "choices"}
	if err := answer(ctx, c.original, c.reportFrom(progress).Noted(originalNote)); err != nil {
		return fmt.Errorf("%s: %w", c.Teacher, err)
	}
	for _, f := range c.files {
		progress.Done += each
		if f.Err != nil {
			continue
		}
		err := answer(ctx, f, c.reportFrom(progress).Noted(f.name()))
		if err := f.record(err); err != nil {
			return err
		}
	}
	return nil
}

// newLlamaRuntime starts llama.cpp with the libraries that the options name.
func newLlamaRuntime(ctx context.Context, o evaluator.Options) (evaluator.Runtime, error) {
	libraries := llama.Options{Getenv: os.Getenv}
	if o.Llama != nil {
		libraries = llama.Options{Folder: o.Llama.Folder, Getenv: o.Llama.Getenv}
	}
	return llama.NewRuntime(ctx, libraries, o.WithDefaults().Threads)
}

// forTasks returns the match by which a file reads questions. It gets the original's tokens, unless
// its vocabulary is pruned.
func (f *File) forTasks() *pairing.Match {
	if f.pruned() {
		return pairing.Own(f.checkpoint)
	}
	return f.match
}

func (c *comparison) answerInLlama(ctx context.Context, f *File, report payload.Reporter) error {
	rt, err := newLlamaRuntime(ctx, c.host.Options)
	if err != nil {
		return err
	}
	defer rt.Close()
	if _, err := rt.Load(ctx, f.checkpoint); err != nil {
		return err
	}
	evaluator.Pair(rt, f.forTasks())
	f.AnsweredBy = rt.String()
	return c.answer(ctx, rt, f, "", report)
}

func (c *comparison) answerInEngine(ctx context.Context, f *File, report payload.Reporter) error {
	s, err := c.host.Acquire(ctx, c.key(f.ref, evaluator.Engine))
	if err != nil {
		return err
	}
	defer c.host.Pool.Release(s)
	v, err := c.variant(ctx, s, f)
	if err != nil {
		return err
	}
	s.Ignore(pairing.Unpaired(f.forTasks().OriginalRows()))
	defer s.Ignore(nil)
	settings := fmt.Sprint(s.Numerics())
	if s.Numerics() == evaluator.Fast {
		settings += " " + kernel.Active()
	}
	if len(v) > 0 {
		settings += fmt.Sprintf(" rounded=%t keys=%s values=%s", f.RoundedInputs, c.CacheKeys, c.CacheValues)
	}
	return c.answer(ctx, variantRuntime{evaluator.EngineRuntime(c.host.Options), s, v}, f, settings, report)
}

// answer sets the answers of a file that a runtime has loaded. settings names whatever else the
// saved scores depend on.
func (c *comparison) answer(ctx context.Context, rt evaluator.Runtime, f *File, settings string, report payload.Reporter) error {
	match, reader := f.forTasks(), c.original
	if f.pruned() {
		reader = f
	}
	encode, err := corpus.Latest.Encoder(reader.checkpoint)
	if err != nil {
		return err
	}
	if ignored := pairing.Unpaired(match.OriginalRows()); ignored != nil {
		settings += " ignored=" + durable.Digest(durable.EncodeJSON(ignored))
	}
	before := 0
	o := choices.Options{Dir: c.SavedScores, Variant: settings}
	o.Progress = func(done int) { report(payload.Progress{Done: int64(before + done)}) }
	for _, questions := range c.Tasks {
		tokens := questions.Encode(match.Encoder(encode), f.checkpoint.Config().MaxPositions)
		nll, err := choices.Score(ctx, rt, f.checkpoint, tokens, o)
		if err != nil {
			return err
		}
		f.Answers = append(f.Answers, questions.Answers(nll))
		before += len(nll)
	}
	return nil
}

// variantRuntime lets [choices.Score] use a variant of a loaded model, so that the questions get
// the same numerics and activation quantization as the text.
type variantRuntime struct {
	evaluator.Runtime
	slot    *evaluator.Slot
	variant model.Variant
}

// NLLs returns the negative log-likelihood of each passage in nats.
func (r variantRuntime) NLLs(ctx context.Context, passages []evaluator.Passage) ([]float64, error) {
	windows, starts := make([][]int32, len(passages)), make([]int, len(passages))
	for i, p := range passages {
		windows[i], starts[i] = p.Tokens, p.From
	}
	outcomes, err := r.slot.ScoreContinuations(ctx, windows, starts, []model.Variant{r.variant}, nil)
	if err != nil {
		return nil, err
	}
	var nll []float64
	for _, w := range outcomes[0].Windows {
		nll = append(nll, w.NLL)
	}
	return nll, outcomes[0].Err
}
