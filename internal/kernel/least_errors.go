package kernel

import (
	"math"
	"unsafe"
)

// Rounding holds the sums that the error of some weights x depends on, if their codes k are kept
// and only the scale a changes: Σ v·(x - a·k)² is Σ v·x² - 2a·VXK + a²·VKK.
type Rounding struct{ VXK, VKK float64 }

// Err returns the error with a scale, without Σ v·x².
func (r Rounding) Err(scale float64) float64 {
	return float64(scale * (float64(scale*r.VKK) - 2*r.VXK))
}

// LeastErrors replaces each scale by the least [Rounding.Err] that any of the roundings has with
// it, or by NaN if one of those is NaN. It panics if there are no roundings.
func LeastErrors(scales [][4]float64, roundings []Rounding) {
	if len(scales) > 0 {
		current().leastErrors(&scales[0], len(scales), &roundings[0].VXK, len(roundings))
	}
}

func leastErrorsGo(scales *[4]float64, n int, roundings *float64, count int) {
	all := unsafe.Slice(scales, n)
	for i, s := range all {
		// One loop computes four minima, because each has to wait for the one before it.
		a, b, c, d := math.Inf(1), math.Inf(1), math.Inf(1), math.Inf(1)
		for _, r := range unsafe.Slice((*Rounding)(unsafe.Pointer(roundings)), count) {
			a, b, c, d = min(a, r.Err(s[0])), min(b, r.Err(s[1])), min(c, r.Err(s[2])), min(d, r.Err(s[3]))
		}
		all[i] = [4]float64{a, b, c, d}
	}
}
