package llama

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/device"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// A type is timed on a model of about so many weights. It may fit into a processor's cache, since
// the other types push it out between its turns. A card needs larger matrices to be kept busy.
var (
	cpuProbe  = probeLimit{hidden: 2048, ffn: 5632, weights: 40e6}
	cardProbe = probeLimit{hidden: 4096, ffn: 14336, weights: 160e6}
)

type probeLimit struct {
	hidden, ffn int
	weights     float64
}

// probeBytes is what the probes of all types together take for each weight of one.
const probeBytes = 16

// A Stopwatch times llama.cpp on the device that it would use. It must be closed.
type Stopwatch struct {
	// BesideCard times the CPU as it computes what has no room on a graphics card. llama.cpp does
	// not repack those weights, so that the card can take them for long prompts.
	BesideCard bool

	runtime *fileRuntime
	took    llama.Took // all that it has timed
}

// NewStopwatch starts llama.cpp with so many threads. It fails if there are no libraries that fit.
func NewStopwatch(ctx context.Context, o Options, threads int) (*Stopwatch, error) {
	r, err := newRuntime(ctx, o, threads)
	return &Stopwatch{runtime: r}, err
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
	r, limit := s.runtime, cpuProbe
	if r.device.GPU && float64(r.device.Total) > 2*probeBytes*cardProbe.weights {
		limit = cardProbe
	}
	shape := device.Shape{Hidden: min(limit.hidden, (c.Hidden+step-1)/step*step), FFN: min(limit.ffn, (ffn+step-1)/step*step), Blocks: 1}
	shape.Blocks = max(1, int(min(limit.weights, float64(c.Parameters()))/shape.Weights()+0.5))
	return device.Table{Version: device.Version, Device: cmp.Or(r.device.Description, r.device.Name), Runtime: "llama.cpp " + r.child.Library.Version, Threads: r.threads, Shape: shape, BesideCard: s.BesideCard}
}

// Card returns the memory of the graphics card that is timed, or 0 unless it is one with its own.
func (s *Stopwatch) Card() int64 {
	if d := s.runtime.device; ownsMemory(d) {
		return d.Total
	}
	return 0
}

// Types fills in the times of a table from [Stopwatch.Table]. Each type is timed in a model whose
// matrices all have it, so llama.cpp chooses its kernels and repacks weights as it does for users.
// Types that it cannot load are left out. progress is told of each model that is loaded
// and of each round. The models stay in memory until the stopwatch is closed.
func (s *Stopwatch) Types(ctx context.Context, t *device.Table, kinds []packed.GGMLType, progress func(done, total int, kind string)) error {
	dir, err := os.MkdirTemp("", "paretopress-llama-")
	if err != nil {
		return err
	}
	defer s.runtime.discard(func() { _ = durable.RemoveAll(dir) })
	thin := device.Shape{Hidden: 256, FFN: 256, Blocks: 64}
	probes := []*probe{{shape: thin, kind: packed.Q8_0}}
	for _, kind := range slices.Concat([]packed.GGMLType{packed.Q8_0, packed.F16}, kinds) {
		if !slices.ContainsFunc(probes[1:], func(p *probe) bool { return p.kind == kind }) {
			probes = append(probes, &probe{shape: t.Shape, kind: kind})
		}
	}
	types := probes[1:]
	caches := s.cacheProbes()
	all := slices.Concat(probes, caches)
	var turns []*turn
	for i, p := range all {
		progress(i, len(all)+mostRounds, p.String())
		err := s.load(ctx, filepath.Join(dir, fmt.Sprint(i, ".gguf")), p)
		if p.lacking = err != nil; !p.lacking {
			turns = append(turns, &p.turn)
		} else if i <= 2 || !s.runtime.child.Alive() || ctx.Err() != nil { // the first three are needed
			return fmt.Errorf("type %v: %w", p, err)
		}
	}
	if t.Busy, err = s.inTurns(ctx, turns, func(round int) { progress(len(all)+round, len(all)+mostRounds, "timing all types in turn") }); err != nil {
		return err
	}
	bare, whole := probes[0].time, map[string]device.Rate{} // nanoseconds of the models
	for _, p := range types {
		if !p.lacking {
			whole[p.kind.String()] = p.time
		}
	}
	t.Cache = cacheTimes(caches)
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

// cacheProbes returns a probe for each type of the cache, in which attention to a long text takes
// most of the time. The first has no such text, and so takes the rest.
func (s *Stopwatch) cacheProbes() []*probe {
	shape, depth := device.Shape{Hidden: 1024, FFN: 256, Blocks: 2}, 1024
	if s.runtime.device.GPU { // where so little work would only show how long kernels take to start
		shape.Blocks, depth = 16, 8192
	}
	probes := []*probe{{shape: shape, kind: packed.Q4_0}}
	for _, kind := range []packed.GGMLType{packed.F16, packed.Q8_0, packed.Q5_1, packed.Q5_0, packed.Q4_1, packed.Q4_0, packed.IQ4NL} {
		probes = append(probes, &probe{shape: shape, kind: packed.Q4_0, turn: turn{depth: depth}, cache: kind})
	}
	return probes
}

// cacheTimes returns [device.Table.Cache] from the probes of [Stopwatch.cacheProbes].
func cacheTimes(probes []*probe) map[string]float64 {
	times := map[string]float64{}
	for _, p := range probes[1:] {
		if !p.lacking && !probes[0].lacking {
			attention := max(p.time.Decode-probes[0].time.Decode, p.time.Decode/10)
			times[p.cache.String()] = 1e3 * attention / float64(2*p.depth*p.shape.Hidden*p.shape.Blocks)
		}
	}
	return times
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

// Files returns the nanoseconds of a token of GGUF files at the start of a text, as llama-bench
// measures them, and whether other work has disturbed that. They are all in memory together.
func (s *Stopwatch) Files(ctx context.Context, files ...*model.Checkpoint) (times []device.Rate, busy bool, err error) {
	var turns []*turn
	for i, ck := range files {
		turns = append(turns, new(turn))
		if _, err := s.runtime.Load(ctx, ck); err != nil {
			return nil, false, err
		}
		if err := s.enter(ctx, turns[i]); err != nil {
			return nil, false, err
		}
	}
	busy, err = s.inTurns(ctx, turns, func(int) {})
	for _, t := range turns {
		times = append(times, t.time)
	}
	return times, busy, err
}

// load loads a probe from a temporary file, and enters it for the turns.
func (s *Stopwatch) load(ctx context.Context, path string, p *probe) error {
	if err := p.write(path); err != nil {
		return err
	}
	defer func() { _ = os.Remove(path) }() // the child has mapped it then
	r := s.runtime
	a := llama.LoadArgs{Path: path, Threads: r.threads, AsRun: true, Unpacked: s.BesideCard}
	if r.device.GPU {
		a.Device, a.Blocks = r.device.Name, -1
	}
	if err := r.child.Call(ctx, llama.MethodLoad, a, new([]llama.Weight)); err != nil {
		return err
	}
	cache := llama.CacheArgs{Rounds: p.depth > 0, Keys: int32(p.cache), Values: int32(p.cache)}
	if err := r.child.Call(ctx, llama.MethodCache, cache, new(llama.None)); err != nil {
		return err
	}
	return s.enter(ctx, &p.turn)
}
