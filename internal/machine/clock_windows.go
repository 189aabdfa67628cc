package machine

import (
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var (
	performanceCounter   = kernel32.NewProc("QueryPerformanceCounter")
	performanceFrequency = kernel32.NewProc("QueryPerformanceFrequency")
)

// Stopwatch starts measuring a speed. elapsed returns the time since then, which is always positive
// and precise to a microsecond or better. The clock of package time advances in steps of up to
// 16 ms on Windows, which is longer than a token takes.
func Stopwatch() (elapsed func() time.Duration) {
	tick := float64(time.Second) / float64(query(performanceFrequency))
	began := query(performanceCounter)
	return func() time.Duration {
		return max(1, time.Duration(float64(query(performanceCounter)-began)*tick))
	}
}

func query(p *windows.LazyProc) (n int64) {
	_, _, _ = p.Call(uintptr(unsafe.Pointer(&n))) // Both calls are documented never to fail.
	return n
}
