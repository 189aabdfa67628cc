//go:build !linux

package machine

import "math"

func cpuQuota() int { return math.MaxInt }
