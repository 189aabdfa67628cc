package machine

import (
	"runtime"
	"runtime/metrics"
)

// largeAllocation is the size in bytes from which [Floats] looks at the heap first.
const largeAllocation = 64 << 20

// Floats returns n zeros, for matrices of hundreds of megabytes. If they would take the process over
// Go's memory limit, it collects garbage first. The collector by itself starts only after such an
// allocation, when the process has the garbage and the new matrix at once.
func Floats(n int) []float32 {
	if bytes := 4 * uint64(n); bytes >= largeAllocation && bytes > headroom() {
		runtime.GC()
	}
	return make([]float32, n)
}

// headroom returns how many bytes the process can allocate before it reaches Go's memory limit.
func headroom() uint64 {
	s := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	limit, used := s[0].Value.Uint64(), s[1].Value.Uint64()-s[2].Value.Uint64()-s[3].Value.Uint64()
	return limit - min(limit, used)
}
