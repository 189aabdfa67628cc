package refine

import (
	"context"
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trialShare says that a trial refines one in so many blocks, rounded up.
const trialShare = 10

// wholeGain is the gain in the KL divergence that the refined matrices cause, relative to the gain in
// the hidden states of the trial. It was fitted to five runs; see docs/explanation/results.md.
const wholeGain = 0.7

// trialBlocks returns the number of blocks at the start of a model that its trial covers. Blocks with
// nothing to refine do not count. It is 0 for a shallow model, because a single block understates
// the gain and two would take too much of the time.
func trialBlocks(c model.Config, levels level.Assignment) int {
	var blocks []int
	for block, modules := range rebuilt(c, levels)[:c.Layers] {
		if len(modules) > 0 {
			blocks = append(blocks, block)
		}
	}
	if len(blocks) <= trialShare {
		return 0
	}
	return blocks[(len(blocks)-1)/trialShare] + 1
}

// fixedShare returns the fraction of a candidate's estimated KL cost that comes from unrefined units
// outside the blocks. Within the blocks, later matrices compensate for such units, even dropped ones.
// costs is indexed by unit and level.
func fixedShare(units []search.Unit, costs [][]float64, c search.Candidate, refined []model.Module) float64 {
	var fixed, total float64
	for i, u := range units {
		cost, parts := costs[i][c[i]], u.Parts()
		total += cost
		inUnit := func(m model.Module) bool { return slices.Contains(parts, m.Name) }
		if !slices.ContainsFunc(parts, model.IsInBlock) && !slices.ContainsFunc(refined, inUnit) {
			fixed += cost
		}
	}
	if total <= 0 {
		return 0
	}
	return fixed / total
}

// predict judges the blocks of a trial on windows that they were not built from.
//
// It compares the errors of the hidden states after these blocks. The KL divergence would need passes
// through the whole model, and its noise is as large as the gain. The states do not show the
// error of the output head, so the gain does not apply to the [fixedShare].
func (r *refiner) predict(ctx context.Context, run *rundir.Run, windows [][]int32, fixed float64) (*payload.RefinementTrial, error) {
	var errs [2][]float64
	for side, b := range []*bank.Bank{r.From, r.Into} {
		v, err := r.trialVariant(b, run.Prepared.AsLlamaCpp)
		if err != nil {
			return nil, err
		}
		for i, window := range windows {
			r.meter.at(stepJudging, float64(side*len(windows)+i)/float64(2*len(windows)), payload.NoteJudging)
			e, err := r.stateErrors(ctx, window, v)
			if err != nil {
				return nil, err
			}
			errs[side] = append(errs[side], e...)
		}
	}
	gain := wholeGain * (1 - fixed) * medianGain(errs[0], errs[1])
	return &payload.RefinementTrial{Gain: gain, Stopped: gain < payload.MinRefinementGain, Tokens: int64(tokensOf(r.Windows))}, nil
}

// medianGain returns the fraction by which the error of the median token has fallen. A mean would
// follow the few tokens that have huge activations or are routed to other experts.
func medianGain(before, after []float64) float64 {
	var gains []float64
	for i, e := range before {
		if e > 0 {
			gains = append(gains, 1-after[i]/e)
		}
	}
	if len(gains) == 0 {
		return 0
	}
	slices.Sort(gains)
	return gains[len(gains)/2]
}

// trialVariant returns the blocks of the trial with their levels from a bank.
func (r *refiner) trialVariant(b *bank.Bank, asLlamaCpp bool) (model.Variant, error) {
	levels := maps.Clone(r.Levels)
	for _, m := range slices.Concat(r.byBlock[r.end:]...) {
		delete(levels, m.Name)
	}
	v, err := r.Slot.Variant(levels, b)
	if err != nil || !asLlamaCpp {
		return v, err
	}
	return r.Slot.AsLlamaCpp(v, levels)
}

// stateErrors returns the squared error of each token's hidden state after the blocks of the trial.
func (r *refiner) stateErrors(ctx context.Context, window []int32, v model.Variant) ([]float64, error) {
	s := make(memoryStreams, evaluator.StreamBytes(r.config, int64(len(window))))
	for block := range r.end {
		if err := r.tracer.Retrace(ctx, [][]int32{window}, s, block, v, func(string) bool { return false }, nil); err != nil {
			return nil, err
		}
	}
	original, variant := s[:len(s)/2], s[len(s)/2:]
	errs := make([]float64, len(window))
	for i := range len(window) * r.config.Hidden {
		d := variant.value(i) - original.value(i)
		errs[i/r.config.Hidden] += float64(d * d)
	}
	if total := sum(errs); math.IsNaN(total) || math.IsInf(total, 0) {
		return nil, fault.NotFinite("refine: a hidden state after block %d is NaN or infinite", r.end-1)
	}
	return errs, nil
}

// memoryStreams holds the hidden states of one window.
type memoryStreams []byte

func (s memoryStreams) ReadAt(p []byte, at int64) (int, error)  { return copy(p, s[at:]), nil }
func (s memoryStreams) WriteAt(p []byte, at int64) (int, error) { return copy(s[at:], p), nil }

func (s memoryStreams) value(i int) float64 {
	return float64(math.Float32frombits(binary.NativeEndian.Uint32(s[4*i:])))
}
