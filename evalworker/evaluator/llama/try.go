package llama

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// threadBytes is how much of a file makes another thread worth having. ggml's threads spin while
// they wait for each other, which on a busy machine takes longer than the products of one token.
const threadBytes = 256 << 20

// Trier returns the [evaluator.Trier] that runs files in llama.cpp. Single tokens take ggml's own
// kernels, which round the inputs; batches may go to a BLAS, which hides what those do.
func Trier(o Options) evaluator.Trier {
	return func(ctx context.Context, path string, tokens []int32, threads int) (runtime string, nll float64, err error) {
		r, err := newRuntime(ctx, o, threads)
		if errors.Is(err, llama.ErrNotFound) { // without the ways to install it: this is said of every file
			return "", 0, errors.New("llama.cpp's libraries were not found; name their directory with --llama or PARETOPRESS_LLAMA")
		} else if err != nil {
			return "", 0, err
		}
		defer r.Close()
		ck, err := model.OpenAny(path)
		if err != nil {
			return "", 0, err
		}
		defer func() { err = errors.Join(err, ck.Close()) }()
		if ck.FileBytes() > evaluator.MachineMemory()/4*3 { // every token would read it from the disk
			return "", 0, errors.New("the file is too large for this machine's memory")
		}
		r.threads = min(threads, 1+int(ck.FileBytes()/threadBytes))
		if _, err := r.Load(ctx, ck); err != nil {
			return r.String(), 0, err
		}
		nll, err = r.oneByOne(ctx, tokens)
		return r.String(), nll, err
	}
}

// oneByOne returns the mean negative log-likelihood of the tokens after the first.
func (r *fileRuntime) oneByOne(ctx context.Context, tokens []int32) (float64, error) {
	sum := 0.0
	for i, next := range tokens[1:] {
		a := llama.PredictArgs{Tokens: tokens[i : i+1]}
		if i == 0 {
			a.Room = len(tokens)
		}
		var out llama.Floats
		if err := r.child.Call(ctx, llama.MethodPredict, a, &out); err == nil {
			sum += surprise(out.Values(), next)
		} else if strings.Contains(err.Error(), llama.NotFinite) {
			sum = math.NaN()
		} else {
			return 0, err
		}
		if math.IsNaN(sum) || math.IsInf(sum, 0) {
			return 0, fault.NotFinite("its output is not finite at token %d", i+1)
		}
	}
	return sum / float64(len(tokens)-1), nil
}

// surprise returns the negative log-probability that logits give to a token.
func surprise(logits []float32, token int32) float64 {
	top, sum := slices.Max(logits), 0.0
	for _, x := range logits {
		sum += math.Exp(float64(x - top))
	}
	return math.Log(sum) - float64(logits[token]-top)
}
