package llama

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// Limits of the answers that are written side by side: their number, and the tokens that all of them
// have room for. So many tokens take 1 GB for a model of 8 billion weights.
const (
	maxSlots   = 8
	slotTokens = 8192
)

// minRoom is the number of tokens that llama.cpp reserves for an answer in any case.
const minRoom = 256

// noiseBatch is the number of tokens that are computed together to measure the runtime's noise. Like
// the single tokens of an answer, so few take other kernels than a prompt does.
const noiseBatch = 16

// fileRuntime runs GGUF files in a child process, as llama.cpp's own programs do.
type fileRuntime struct {
	child   *llama.Process
	device  llama.Device
	threads int
	onCPU   bool // the card had no room for the first model's head, so the kept predictions are here

	loaded, taught *model.Checkpoint // the model in the child, and the last one that taught
	pairs          tokenPairs        // see [evaluator.Pair]

	// cleanups remove temporary files once the child has ended. Windows cannot remove them earlier,
	// while the child has them mapped.
	cleanups []func()
}

// NewRuntime starts llama.cpp as an [evaluator.Runtime] with so many threads. Products with packed
// weights round their inputs there, and keys and values are kept in 16 bits. A model that is no GGUF
// file is loaded from a temporary copy in 16 bits. It fails if there are no libraries that fit.
func NewRuntime(ctx context.Context, o Options, threads int) (evaluator.Runtime, error) {
	r, err := newRuntime(ctx, o, threads)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func newRuntime(ctx context.Context, o Options, threads int) (*fileRuntime, error) {
	child, err := Open(ctx, o)
	if err != nil {
		return nil, err
	}
	r := &fileRuntime{child: child, device: pick(child.Library.Devices, o.Device), threads: min(threads, machine.Cores())}
	if r.device.Name == "" {
		child.Close()
		return nil, fmt.Errorf("llama.cpp has no device %s", cmp.Or(o.Device, "to compute on"))
	}
	return r, nil
}

func (r *fileRuntime) String() string {
	return fmt.Sprintf("llama.cpp %s on %s", r.child.Library.Version, r.device.Name)
}

// discard removes temporary files that the child has mapped, as soon as the system allows it.
func (r *fileRuntime) discard(remove func()) {
	if runtime.GOOS == "windows" {
		r.cleanups = append(r.cleanups, remove)
		return
	}
	remove()
}

func (r *fileRuntime) Close() {
	r.child.Close()
	for _, cleanup := range r.cleanups {
		cleanup()
	}
}

// worthHaving returns the number of threads for a model: at most one for every 4 MiB. ggml's threads
// spin while they wait for each other, which on a busy machine makes a tiny model a hundred times
// slower than a single thread does.
func worthHaving(threads int, ck *model.Checkpoint) int {
	return min(threads, 1+int(ck.FileBytes()>>22))
}

func (r *fileRuntime) Load(ctx context.Context, ck *model.Checkpoint) (ends []int32, err error) {
	if err := checkFile(r.child.Library, ck); err != nil {
		return nil, err
	}
	r.loaded, r.pairs = ck, tokenPairs{}
	a := llama.LoadArgs{Path: ck.GGUFPath(), Threads: worthHaving(r.threads, ck), AsRun: true, FreeCoresOnly: true, Memory: math.MaxInt64}
	if a.Path == "" || ck.ForOllama() {
		f, remove, err := plainFile(ck, packed.F16)
		if err != nil {
			return nil, err
		}
		defer r.discard(remove)
		a.Path = f.path
	}
	if r.device.GPU && !r.onCPU {
		if a.Blocks = r.blocksOnCard(ck); a.Blocks != 0 {
			a.Device = r.device.Name
		}
		r.onCPU = a.Blocks == 0
	}
	if err := r.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight)); err != nil {
		return nil, err
	}
	err = r.child.Call(ctx, llama.MethodEnds, llama.None{}, &ends)
	return ends, err
}

// Pair implements [evaluator.Pair].
func (r *fileRuntime) Pair(match *pairing.Match) { r.pairs = pairsOf(match) }

// blocksOnCard returns how many of a model's last blocks have room on the card, the head being one
// more; -1 if all have.
func (r *fileRuntime) blocksOnCard(ck *model.Checkpoint) int {
	const context = 2 << 30 // bytes for keys and values
	c := ck.Config()
	each := float64(ck.FileBytes()) / float64(c.Parameters())
	sizes := blockSizes(c, func(rows, cols int) int64 { return int64(each * float64(rows) * float64(cols)) })
	logits := int64(4*c.Vocab) * llama.RowsAtOnce
	return lastThatFit(sizes, cardRoom(r.device)-context-8*logits) // kept ones, and those being compared
}

func (r *fileRuntime) Answer(ctx context.Context, prompts [][]int32, room int, more func(int, int32) bool) error {
	room = max(room, minRoom)
	slots := max(1, min(maxSlots, slotTokens/room, len(prompts)))
	step := func(a llama.AnswerArgs) (next []int32, err error) {
		err = r.child.Call(ctx, llama.MethodAnswer, a, &next)
		return next, err
	}
	if _, err := step(llama.AnswerArgs{Slots: slots, Room: room}); err != nil {
		return err
	}
	var texts []llama.Addition // that go on, ordered by slot: llama.cpp takes neighbours together
	of := make([]int, slots)   // the prompt in each slot
	// advance computes some texts and returns those that go on, with their next tokens.
	advance := func(some []llama.Addition) (left []llama.Addition, err error) {
		next, err := step(llama.AnswerArgs{Texts: some})
		for i, token := range next {
			if t := some[i]; more(of[t.Slot], token) {
				left = append(left, llama.Addition{Slot: t.Slot, At: t.At + len(t.Tokens), Tokens: []int32{token}})
			}
		}
		return left, err
	}
	for begun := 0; begun < len(prompts) || len(texts) > 0; {
		var err error
		if begun == len(prompts) || len(texts) == slots {
			if texts, err = advance(texts); err != nil {
				return err
			}
			continue
		}
		var fresh []llama.Addition // Short prompts begin together, as far as one batch holds them.
		for slot, left := 0, room; slot < slots && begun < len(prompts); slot++ {
			if slices.ContainsFunc(texts, func(t llama.Addition) bool { return t.Slot == slot }) {
				continue
			}
			left -= len(prompts[begun])
			if left < 0 && fresh != nil {
				break
			}
			fresh = append(fresh, llama.Addition{Slot: slot, Tokens: prompts[begun]})
			of[slot] = begun
			begun++
		}
		if fresh, err = advance(fresh); err != nil {
			return err
		}
		texts = append(texts, fresh...)
		slices.SortFunc(texts, func(a, b llama.Addition) int { return a.Slot - b.Slot })
	}
	return nil
}

// score scores a passage, beside the kept predictions if taught is set.
func (r *fileRuntime) score(ctx context.Context, p evaluator.Passage, taught bool, batch int) (s llama.Scored, err error) {
	a := llama.ScoreArgs{Window: p.Tokens, Skip: p.From - 1, Batch: batch, Rows: r.pairs.file}
	if taught {
		a.Key, a.TaughtRows = r.pairs.taughtKey(p.Tokens), r.pairs.original
	}
	if err := r.child.Call(ctx, llama.MethodScore, a, &s); err != nil {
		return s, err
	}
	if s.Untaught {
		return s, errors.New("the passage was not taught")
	}
	if slices.ContainsFunc(slices.Concat(s.NLL, s.KL), notFinite) {
		return s, fault.NotFinite("the model's output is not finite")
	}
	return s, nil
}

func (r *fileRuntime) Top(ctx context.Context, p evaluator.Passage) ([]int32, error) {
	s, err := r.score(ctx, p, false, 0)
	return s.Top, err
}

func (r *fileRuntime) NLL(ctx context.Context, p evaluator.Passage) (sum float64, err error) {
	s, err := r.score(ctx, p, false, 0)
	for _, x := range s.NLL {
		sum += x
	}
	return sum, err
}

// NLLs returns what NLL returns for each passage. The prefix that neighboring passages share is
// computed once.
func (r *fileRuntime) NLLs(ctx context.Context, passages []evaluator.Passage) (nll []float64, err error) {
	a := llama.ContinuationArgs{Rows: r.pairs.file}
	for _, p := range passages {
		a.Windows = append(a.Windows, p.Tokens)
		a.Starts = append(a.Starts, p.From)
	}
	err = r.child.Call(ctx, llama.MethodContinuations, a, &nll)
	if slices.ContainsFunc(nll, notFinite) || err != nil && strings.Contains(err.Error(), llama.NotFinite) {
		return nil, fault.NotFinite(llama.NotFinite)
	}
	return nll, err
}

func notFinite(x float64) bool { return math.IsNaN(x) || math.IsInf(x, 0) }

func (r *fileRuntime) Teach(ctx context.Context, p evaluator.Passage, noise bool) ([]float64, error) {
	r.taught = r.loaded
	a := llama.TeachArgs{Key: evaluator.WindowKey(p.Tokens), Window: p.Tokens, Skip: p.From - 1}
	if err := r.child.Call(ctx, llama.MethodTeach, a, &llama.None{}); err != nil || !noise {
		return nil, err
	}
	s, err := r.score(ctx, p, true, noiseBatch)
	return s.KL, err
}

func (r *fileRuntime) KL(ctx context.Context, p evaluator.Passage) ([]float64, error) {
	if r.pairs.match == nil && r.taught != nil {
		match, err := pairing.Compare(r.taught, r.loaded)
		if err != nil {
			return nil, err
		}
		r.Pair(match)
	}
	s, err := r.score(ctx, p, true, 0)
	return s.KL, err
}

// TokenNLL returns the NLL of each token of a window after the first.
func (r *fileRuntime) TokenNLL(ctx context.Context, window []int32) ([]float64, error) {
	s, err := r.score(ctx, evaluator.Passage{Tokens: window, From: 1}, false, 0)
	return s.NLL, err
}
