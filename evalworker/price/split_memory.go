package price

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// smallBatch is llama-server's -ub where the buffers for its usual 512 tokens would take what the
// model needs: they shrink with it, and longer texts are read more slowly. So it must lower the
// loss to smallBatchGain of what it is without.
const (
	smallBatch     = 128
	smallBatchGain = 0.75
)

// SplitMemory shares out the memory of the run's job between weights and cache, unless it has none
// or that is done.
func SplitMemory(ctx context.Context, h *host.Host, r *rundir.Run, report payload.Reporter) error {
	if r.Job.Memory == "" || r.Job.Target != "" {
		return nil
	}
	s, err := h.Slot(ctx, r)
	if err != nil {
		return err
	}
	defer h.Pool.Release(s)
	other := r.Job.Deployable != jobs.DeployableGGUF
	if other { // llama.cpp has no such cache
		if s, err = h.Pool.Differentiable(s); err != nil {
			return err
		}
	}
	memory, err := search.ParseSize(r.Job.Memory)
	if err != nil {
		return fault.Mark(fault.ErrJob, err)
	}
	holding, err := holdingOf(s.Checkpoint, r.Job)
	if err != nil {
		return err
	}
	calibration, err := r.Windows(rundir.PartCalibration)
	if err != nil {
		return err
	}
	trained := s.Config().MaxPositions
	length := r.Job.ContextTokens(trained)
	o, err := cacheOptionsOf(r.Job, holding)
	if err != nil {
		return err
	}
	text := o.text(r.Job, length, calibration)
	if err := priceCache(ctx, h, r, s, o, text, report); err != nil {
		return err
	}
	reads := 0.0
	if r.Job.OnDevice() {
		if reads, err = cacheReads(s.Config(), holding, length/2); err != nil {
			return err
		}
	}
	all, batch := useful(o.pairs(holding, length)), 0
	best, loss, err := bestPair(r, all, memory, reads)
	if err != nil {
		return err
	}
	if !other {
		small := useful(o.pairs(holding.Batch(smallBatch), length))
		b, l, err := bestPair(r, small, memory, reads)
		if err != nil {
			return err
		}
		if l < smallBatchGain*loss || best < 0 {
			holding, all, batch, best = holding.Batch(smallBatch), small, smallBatch, b
		}
	}
	if best < 0 {
		if err := checkMemory(holding, r.Space, r.Job, o, length, trained); err != nil {
			return fault.Mark(fault.ErrJob, err)
		}
		return fault.Job("--speed %v: within %s the fastest weight and KV cache types generate %v tokens "+
			"per second when half of a context of %d tokens is full; a shorter --context is faster",
			r.Job.Speed, r.Job.Memory, mostSpeed(r, all, memory, reads), length)
	}
	pair := all[best]
	cache := func(p pricedPair, n int) jobs.PricedCache {
		c := jobs.Cache{Context: n, Keys: p.keys.String(), Values: p.values.String(), Batch: batch, Single: holding.Single()}
		if other {
			c.Runtime, c.Single = r.Job.Deployable, false // vLLM takes what is left of the card for more texts
		}
		return jobs.PricedCache{KL: p.kl, Cache: c}
	}
	held, err := holding.At(length, pair.keys, pair.values)
	if err != nil {
		return err
	}
	out := jobs.Shares{PricedCache: cache(pair, length), Memory: memory, WeightsBytes: memory - pair.beside, CacheBytes: held.Cache, ComputeBytes: held.Compute, Priced: len(text), CacheReads: reads}
	longest := 0
	if other { // the folder has the scales of this one or none
		all = all[best : best+1]
	}
	largest := r.Space.Bytes(make(search.Candidate, len(r.Space.Units)))
	weights := min(out.WeightsBytes, largest)
	for _, p := range all { // from the dearest in bytes
		n := holding.With(weights).Longest(memory, cmp.Or(trained, length), p.keys, p.values)
		if n > longest {
			out.Others, longest = append(out.Others, cache(p, n)), n
		}
	}
	if err := durable.PublishJSON(r.Folder, jobdir.Memory, out); err != nil {
		return err
	}
	r.Job.Target = out.Target()
	r.SetShares(&out)
	return nil
}

// CheckSplit returns an error for a job whose memory cannot be shared out, before it begins.
func CheckSplit(ck *model.Checkpoint, s *search.Space, job jobs.Run) error {
	trained := ck.Config().MaxPositions
	length := job.ContextTokens(trained)
	if err := checkContext(ck, length); err != nil {
		return err
	}
	h, err := holdingOf(ck, job)
	if err != nil {
		return err
	}
	o, err := cacheOptionsOf(job, h)
	if err != nil {
		return err
	}
	return checkMemory(h.Batch(smallBatch), s, job, o, length, trained)
}

// checkMemory returns an error if not even the smallest weights fit into the memory of a job beside
// the smallest cache. It says what would.
func checkMemory(h export.Holding, s *search.Space, job jobs.Run, o cacheOptions, length, trained int) error {
	memory, err := search.ParseSize(job.Memory)
	if err != nil {
		return err
	}
	smallest := make(search.Candidate, len(s.Units))
	for u := range smallest {
		smallest[u] = len(s.Units[u].Levels) - 1
	}
	h = h.With(s.Bytes(smallest))
	all := o.pairs(h, length)
	if len(all) == 0 {
		return errors.New("--cache-types: the model's head dimension is not a multiple of the block size of these types")
	}
	pair := slices.MinFunc(all, func(a, b pricedPair) int { return cmp.Compare(a.beside, b.beside) })
	least, err := h.At(length, pair.keys, pair.values)
	if err != nil {
		return err
	}
	if least.Total() <= memory {
		return nil
	}
	need := fmt.Sprintf("%d tokens of context take at least %s: weights %s, KV cache %s", length, sizeText(least.Total()), sizeText(least.Weights), sizeText(least.Cache))
	if least.Compute > 0 {
		need += ", buffers " + sizeText(least.Compute)
	}
	if n := h.Longest(memory, cmp.Or(trained, length), pair.keys, pair.values); n > 0 {
		need += fmt.Sprintf("; --context %d would fit", n)
	}
	return &search.RangeError{Min: least.Total(), Err: fmt.Errorf("--memory %s: %s", job.Memory, need)}
}

// sizeText returns a number of bytes as people write it, rounded up so that it can be asked for.
func sizeText(n int64) string {
	if n >= 10_000_000_000 {
		return fmt.Sprintf("%.1fGB", math.Ceil(float64(n)/1e8)/10)
	}
	if n < 100_000_000 {
		return fmt.Sprintf("%.1fMB", math.Ceil(float64(n)/1e5)/10)
	}
	return fmt.Sprintf("%dMB", (n+999_999)/1_000_000)
}
