package speed

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// BenchInput says what [Bench] measures.
type BenchInput struct {
	Model     string        // as for a job
	Text      string        // file; empty: the builtin model's text
	SeqLen    int           // tokens per window
	Windows   int           // windows to score a candidate on, fewer if the text is short
	Offspring int           // candidates to score together
	Time      time.Duration // minimum duration of a measurement
	// Resident returns the resident memory of the process in bytes, 0 if unknown.
	Resident func() int64
}

// Rates holds the speeds of evaluating a model in one kind of numerics. Rates are in tokens per
// second, and the tokens of all candidates are added up, as in the budget of a search.
type Rates struct {
	Numerics string
	Windows  int     // number of windows that each candidate was scored on
	NLL      float64 // rate for the dense model, with its negative log-likelihood
	KL       float64 // rate for one candidate, with its KL divergence from the dense model
	// Alone is the rate for candidates that are scored one by one, without any cache, so that every
	// weight is decoded each time. Resident is the resident memory of the process after that in
	// bytes, 0 if unknown.
	Alone    float64
	Resident int64
	// Shared is the rate for offspring of one parent that are scored together, with the cache that
	// the options allow.
	Shared float64
	// Decode is the time that one thread takes to decode the level of a unit and to pack it for
	// products.
	Unit, Level string
	Decode      time.Duration
}

// Bench measures how fast this machine evaluates a model, in exact and in fast numerics. Candidates
// are like the candidates of a search over bit widths: a parent with 4 bits everywhere, and
// offspring in which up to three pairs of modules exchange a bit, the mutation of EvoPress (arXiv
// 2410.14649, section 3).
func Bench(ctx context.Context, in BenchInput, o evaluator.Options, report payload.Reporter) ([]Rates, error) {
	b := bench{in: in, options: o, report: report, levels: map[string]model.Replacement{}}
	numerics := []evaluator.Numerics{evaluator.Exact, evaluator.Fast}
	b.progress = payload.Progress{Total: int64(5 * len(numerics)), Unit: "measurements"}
	out := make([]Rates, len(numerics))
	for i, n := range numerics {
		out[i].Numerics = n.String()
		if err := b.with(ctx, -1, n, func(s *evaluator.Slot) error { return b.alone(ctx, s, &out[i]) }); err != nil {
			return nil, err
		}
		if err := b.with(ctx, o.Cache, n, func(s *evaluator.Slot) error { return b.together(ctx, s, &out[i]) }); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// bench is the state of [Bench].
type bench struct {
	in       BenchInput
	options  evaluator.Options
	report   payload.Reporter
	progress payload.Progress
	chunks   [][][]int32 // windows; each candidate is scored on one chunk
	parent   level.Assignment
	levels   map[string]model.Replacement // levels built so far, as in a slot
}

// with runs measurements on a freshly loaded model.
func (b *bench) with(ctx context.Context, cache int64, n evaluator.Numerics, measure func(*evaluator.Slot) error) error {
	o := b.options
	o.Slots, o.Cache = 1, cache
	pool := evaluator.NewPool(o)
	defer pool.Close()
	s, err := pool.Acquire(ctx, evaluator.Key{Ref: b.in.Model, Numerics: n})
	if err != nil {
		return err
	}
	defer pool.Release(s)
	if b.chunks == nil {
		if err := b.prepare(s); err != nil {
			return err
		}
	}
	s.ReuseLevels(b.levels)
	return measure(s)
}

// prepare divides the text into chunks and sets the parent.
func (b *bench) prepare(s *evaluator.Slot) error {
	text, err := corpus.Read(b.in.Text, "")
	if err != nil {
		return err
	}
	windows, err := text.Cut(s.Checkpoint, b.in.SeqLen, maxChunks*b.in.Windows)
	if err != nil {
		return err
	}
	if windows.Len() < 2 {
		return fault.Job("speed: text %s gives one window of --seq-len %d, want at least 2", text.Name, b.in.SeqLen)
	}
	n := min(b.in.Windows, windows.Len()/2)
	b.chunks = slices.Collect(slices.Chunk(windows.Tokens[:windows.Len()/n*n], n))
	b.parent = level.Assignment{}
	for _, m := range s.Config().Modules() {
		b.parent[m.Name] = benchLevel(4)
	}
	return nil
}

// maxChunks is the maximum number of chunks of windows. The first is for warming up. Each other is
// for one batch of offspring, since the parent's hidden states on an earlier chunk may still be
// cached.
const maxChunks = 4

// benchLevel returns a level with the given number of bits that needs no bank.
func benchLevel(bits int) level.Level {
	l, err := level.Parse(fmt.Sprintf("rtn-%db-g64", bits))
	if err != nil {
		panic(err) // cannot happen: the name is valid
	}
	return l
}

// offspring draws the candidates for a chunk of windows, given its index.
func (b *bench) offspring(c model.Config, chunk int) []level.Assignment {
	rng := rand.New(rand.NewPCG(1, uint64(chunk)))
	modules := c.Modules()
	all := make([]level.Assignment, b.in.Offspring)
	for i := range all {
		all[i] = maps.Clone(b.parent)
		for range min(1+rng.IntN(3), 1+rng.IntN(3)) {
			down := modules[rng.IntN(len(modules))]
			up := modules[rng.IntN(len(modules))]
			for up == down || up.Rows*up.Cols != down.Rows*down.Cols { // keep the size constant
				up = modules[rng.IntN(len(modules))]
			}
			all[i][down.Name], all[i][up.Name] = benchLevel(3), benchLevel(5)
		}
	}
	return all
}

// candidates builds variants, and keeps their levels for the models that are loaded later.
func (b *bench) candidates(s *evaluator.Slot, all []level.Assignment) ([]model.Variant, error) {
	candidates, err := s.Variants(all, nil)
	maps.Copy(b.levels, s.MadeLevels())
	s.ReuseLevels(b.levels)
	return candidates, err
}

// step reports what is measured next.
func (b *bench) step(s *evaluator.Slot, what string) {
	b.progress.Note = s.Numerics().String() + ": " + what
	b.report(b.progress)
	b.progress.Done++
}

// alone measures candidates one by one, and the decoding of a level.
func (b *bench) alone(ctx context.Context, s *evaluator.Slot, out *Rates) error {
	b.step(s, "candidates one by one, no cache")
	windows := b.chunks[0]
	candidates, err := b.candidates(s, b.offspring(s.Config(), 0))
	if err != nil {
		return err
	}
	teacher, err := s.Teach(ctx, windows, nil, nil)
	if err != nil {
		return err
	}
	debug.FreeOSMemory() // garbage from building the levels
	next := 0
	took, err := b.best(func() error {
		next++
		return score(ctx, s, windows, teacher, candidates[next%len(candidates)])
	})
	if err != nil {
		return err
	}
	out.Windows, out.Alone, out.Resident = len(windows), b.tokens(windows, 1)/took.Seconds(), b.in.Resident()
	b.step(s, "decoding")
	m := s.Config().Modules()
	out.Unit, out.Level = m[len(m)-1].Name, benchLevel(4).String()
	one, err := s.Variant(level.Assignment{out.Unit: benchLevel(4)}, nil)
	if err != nil {
		return err
	}
	pack := packer(one[out.Unit].Weights, s.Numerics())
	out.Decode, err = b.best(func() error { pack(); return ctx.Err() })
	return err
}

// packer returns a function that decodes and checks weights and packs them for products, 32 rows at
// a time as the engine does.
func packer(w model.Weights, n evaluator.Numerics) func() {
	rows, cols := w.Shape()
	decoded := make([]float32, kernel.PanelWidth*cols)
	var pack func(first, n int)
	if n == evaluator.Exact {
		p := kernel.NewPanels(rows, cols)
		pack = func(first, n int) { p.Pack(first, decoded, n) }
	} else {
		p := kernel.NewPanelsBF16(rows, cols)
		pack = func(first, n int) { p.Pack(first, decoded, n) }
	}
	return func() {
		for first := 0; first < rows; first += kernel.PanelWidth {
			n := min(kernel.PanelWidth, rows-first)
			w.DecodeRows(first, n, decoded)
			kernel.Finite(decoded[:n*cols])
			pack(first, n)
		}
	}
}

// together measures the dense model, one candidate, and batches of offspring, with a cache.
func (b *bench) together(ctx context.Context, s *evaluator.Slot, out *Rates) error {
	windows := b.chunks[0]
	var dense model.Variant
	b.step(s, "NLL")
	took, err := b.warm(func() error { return score(ctx, s, windows, nil, dense) })
	if err != nil {
		return err
	}
	out.NLL = b.tokens(windows, 1) / took.Seconds()
	b.step(s, "KL")
	teacher, err := s.Teach(ctx, windows, nil, nil)
	if err != nil {
		return err
	}
	parent, err := b.candidates(s, []level.Assignment{b.parent})
	if err != nil {
		return err
	}
	if took, err = b.warm(func() error { return score(ctx, s, windows, teacher, parent[0]) }); err != nil {
		return err
	}
	out.KL = b.tokens(windows, 1) / took.Seconds()
	b.step(s, "offspring of one parent")
	var spent time.Duration
	for chunk := 1; chunk == 1 || chunk < len(b.chunks) && spent < b.in.Time; chunk++ {
		windows := b.chunks[chunk]
		candidates, err := b.candidates(s, b.offspring(s.Config(), chunk))
		if err != nil {
			return err
		}
		teacher, err := s.Teach(ctx, windows, nil, nil)
		if err != nil {
			return err
		}
		elapsed := machine.Stopwatch()
		if err := score(ctx, s, windows, teacher, candidates...); err != nil {
			return err
		}
		took := elapsed()
		out.Shared = max(out.Shared, b.tokens(windows, len(candidates))/took.Seconds())
		spent += took
	}
	return nil
}

// tokens returns the number of tokens in windows, times the number of candidates.
func (b *bench) tokens(windows [][]int32, candidates int) float64 {
	return float64(len(windows) * b.in.SeqLen * candidates)
}

// best calls f repeatedly for at least the time of a measurement, and returns the shortest duration
// of a call.
func (b *bench) best(f func() error) (time.Duration, error) {
	var best, spent time.Duration
	for best == 0 || spent < b.in.Time {
		elapsed := machine.Stopwatch()
		if err := f(); err != nil {
			return 0, err
		}
		took := elapsed()
		if spent += took; best == 0 || took < best {
			best = took
		}
	}
	return max(best, 1), nil
}

// warm is like best, after one call that is not measured.
func (b *bench) warm(f func() error) (time.Duration, error) {
	if err := f(); err != nil {
		return 0, err
	}
	return b.best(f)
}
