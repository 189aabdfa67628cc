//go:build !windows

package machine

import "time"

// Stopwatch starts measuring a speed. elapsed returns the time since then, which is always positive
// and precise to a microsecond or better.
func Stopwatch() (elapsed func() time.Duration) {
	began := time.Now()
	return func() time.Duration { return max(1, time.Since(began)) }
}
