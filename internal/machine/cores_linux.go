package machine

import (
	"fmt"
	"math"
	"os"
	"path"
)

func cpuQuota() int { return kernelFiles("/").cpuQuota() }

// cpuQuota returns the number of whole cores that the process's control groups allow, or
// [math.MaxInt] if they set no limit.
func (root kernelFiles) cpuQuota() int {
	cores := math.MaxInt
	for _, dir := range root.groups("cpu") {
		text := ""
		for _, name := range []string{"cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"} {
			data, _ := os.ReadFile(path.Join(dir, name)) // Version 2 has the first file, version 1 the others.
			text += string(data) + " "
		}
		var quota, period int
		if _, err := fmt.Sscan(text, &quota, &period); err == nil && quota > 0 && period > 0 {
			cores = min(cores, quota/period)
		}
	}
	return cores
}
