//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/machine"
)

const (
	// probeTime is how long free cores are measured: eight ticks of Windows' CPU time counter.
	probeTime = 125 * time.Millisecond
	// probeInterval is how long a measurement stays valid. Probing takes about 1 % of the time.
	probeInterval = 10 * time.Second
)

// threadLimit chooses the number of threads for a batch. ggml's threads spin at a barrier after
// every operation. If one of them has no core, each of the hundreds of barriers in a token lasts a
// whole time slice of the scheduler, so one thread too many is far worse than one too few.
type threadLimit struct {
	most     int
	adapts   bool // if false, the number is always most
	free     int
	measured time.Time
}

// count returns the number of threads to use now.
func (l *threadLimit) count() int {
	if !l.adapts || l.most <= 1 {
		return l.most
	}
	if time.Since(l.measured) > probeInterval {
		l.free = freeCores(l.most)
		l.measured = time.Now()
	}
	return l.free
}

// freeCores keeps n threads busy for a moment and returns how many cores they got, from 1 to n.
// Unlike the load average, this also accounts for CPU affinity and the quota of a container.
func freeCores(n int) int {
	used, elapsed := processorTime(), machine.Stopwatch()
	var spinners sync.WaitGroup
	for range n {
		spinners.Go(func() {
			for elapsed() < probeTime {
				continue
			}
		})
	}
	spinners.Wait()
	const tolerance = 0.25 // of a core: even an idle machine has some background work
	cores := float64(processorTime()-used) / float64(elapsed())
	return max(1, min(n, int(cores+tolerance)))
}
