package forecast

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
)

// TimeCPU returns w with the Speed and WeightTime of this machine.
//
// A shared server can be much slower for seconds at a time. TimeCPU therefore keeps the best of
// several measurements, for a thousandth of the forecast time or at most five seconds.
func TimeCPU(c model.Config, w Work) Work {
	began, bits := time.Now(), w.bits(c)
	w.Speed, w.WeightTime = ProductSpeed(), weightTime(bits, w.swept)
	for time.Since(began) < min(Ahead(c, w).Levels/1000, 5*time.Second) {
		w.Speed, w.WeightTime = max(w.Speed, ProductSpeed()), min(w.WeightTime, weightTime(bits, w.swept))
	}
	return w
}

// ProductSpeed measures how many operations a thread does in a second when all threads multiply
// matrices in float32, in a fifth of a second. Two threads of one core do little more than one.
func ProductSpeed() float64 {
	speeds := make([]float64, runtime.GOMAXPROCS(0))
	var all sync.WaitGroup
	for i := range speeds {
		all.Go(func() { speeds[i] = threadSpeed() })
	}
	all.Wait()
	return slices.Max(speeds)
}

// threadSpeed is ProductSpeed for the calling thread.
func threadSpeed() float64 {
	const rows, n, stride, long = 128, 1024, 1040, 200 * time.Millisecond
	w := kernel.NewPanels(n, n)
	a, c := make([]float32, rows*stride), make([]float32, rows*stride)
	for i := range a {
		a[i] = 1
	}
	for i := range w.Data {
		w.Data[i] = 1
	}
	// Each sample is much shorter than the scheduler's time slice, so most are not interrupted.
	const parts = 8
	panels := w.Panels() / parts
	var times []time.Duration
	for began := time.Now(); times == nil || time.Since(began) < long; {
		first := len(times) % parts * panels
		elapsed := machine.Stopwatch()
		kernel.MatMul(c, stride, a, stride, rows, w, first, first+panels, false)
		times = append(times, elapsed())
	}
	slices.Sort(times) // the median leaves out other work, and the moments when a thread was alone
	return 2 * rows * n * n / parts / times[len(times)/2].Seconds()
}

// WeightTime measures the seconds that one thread needs to quantize a weight, for a file with so
// many bits per weight. It takes about a tenth of a second, and returns 0 if it fails.
//
// The rows are too short for matrix products to matter. [ProductSpeed] does not predict this time,
// because CPUs with equally fast vector units differ widely in their scalar speed.
func WeightTime(bits float64) float64 { return weightTime(bits, true) }

// weightTime is [WeightTime] for the third edition if swept is set, and otherwise for the second.
func weightTime(bits float64, swept bool) float64 {
	const cols, tokens, repeats = 256, 16384, 15
	typical, edition, rows := "cd-iq4_xs", level.SecondEdition, 16
	if swept {
		edition, rows = level.ThirdEdition, 64
	}
	if bits < 4 {
		typical = "cd-iq3_xxs"
	}
	l, err := level.Parse(typical)
	if err != nil {
		return 0
	}
	gram := make([]float32, cols*cols)
	for i := range gram {
		distance := i/cols - i%cols
		gram[i] = 1 / float32(1+2*max(distance, -distance))
	}
	factor, err := edition.New(nil, gram, cols, tokens)
	if err != nil {
		return 0
	}
	rng, weights := rand.New(rand.NewPCG(1, 1)), make([]float32, rows*cols)
	times := make([]time.Duration, repeats)
	for i := range times {
		for j := range weights {
			weights[j] = float32(rng.NormFloat64())
		}
		elapsed := machine.Stopwatch()
		if _, err := l.Build(weights, rows, cols, factor); err != nil {
			return 0
		}
		times[i] = elapsed()
	}
	return slices.Min(times).Seconds() / float64(rows*cols) // Other work only adds to a time.
}
