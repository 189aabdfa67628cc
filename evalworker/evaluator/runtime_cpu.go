package evaluator

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// cpuRuntime is the [Runtime] of package engine.
type cpuRuntime struct {
	options  Options
	model    *engine.Model
	teachers map[string]*engine.Teacher // by WindowKey

	loaded, taught         *model.Checkpoint // of model, and of the last one that taught
	match                  *pairing.Match    // see [Pair]; nil until that is called
	ignored, taughtIgnored []int32           // by model, and by the one that taught
}

// EngineRuntime returns the [Runtime] that is always there. It computes in exact numerics with
// decoded weights, so it has no noise and shows what the weights alone change.
func EngineRuntime(o Options) Runtime {
	return &cpuRuntime{options: o.WithDefaults(), teachers: map[string]*engine.Teacher{}}
}

func (r *cpuRuntime) String() string { return "the program's own engine" }

func (r *cpuRuntime) Close() {
	if r.model != nil {
		r.model.Close()
		r.model = nil
	}
}

func (r *cpuRuntime) Load(_ context.Context, ck *model.Checkpoint) (ends []int32, err error) {
	r.Close()
	r.loaded, r.match, r.ignored = ck, nil, nil
	if r.model, err = engine.Load(ck, engine.Options{Threads: r.options.Threads, Cache: max(0, r.options.Cache)}); err != nil {
		return nil, err
	}
	return ck.EndTokens()
}

// Pair implements [Pair].
func (r *cpuRuntime) Pair(match *pairing.Match) {
	r.match, r.ignored = match, pairing.Unpaired(match.OriginalRows())
	r.model.Ignore(r.ignored)
}

// errAnswered ends the writing of texts that have all ended.
var errAnswered = errors.New("all prompts are answered")

func (r *cpuRuntime) Answer(ctx context.Context, prompts [][]int32, room int, more func(int, int32) bool) error {
	together := max(1, int(max(r.options.Teachers, r.options.Cache/2)/r.model.TextBytes(room)))
	for first := 0; first < len(prompts); first += together {
		some := prompts[first:min(first+together, len(prompts))]
		if err := r.answer(ctx, some, room, func(i int, token int32) bool { return more(first+i, token) }); err != nil {
			return err
		}
	}
	return nil
}

// answer answers prompts side by side. The engine writes texts of one length from one token each, so
// a text is fed its prompt first and is padded after its end.
func (r *cpuRuntime) answer(ctx context.Context, prompts [][]int32, room int, more func(int, int32) bool) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	first := make([]int32, len(prompts))
	for i, p := range prompts {
		first[i] = p[0]
	}
	var mu sync.Mutex
	ended, left := make([]bool, len(prompts)), len(prompts)
	_, err := r.model.Generate(ctx, first, room, func(i int, text []int32, logits []float32) int32 {
		if len(text) < len(prompts[i]) {
			return prompts[i][len(text)]
		}
		token := int32(slices.Index(logits, slices.Max(logits)))
		mu.Lock()
		defer mu.Unlock()
		switch {
		case ended[i]:
		case token < 0: // NaN equals nothing
			stop(fault.NotFinite("the model's output is not finite"))
		case !more(i, token):
			ended[i] = true
			if left--; left == 0 {
				stop(errAnswered)
			}
		}
		return max(0, token)
	}, nil)
	if cause := context.Cause(ctx); errors.Is(cause, errAnswered) {
		return nil
	} else if cause != nil {
		return cause
	}
	return err
}

func (r *cpuRuntime) Top(ctx context.Context, p Passage) ([]int32, error) {
	t, err := r.model.Teach(ctx, [][]int32{p.Tokens}, nil, nil)
	if err != nil {
		return nil, err
	}
	return t.Top(p.Tokens)[p.From-1:], nil
}

func (r *cpuRuntime) NLL(ctx context.Context, p Passage) (float64, error) {
	out, err := r.model.ScoreContinuations(ctx, [][]int32{p.Tokens}, []int{p.From}, []model.Variant{nil}, nil)
	if err != nil {
		return 0, err
	}
	if out[0].Err != nil {
		return 0, out[0].Err
	}
	return out[0].Windows[0].NLL, nil
}

func (r *cpuRuntime) Teach(ctx context.Context, p Passage, noise bool) ([]float64, error) {
	t, err := r.model.Teach(ctx, [][]int32{p.Tokens}, nil, nil)
	if err != nil {
		return nil, err
	}
	r.taught, r.taughtIgnored = r.loaded, r.ignored
	if r.teachers[WindowKey(p.Tokens)] = t; !noise {
		return nil, nil
	}
	return make([]float64, len(p.Tokens)-p.From), nil // no bit depends on the batches
}

var errNotTaught = errors.New("evaluator: the passage was not taught")

func (r *cpuRuntime) KL(ctx context.Context, p Passage) ([]float64, error) {
	if r.taught == nil {
		return nil, errNotTaught
	}
	if r.match == nil {
		match, err := pairing.Compare(r.taught, r.loaded)
		if err != nil {
			return nil, err
		}
		r.Pair(match)
	}
	t := r.teachers[WindowKey(r.match.ToOriginal(p.Tokens))]
	if t == nil {
		return nil, errNotTaught
	}
	if !r.match.SameRows() || !slices.Equal(r.ignored, r.taughtIgnored) {
		// The kept predictions are for other rows, so the teacher predicts again in the model's
		// order.
		teacher, err := engine.Load(r.taught.WithTokens(r.match.OriginalRows()), engine.Options{Threads: r.options.Threads})
		if err != nil {
			return nil, err
		}
		defer teacher.Close()
		teacher.Ignore(r.ignored)
		if t, err = teacher.Teach(ctx, [][]int32{p.Tokens}, nil, nil); err != nil {
			return nil, err
		}
	}
	out, err := r.model.Score(ctx, [][]int32{p.Tokens}, t, []model.Variant{nil}, nil)
	if err != nil {
		return nil, err
	}
	if out[0].Err != nil {
		return nil, out[0].Err
	}
	var kl []float64
	for _, x := range out[0].KL[0][p.From-1:] {
		kl = append(kl, float64(x))
	}
	return kl, nil
}
