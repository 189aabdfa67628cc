package price

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The memory of a job is shared out before the search begins. What types of keys, types of values
// and levels of weights cost adds up to within 2 %, so that each is priced alone: the best sum over
// all pairs of types, each with the weights that a knapsack picks for the rest of the memory, is
// the optimum of one knapsack over all of them. The search then has a size as its target, like any
// other.

// cacheVersion identifies the way in which types of the cache are priced.
const cacheVersion = "cache/1"

// evenTypes are the types that keys and values can both have in every build of llama.cpp, on every
// device. With other types, or with different types for keys and values, CUDA needs a build with
// GGML_CUDA_FA_QUANTS=all. Otherwise it converts them, and older versions run attention on the CPU:
// https://github.com/ggml-org/llama.cpp/issues/27109.
var evenTypes = []string{"f16", "q8_0", "q4_0"}

// DefaultCacheTypes returns the types of llama.cpp's cache for a job that names none.
func DefaultCacheTypes() []string { return slices.Clone(evenTypes) }

// otherTypes are the cache types of the runtimes beside llama.cpp. f16 stands for 16 bits,
// whichever the model has.
var otherTypes = map[string][]string{jobs.DeployableVLLM: {"f16", level.CacheFP8}, jobs.DeployableMLX: {"f16"}}

// cacheUnit is the unit of a bank that has the costs of types which keys and values share.
const cacheUnit = "cache"

// cacheOptions are the types that the cache of a job may have, and what they cost.
type cacheOptions struct {
	types []level.CacheType
	even  bool // keys and values have the same one
	// costs has by unit the KL divergence, in nats a token, that each type adds.
	costs map[string]map[string]float64
}

// cacheOptionsOf returns the types that a job allows on a model. Latent attention has one vector
// for both, and so one type.
func cacheOptionsOf(job jobs.Run, h export.Holding) (o cacheOptions, err error) {
	names, known := evenTypes, func(name string) error {
		_, err := export.ParseCacheType(name)
		return err
	}
	own, other := otherTypes[job.Deployable]
	if other {
		names, known = own, func(name string) error {
			if !slices.Contains(own, name) {
				return fmt.Errorf("%s has no KV cache of type %q: want %s", job.Deployable, name, strings.Join(own, ", "))
			}
			return nil
		}
	}
	o = cacheOptions{even: other || len(job.CacheTypes) == 0 || h.Latent(), costs: map[string]map[string]float64{}}
	if len(job.CacheTypes) > 0 {
		names = job.CacheTypes
	}
	for _, name := range names {
		if err := known(name); err != nil {
			return o, fault.Job("--cache-types: %w", err)
		}
		t, err := level.ParseCacheType(name)
		if err != nil {
			return o, err
		}
		o.types = append(o.types, t)
	}
	for _, unit := range o.units() {
		o.costs[unit] = map[string]float64{"f32": 0, "f16": 0} // what people run
	}
	return o, nil
}

// holdingOf returns what the runtime of a job holds of a model.
func holdingOf(ck *model.Checkpoint, job jobs.Run) (export.Holding, error) {
	switch job.Deployable {
	case jobs.DeployableVLLM:
		return export.VLLMMemoryOf(ck)
	case jobs.DeployableMLX:
		return export.MLXMemoryOf(ck)
	}
	return export.MemoryOf(ck)
}

func (o cacheOptions) units() []string {
	if o.even {
		return []string{cacheUnit}
	}
	return []string{model.CacheKeys, model.CacheValues}
}

// passes returns how often a text is run to price the types: the first time as it is.
func (o cacheOptions) passes() int {
	n := 1
	for _, t := range o.types {
		if _, free := o.costs[o.units()[0]][t.String()]; !free {
			n += len(o.units())
		}
		if t.Calibrated() {
			n++
		}
	}
	return n
}

// pairs returns the pairs of types that fit the model's heads.
func (o cacheOptions) pairs(h export.Holding, length int) (list []pricedPair) {
	for _, k := range o.types {
		for _, v := range o.types {
			m, err := h.At(length, k, v)
			if o.even && k != v || err != nil {
				continue
			}
			p := pricedPair{keys: k, values: v, beside: m.Cache + m.Compute, kl: o.costs[cacheUnit][k.String()]}
			if !o.even {
				p.kl = o.costs[model.CacheKeys][k.String()] + o.costs[model.CacheValues][v.String()]
			}
			list = append(list, p)
		}
	}
	return list
}

// pricedPair is a pair of types of the cache.
type pricedPair struct {
	keys, values level.CacheType
	beside       int64 // bytes of cache and buffers
	kl           float64
}

// cacheShare is the part of the tokens on the way to a run's first file that the types may be
// priced on as well.
const cacheShare = 4

// text returns the text that the types are priced on: one window as long as the context if
// calibration has as many tokens and they take no more than their share of the time.
func (o cacheOptions) text(job jobs.Run, length int, calibration corpus.Windows) []int32 {
	n := min(int64(length), max(int64(job.SeqLen), job.FirstTokens()/cacheShare/int64(o.passes())))
	all := slices.Concat(calibration.Tokens...)
	return all[:min(int64(len(all)), n)]
}

// CacheTokens returns the number of tokens that a job on a model takes to price the types of its
// cache.
func CacheTokens(ck *model.Checkpoint, job jobs.Run, calibration corpus.Windows) (int, error) {
	h, err := holdingOf(ck, job)
	if err != nil {
		return 0, err
	}
	o, err := cacheOptionsOf(job, h)
	return o.passes() * len(o.text(job, job.ContextTokens(ck.Config().MaxPositions), calibration)), err
}

// priceCache measures what the types cost on a text, unless the run's bank has that.
func priceCache(ctx context.Context, h *host.Host, r *rundir.Run, s *evaluator.Slot, o cacheOptions, text []int32, report payload.Reporter) error {
	b, err := h.Bank(r)
	if err != nil {
		return err
	}
	digest := durable.Digest([]byte(cacheVersion+" "+r.Prepared.ComputedBy()+" "+r.Prepared.Teacher), []byte(evaluator.WindowKey(text)))[:16]
	type lack struct {
		unit string
		of   string
	}
	var lacks []lack
	var variants []model.Variant
	var peaks []model.CachePeaks
	for _, unit := range o.units() {
		stored, err := b.Costs(digest, unit)
		if err != nil {
			return err
		}
		for _, t := range o.types {
			name := t.String()
			if _, free := o.costs[unit][name]; free {
				continue
			}
			if c, ok := stored[name]; ok {
				o.costs[unit][name] = c.KL
				continue
			}
			if t.Calibrated() && peaks == nil {
				if peaks, err = s.CachePeaks(ctx, [][]int32{text}, nil); err != nil {
					return err
				}
			}
			v, err := level.Cached(t, t, s.Config(), peaks)
			if err != nil { // heads are not whole blocks of it: no pair has it
				continue
			}
			if unit != cacheUnit {
				v = model.Variant{unit: v[unit]}
			}
			lacks, variants = append(lacks, lack{unit, name}), append(variants, v)
		}
	}
	if len(lacks) == 0 {
		return nil
	}
	count := report.Count(payload.Progress{Total: int64(len(variants) + 1), Unit: "types", Note: "measuring KV cache types"})
	count(0)
	windows := [][]int32{text}
	teacher, err := s.Teacher(ctx, windows, func() { count(0) })
	if err != nil {
		return err
	}
	outcomes, err := s.Score(ctx, windows, teacher, variants, func(done int) { count(done + 1) })
	if err != nil {
		return err
	}
	for i, l := range lacks {
		kl := prohibitive // its output is not finite
		if outcomes[i].Err == nil {
			kl = outcomes[i].Windows[0].KL / float64(outcomes[i].Windows[0].Tokens)
		}
		o.costs[l.unit][l.of] = kl
		if err := b.PutCosts(digest, l.unit, map[string]bank.Cost{l.of: {KL: kl}}); err != nil {
			return err
		}
	}
	return nil
}

// useful returns the pairs that no other one is smaller and better than, from the largest to the
// smallest.
func useful(list []pricedPair) []pricedPair {
	slices.SortStableFunc(list, func(a, b pricedPair) int {
		return cmp.Or(cmp.Compare(a.beside, b.beside), cmp.Compare(a.kl, b.kl))
	})
	least := math.Inf(1)
	list = slices.DeleteFunc(list, func(p pricedPair) bool {
		worse := p.kl >= least
		least = min(least, p.kl)
		return worse
	})
	slices.Reverse(list)
	return list
}
