//go:build !unix

package cli

import "runtime"

// peakRSS returns the memory that the Go runtime has obtained from the system, in bytes: the best
// estimate on this system.
func peakRSS() int64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.Sys)
}
