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
	"github.com/paretopress/paretopress/model/gguf"
)

// A round of a measurement reads a prompt and then generates tokens, each timed by itself.
const (
	promptTokens = 32
	timedTokens  = 16
	leastRounds  = 2
	mostRounds   = 5
)

// steady is the most by which the tokens of an undisturbed round differ: the upper quartile of their
// times over the lower one.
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
// Types that it cannot load are left out. progress is called with the name of each before it is timed.
func (s *Stopwatch) Types(ctx context.Context, t *device.Table, kinds []packed.GGMLType, progress func(kind string)) error {
	dir, err := os.MkdirTemp("", "paretopress-llama-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	made := 0
	measure := func(shape device.Shape, kind packed.GGMLType) (device.Rate, error) {
		made++ // another name each time, since the file before is still mapped
		path := filepath.Join(dir, fmt.Sprint(made, ".gguf"))
		if err := writeProbe(path, shape, kind); err != nil {
			return device.Rate{}, err
		}
		defer func() { _ = os.Remove(path) }()
		r := s.runtime
		a := llama.LoadArgs{Path: path, Threads: r.threads, AsRun: true}
		if r.device.GPU {
			a.Device, a.Blocks = r.device.Name, -1
		}
		if err := r.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight)); err != nil {
			return device.Rate{}, err
		}
		rate, busy, err := s.time(ctx)
		t.Busy = t.Busy || busy
		return rate, err
	}
	whole := map[string]device.Rate{} // nanoseconds of the model
	for _, kind := range slices.Concat([]packed.GGMLType{packed.Q8_0, packed.F16}, kinds) {
		if _, done := whole[kind.String()]; done {
			continue
		}
		progress(kind.String())
		rate, err := measure(t.Shape, kind)
		if err == nil {
			whole[kind.String()] = rate
		} else if len(whole) < 2 || !s.runtime.child.Alive() { // else this llama.cpp lacks the type
			return fmt.Errorf("type %v: %w", kind, err)
		}
	}
	thin := device.Shape{Hidden: 256, FFN: 256, Blocks: 64}
	bare, err := measure(thin, packed.Q8_0)
	if err != nil {
		return err
	}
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
	return s.time(ctx)
}

// time times the loaded model. The best round counts, since other work only ever adds time, and there
// are more rounds until one was steady.
func (s *Stopwatch) time(ctx context.Context) (best device.Rate, busy bool, err error) {
	step := func(a llama.AnswerArgs) (float64, error) {
		began := time.Now()
		err := s.runtime.child.Call(ctx, llama.MethodAnswer, a, new([]int32))
		return float64(time.Since(began)), err
	}
	add := func(at, tokens int) (float64, error) {
		return step(llama.AnswerArgs{Texts: []llama.Addition{{At: at, Tokens: make([]int32, tokens)}}})
	}
	if _, err := step(llama.AnswerArgs{Slots: 1, Room: promptTokens + timedTokens}); err != nil {
		return best, false, err
	}
	busy = true
	for round := 0; round < leastRounds || busy && round < mostRounds; round++ {
		prompt, err := add(0, promptTokens)
		if err != nil {
			return best, false, err
		}
		tokens := make([]float64, timedTokens)
		for i := range tokens {
			if tokens[i], err = add(promptTokens+i, 1); err != nil {
				return best, false, err
			}
		}
		slices.Sort(tokens)
		busy = busy && tokens[3*timedTokens/4] > steady*tokens[timedTokens/4]
		now := device.Rate{Decode: tokens[timedTokens/2], Prefill: prompt / promptTokens}
		if round == 0 {
			best = now
		}
		best = device.Rate{Decode: min(best.Decode, now.Decode), Prefill: min(best.Prefill, now.Prefill)}
	}
	return best, busy, nil
}

// writeProbe writes a Llama whose blocks have one type, with next to no vocabulary. All weights are 0,
// which takes as long as any other number, so the file is a hole after its header.
func writeProbe(path string, s device.Shape, kind packed.GGMLType) error {
	const words, headDim = 32, 64
	var m gguf.Metadata
	m.Set("general.architecture", "llama")
	m.Set("tokenizer.ggml.model", "no_vocab")
	m.Set("llama.attention.layer_norm_rms_epsilon", float32(1e-5))
	for _, n := range []struct {
		key   string
		value int
	}{
		{"vocab_size", words}, {"context_length", 512}, {"block_count", s.Blocks}, {"embedding_length", s.Hidden}, {"feed_forward_length", s.FFN},
		{"attention.head_count", s.Hidden / headDim}, {"attention.head_count_kv", s.Hidden / headDim / 4},
	} {
		m.Set("llama."+n.key, uint32(n.value))
	}
	var tensors []gguf.Tensor
	add := func(name string, kind packed.GGMLType, shape ...int) {
		tensors = append(tensors, gguf.Tensor{Name: name + ".weight", Type: kind, Shape: shape})
	}
	add("token_embd", packed.F32, words, s.Hidden)
	add("output_norm", packed.F32, s.Hidden)
	for i := range s.Blocks {
		block := fmt.Sprintf("blk.%d.", i)
		add(block+"attn_norm", packed.F32, s.Hidden)
		add(block+"attn_q", kind, s.Hidden, s.Hidden)
		add(block+"attn_k", kind, s.Hidden/4, s.Hidden)
		add(block+"attn_v", kind, s.Hidden/4, s.Hidden)
		add(block+"attn_output", kind, s.Hidden, s.Hidden)
		add(block+"ffn_norm", packed.F32, s.Hidden)
		add(block+"ffn_gate", kind, s.FFN, s.Hidden)
		add(block+"ffn_up", kind, s.FFN, s.Hidden)
		add(block+"ffn_down", kind, s.Hidden, s.FFN)
	}
	header := gguf.Header(m, tensors)
	size := int64(len(header))
	for _, t := range tensors {
		size += gguf.Padded(t.Bytes())
	}
	if err := os.WriteFile(path, header, 0o600); err != nil {
		return err
	}
	return os.Truncate(path, size)
}
