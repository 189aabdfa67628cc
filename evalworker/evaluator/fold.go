package evaluator

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/engine"
	"github.com/paretopress/paretopress/model"
)

// The rule for scales. For q, k and v of SmolLM2-1.7B-Instruct in 4 bits, inputs in blocks of 256
// add 55 to 61 % to the error of the weights. With it they add 5 to 6 %, and the error of the
// weights grows by 6 %.
const (
	foldBlock    = 256 // inputs that share a scale where folding pays
	largeInput   = 3   // in medians of the root mean squares: smaller inputs keep their size
	mostChannels = 128 // of a norm
	foldRows     = 256 // of each matrix, for the sizes of its columns
	proofTokens  = 32
)

// ChooseFold returns scales for the channels of the model's norms that are much larger than the
// others on a window, some hundred tokens, and would cost them their precision in llama.cpp's
// kernels. Most models have few of them, and some none. Norms that a quantized tensor reads get
// none, nor do models in other evaluators than [Engine].
//
// It fails unless the rewritten model gives the same predictions.
func (s *Slot) ChooseFold(ctx context.Context, window []int32) (model.Fold, error) {
	source, ok := s.Evaluator.(cpu)
	if !ok || s.Config().Hidden%foldBlock != 0 {
		return nil, nil
	}
	squares, err := source.NormSquares(ctx, window)
	if err != nil {
		return nil, err
	}
	f := model.Fold{}
	for norm, readers := range s.Config().Foldable() {
		weights, err := s.columnSquares(readers)
		if err != nil {
			return nil, err
		}
		if exponents := scalesOf(squares[norm], weights); len(exponents) > 0 {
			f[norm] = exponents
		}
	}
	if len(f) == 0 {
		return nil, nil
	}
	return f, s.prove(ctx, source.Model, f, window[:min(len(window), proofTokens)])
}

// columnSquares returns the sums of the squares of the columns in some rows of tensors, or nil if
// one of them is quantized: with other numbers it could not be copied to a file as it is.
func (s *Slot) columnSquares(names []string) ([]float64, error) {
	sums, row := make([]float64, s.Config().Hidden), make([]float32, s.Config().Hidden)
	for _, name := range names {
		t, err := s.Checkpoint.Tensor(name)
		if err != nil || !t.Plain() {
			return nil, err
		}
		n := min(foldRows, t.Rows())
		for i := range n {
			t.DecodeRows(i*t.Rows()/n, 1, row)
			for j, w := range row {
				sums[j] += float64(w) * float64(w)
			}
		}
	}
	return sums, nil
}

// scalesOf returns the exponents for the channels with the given squares of inputs and weights. A
// channel's inputs and weights, each relative to their median, meet near the middle.
func scalesOf(inputs, weights []float64) map[int]int {
	if weights == nil {
		return nil
	}
	median := func(x []float64) float64 { return slices.Sorted(slices.Values(x))[len(x)/2] }
	usualInput, usualWeight := median(inputs), median(weights)
	channels := make([]int, len(inputs))
	for j := range channels {
		channels[j] = j
	}
	slices.SortStableFunc(channels, func(a, b int) int { return cmp.Compare(inputs[b], inputs[a]) })
	exponents := map[int]int{}
	for _, j := range channels[:min(len(channels), mostChannels)] {
		input, weight := math.Sqrt(inputs[j]/usualInput), math.Sqrt(weights[j]/usualWeight)
		// The nearest power of two to √(input/weight/2).
		for e := 1; e <= model.MostFolded && input > largeInput && input >= weight*float64(int(1)<<(2*e)); e++ {
			exponents[j] = e
		}
	}
	return exponents
}

// prove returns an error unless the model predicts a window alike with and without a fold.
func (s *Slot) prove(ctx context.Context, source *engine.Model, f model.Fold, window []int32) error {
	want, err := source.LogProbs(ctx, window, nil)
	if err != nil {
		return err
	}
	source.Trim()
	view, err := s.Checkpoint.WithFold(f)
	if err != nil {
		return err
	}
	folded, err := engine.Load(view, engine.Options{Threads: s.Threads, Numerics: s.Numerics()})
	if err != nil {
		return err
	}
	defer folded.Close()
	got, err := folded.LogProbs(ctx, window, nil)
	for i := range got { // which have the same bits, unless a number has left the range of float32
		if !(math.Abs(float64(got[i]-want[i])) <= 1e-5) {
			return fmt.Errorf("evaluator: with scales folded into its norms the model gives token "+
				"%d a log-probability of %v, not %v: turn folding off with --fold none", i+1, got[i], want[i])
		}
	}
	return err
}

// Fold returns the scales that are folded into the slot's model; there may be none.
func (s *Slot) Fold() model.Fold {
	f, _ := model.ParseFold(s.Key.Fold) // as it was loaded
	return f
}

// Digest returns the digest of the slot's model with these scales, which deltas are tied to.
func (s *Slot) Digest() string { return s.Fold().Digest(s.Key.Digest) }

// FoldOf returns the [Key.Fold] that the levels of the bank in a folder are for. It is empty if
// there is no such bank, which [Slot.OpenBank] then says.
func FoldOf(dir string) string {
	if dir == "" {
		return ""
	}
	b, err := bank.Open(dir)
	if err != nil {
		return ""
	}
	defer func() { _ = b.Close() }() // opened for reading only
	return b.Header().Fold
}
