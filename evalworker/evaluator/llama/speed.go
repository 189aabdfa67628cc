package llama

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// A round of a measurement reads a prompt and then generates tokens, each timed by itself.
const (
	promptTokens = 32
	timedTokens  = 12
	leastRounds  = 3
	mostRounds   = 5
)

// steady is the most by which the tokens of an undisturbed round differ: the upper quartile of their
// times over the lower one, which is the time that counts.
const steady = 1.25

// probeWeights limits the model that a type is timed on. It is larger than a processor's cache in
// every type that is limited by memory, and takes about a second.
const probeWeights = 160e6

// A Stopwatch times llama.cpp on the device that it would use. It must be closed.
type Stopwatch struct{ runtime *fileRuntime }

// NewStopwatch starts llama.cpp with so many threads. It fails if there are no libraries that fit.
func NewStopwatch(ctx context.Context, o Options, threads int) (*Stopwatch, error) {
	r, err := newRuntime(ctx, o, threads)
	return &Stopwatch{r}, err
}

// Close ends llama.cpp.
func (s *Stopwatch) Close() { s.runtime.Close() }

// Table returns a table without times that says what would be measured for a model: a few blocks of
// about its shape. Equal ones need not be measured again.
func (s *Stopwatch) Table(c model.Config) device.Table {
	const step = 256 // the longest block of a type
	ffn := c.Hidden
	for _, m := range c.Matrices() {
		ffn = max(ffn, m.Cols)
	}
	shape := device.Shape{Hidden: min(8192, (c.Hidden+step-1)/step*step), FFN: min(16384, (ffn+step-1)/step*step), Blocks: 1}
	shape.Blocks = max(1, int(min(probeWeights, float64(c.Parameters()))/shape.Weights()+0.5))
	r := s.runtime
	return device.Table{Version: device.Version, Device: cmp.Or(r.device.Description, r.device.Name), Runtime: "llama.cpp " + r.child.Library.Version, Threads: r.threads, Shape: shape}
}

// Types fills in the times of a table from [Stopwatch.Table]. Each type is timed in a model whose
// matrices all have it, so llama.cpp chooses its kernels and repacks weights as it does for users.
// Types that it cannot load are left out. progress is called before each round.
func (s *Stopwatch) Types(ctx context.Context, t *device.Table, kinds []packed.GGMLType, progress func(done, total int, kind string)) error {
	dir, err := os.MkdirTemp("", "paretopress-llama-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	thin := device.Shape{Hidden: 256, FFN: 256, Blocks: 64}
	probes := []*probe{{shape: thin, kind: packed.Q8_0}}
	for _, kind := range slices.Concat([]packed.GGMLType{packed.Q8_0, packed.F16}, kinds) {
		if !slices.ContainsFunc(probes[1:], func(p *probe) bool { return p.kind == kind }) {
			probes = append(probes, &probe{shape: t.Shape, kind: kind})
		}
	}
	// The types take turns, since other work slows a machine down for seconds at a time.
	for round := range mostRounds {
		for i, p := range probes {
			if p.lacking || p.done() {
				continue
			}
			progress(min(round, leastRounds-1)*len(probes)+i, leastRounds*len(probes), p.kind.String())
			err := s.load(ctx, filepath.Join(dir, fmt.Sprint(round, "-", i, ".gguf")), p)
			if p.lacking = err != nil && i > 2 && s.runtime.child.Alive(); p.lacking {
				continue
			}
			if err == nil {
				err = s.round(ctx, &p.timing)
			}
			if err != nil {
				return fmt.Errorf("type %v: %w", p.kind, err)
			}
		}
	}
	bare, whole, unsteady := probes[0].best, map[string]device.Rate{}, 0 // nanoseconds of the models
	for _, p := range probes[1:] {
		if p.lacking {
			continue
		}
		if whole[p.kind.String()] = p.best; !p.steady {
			unsteady++
		}
	}
	t.Busy = 4*unsteady > len(whole)
	eight := whole[packed.Q8_0.String()]
	t.Block = device.Rate{Decode: blockTime(thin, bare.Decode, t.Shape, eight.Decode), Prefill: blockTime(thin, bare.Prefill, t.Shape, eight.Prefill)}
	t.Types = map[string]device.Rate{}
	for name, r := range whole {
		each := func(all, block float64) float64 {
			return 1e3 * max(all-float64(t.Shape.Blocks)*block, all/10) / t.Shape.Weights()
		}
		t.Types[name] = device.Rate{Decode: each(r.Decode, t.Block.Decode), Prefill: each(r.Prefill, t.Block.Prefill)}
	}
	return nil
}

// blockTime returns what a block takes beside its products, from the times of a thin and a wide model
// in one type. It is 0 if they are too much alike to tell.
func blockTime(thin device.Shape, thinTime float64, wide device.Shape, wideTime float64) float64 {
	perBlock := func(s device.Shape, time float64) (weights, each float64) {
		return s.Weights() / float64(s.Blocks), time / float64(s.Blocks)
	}
	few, short := perBlock(thin, thinTime)
	many, long := perBlock(wide, wideTime)
	if many < 2*few {
		return 0
	}
	return min(short, max(0, short-few*(long-short)/(many-few)))
}

// File returns the nanoseconds of a token of a GGUF file at the start of a text, as llama-bench
// measures them, and whether other work has disturbed every round.
func (s *Stopwatch) File(ctx context.Context, ck *model.Checkpoint) (r device.Rate, busy bool, err error) {
	if _, err := s.runtime.Load(ctx, ck); err != nil {
		return r, false, err
	}
	var t timing
	for !t.done() && err == nil {
		err = s.round(ctx, &t)
	}
	return t.best, !t.steady, err
}

// timing is the result of some rounds. The best counts, since other work only ever adds time.
type timing struct {
	best   device.Rate // nanoseconds a token
	rounds int
	steady bool // in one of them
}

func (t timing) done() bool { return t.rounds == mostRounds || t.rounds >= leastRounds && t.steady }

// load loads a probe from a temporary file. The name must be new, since the last file is still mapped.
func (s *Stopwatch) load(ctx context.Context, path string, p *probe) error {
	if err := p.write(path); err != nil {
		return err
	}
	defer func() { _ = os.Remove(path) }()
	r := s.runtime
	a := llama.LoadArgs{Path: path, Threads: r.threads, AsRun: true}
	if r.device.GPU {
		a.Device, a.Blocks = r.device.Name, -1
	}
	return r.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight))
}

// round times the loaded model once more.
func (s *Stopwatch) round(ctx context.Context, t *timing) error {
	step := func(a llama.AnswerArgs) (float64, error) {
		began := time.Now()
		err := s.runtime.child.Call(ctx, llama.MethodAnswer, a, new([]int32))
		return float64(time.Since(began)), err
	}
	add := func(at, tokens int) (float64, error) {
		return step(llama.AnswerArgs{Texts: []llama.Addition{{At: at, Tokens: make([]int32, tokens)}}})
	}
	if _, err := step(llama.AnswerArgs{Slots: 1, Room: promptTokens + timedTokens}); err != nil {
		return err
	}
	prompt, err := add(0, promptTokens)
	if err != nil {
		return err
	}
	tokens := make([]float64, timedTokens)
	for i := range tokens {
		if tokens[i], err = add(promptTokens+i, 1); err != nil {
			return err
		}
	}
	slices.Sort(tokens)
	now := device.Rate{Decode: tokens[timedTokens/4], Prefill: prompt / promptTokens}
	if t.rounds++; t.rounds == 1 {
		t.best = now
	}
	t.best = device.Rate{Decode: min(t.best.Decode, now.Decode), Prefill: min(t.best.Prefill, now.Prefill)}
	t.steady = t.steady || tokens[3*timedTokens/4] <= steady*t.best.Decode
	return nil
}
