package cli

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/workpool"
	"github.com/paretopress/paretopress/model"
)

// benchProduct is the speed of the products [M,K] by [N,K] transposed, for all modules of one
// shape.
type benchProduct struct {
	Modules []string  `json:"modules"`
	M       int       `json:"m"` // rows per thread
	N       int       `json:"n"`
	K       int       `json:"k"`
	One     benchRate `json:"one_thread"`
	All     benchRate `json:"all_threads"`
}

// benchRate is a rate and its fraction of the peak rate of the same threads.
type benchRate struct {
	GFLOPS float64 `json:"gflops"`
	Share  float64 `json:"share_of_peak"`
}

// Sizes of the part of a product that a thread computes at a time, as in the evaluator: rows that
// stay in cache and, for the head, as many columns as it keeps logits for.
const (
	benchRows = 128
	benchTile = 512
)

// productsOf lists the shapes of a model's linear modules and of its head, without repeats.
func productsOf(c model.Config, m int) []benchProduct {
	var list []benchProduct
	add := func(role string, rows, cols int) {
		for i, p := range list {
			if p.N == rows && p.K == cols {
				if !slices.Contains(p.Modules, role) {
					list[i].Modules = append(p.Modules, role)
				}
				return
			}
		}
		list = append(list, benchProduct{Modules: []string{role}, M: m, N: rows, K: cols})
	}
	for _, module := range c.Modules() {
		add(strings.TrimSuffix(string(module.Role), "_proj"), module.Rows, module.Cols)
	}
	add("head", c.Vocab, c.Hidden)
	return list
}

// kernelBench measures kernels on a given number of threads.
type kernelBench struct {
	ctx  context.Context
	pool *workpool.Pool
	bf16 bool
	time time.Duration // minimum duration of a measurement
}

// fastest repeats a pass over n tasks for at least the given time, and returns the rate of the
// fastest pass in GFLOP/s; flop is the number of operations of a pass.
func (k kernelBench) fastest(least time.Duration, n int, flop float64, task func(i int)) float64 {
	best := 0.0
	for began := time.Now(); best == 0 || time.Since(began) < least; {
		if k.ctx.Err() != nil {
			return 0
		}
		elapsed := machine.Stopwatch()
		k.pool.Run(n, task)
		best = max(best, flop/float64(elapsed().Nanoseconds()))
	}
	return best
}

// peak returns the rate of multiply-add instructions that use registers only.
func (k kernelBench) peak() float64 {
	const steps = 1 << 18 // a millisecond with AVX, so that the time to wake threads does not matter
	flop := float64(kernel.Peak(k.bf16, steps)) * float64(k.pool.Threads())
	return k.fastest(k.time/4, k.pool.Threads(), flop, func(int) { kernel.Peak(k.bf16, steps) })
}

// product returns the rate of products with one matrix, p.M rows on each thread.
func (k kernelBench) product(p benchProduct) float64 {
	rng := rand.New(rand.NewPCG(1, uint64(p.N)))
	blocks := make(chan benchBlock, k.pool.Threads())
	for range k.pool.Threads() {
		blocks <- newBenchBlock(rng, p, k.bf16)
	}
	times := packRandom(rng, p, k.bf16)
	perThread := (p.M + benchRows - 1) / benchRows
	flop := 2 * float64(p.M*k.pool.Threads()) * float64(p.N) * float64(p.K)
	return k.fastest(k.time, perThread*k.pool.Threads(), flop, func(i int) {
		b := <-blocks
		defer func() { blocks <- b }()
		rows := min(benchRows, p.M-i%perThread*benchRows)
		for column := 0; column < p.N && k.ctx.Err() == nil; column += b.width {
			times(b, rows, column, min(b.width, p.N-column))
		}
	})
}

// benchBlock is a block of rows of A, in float32 or bfloat16, and the result c.
type benchBlock struct {
	a     []float32
	bf16  []uint16
	ld    int
	c     []float32
	width int // of c
}

func newBenchBlock(rng *rand.Rand, p benchProduct, bf16 bool) benchBlock {
	b := benchBlock{ld: (p.K + 31) / 32 * 32, width: p.N}
	if slices.Contains(p.Modules, "head") {
		b.width = benchTile
	}
	if b.ld%1024 == 0 { // rows at such a stride share cache sets
		b.ld += 32
	}
	b.a = make([]float32, benchRows*b.ld)
	for i := range b.a {
		b.a[i] = rng.Float32() - 0.5
	}
	if bf16 {
		b.bf16 = make([]uint16, len(b.a))
		kernel.RoundBF16(b.bf16, b.a)
	}
	b.c = make([]float32, benchRows*b.width)
	return b
}

// packRandom returns a function that multiplies rows of a block by n rows of a random matrix, from
// one on. The matrix repeats its first panel, since drawing all the weights of a head would take
// longer than multiplying by it.
func packRandom(rng *rand.Rand, p benchProduct, bf16 bool) func(b benchBlock, rows, first, n int) {
	const width = kernel.PanelWidth
	panel := make([]float32, width*p.K)
	for i := range panel {
		panel[i] = rng.Float32() - 0.5
	}
	pack := func(to func(first int, rows []float32, n int)) {
		for first := 0; first < p.N; first += width {
			to(first, panel, min(width, p.N-first))
		}
	}
	if bf16 {
		w := kernel.NewPanelsBF16(p.N, p.K)
		pack(w.Pack)
		return func(b benchBlock, rows, first, n int) {
			part := w.View(first/width, (first+n+width-1)/width)
			kernel.MatMulBF16(b.c, b.width, b.bf16, b.ld, rows, &part, 0, part.Panels(), false)
		}
	}
	w := kernel.NewPanels(p.N, p.K)
	pack(w.Pack)
	return func(b benchBlock, rows, first, n int) {
		part := w.View(first/width, (first+n+width-1)/width)
		kernel.MatMul(b.c, b.width, b.a, b.ld, rows, &part, 0, part.Panels(), false)
	}
}

// kernels measures the peak and every product in one kind of numerics, on one thread and on all.
func kernels(ctx context.Context, c model.Config, numerics string, o benchOptions, report func(note string)) (benchNumerics, error) {
	n := benchNumerics{Numerics: numerics, Products: productsOf(c, o.seqLen)}
	for _, threads := range slices.Compact([]int{1, o.threads}) {
		pool := workpool.NewPool(threads)
		k := kernelBench{ctx, pool, numerics == jobs.NumericsFast, o.time()}
		peak, rates := 0.0, make([]float64, len(n.Products))
		for i, p := range n.Products {
			report(fmt.Sprintf("%s: %s, threads: %d", numerics, strings.Join(p.Modules, ","), threads))
			// Measure the peak again with each product, so that a processor that slows down for a
			// while does not make it too low.
			peak, rates[i] = max(peak, k.peak()), k.product(p)
		}
		pool.Close()
		if ctx.Err() != nil {
			return n, ctx.Err()
		}
		// One thread stands for all until more are measured.
		n.PeakOne, n.PeakAll = cmp.Or(n.PeakOne, peak), peak
		for i, rate := range rates {
			p := &n.Products[i]
			p.All = benchRate{rate, rate / peak}
			p.One = cmp.Or(p.One, p.All)
		}
	}
	return n, nil
}
