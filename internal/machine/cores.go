package machine

import "runtime"

// Cores returns how many threads of this process can run at once, given its CPU affinity, the CPU
// quota of its container and GOMAXPROCS. GOMAXPROCS alone can be too high: Go rounds a quota up,
// never lowers the value below 2 for one, and lets the environment set any value.
func Cores() int {
	return max(1, min(runtime.GOMAXPROCS(0), runtime.NumCPU(), cpuQuota()))
}
