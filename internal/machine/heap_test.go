package machine

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// TestFloats: garbage is collected before a large allocation if the limit asks for it, and only then.
func TestFloats(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	forced := func() uint32 {
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return s.NumForcedGC
	}
	const n = largeAllocation / 4
	for _, c := range []struct {
		limit int64
		want  uint32
	}{{3 * largeAllocation, 0}, {largeAllocation * 3 / 2, 1}} {
		runtime.GC()
		debug.SetMemoryLimit(c.limit)
		before := forced()
		for range 2 {
			if len(Floats(n)) != n {
				t.Fatal("too few numbers")
			}
		}
		if got := forced() - before; got != c.want {
			t.Errorf("limit %d: %d collections, want %d", c.limit, got, c.want)
		}
	}
}
