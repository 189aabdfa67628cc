package kernel

import "math"

// fma32 returns x*y + z rounded once to float32. It has the same bits as the processor's
// VFMADD231SS, including denormals, infinities and signed zeros. Go has no float32 fused
// multiply-add, and float32(math.FMA(…)) rounds twice.
func fma32(x, y, z float32) float32 {
	// The product is exact, so only the sum rounds, fused or not.
	s := float64(x)*float64(y) + float64(z)
	if settled(s) {
		return float32(s)
	}
	return fmaOdd(x, y, z)
}

// settled reports whether a sum that was rounded to float64 can be rounded again to float32 as if
// it were exact. It cannot if it is exactly between two float32 numbers, possibly because of the
// first rounding, or if it is below the normal range, where these midpoints are different.
func settled(s float64) bool {
	const (
		tail      = 1<<29 - 1 // bits of the significand that a normal float32 lacks
		half      = 1 << 28   // their value halfway between two float32 numbers
		minNormal = 0x1p-126
	)
	return math.Float64bits(s)&tail != half && math.Abs(s) >= minNormal
}

// fmaOdd is fma32 for all other cases. It rounds the float64 sum to odd, so the second rounding is
// correct: S. Boldo and G. Melquiond, Emulation of a FMA and Correctly Rounded Sums: Proved
// Algorithms Using Rounding to Odd, IEEE Transactions on Computers 57(4), 2008.
func fmaOdd(x, y, z float32) float32 {
	p := float64(float64(x) * float64(y)) // exact
	c := float64(z)
	s := p + c
	// TwoSum (Knuth): s + e = p + c exactly.
	b := s - p
	e := float64(p-float64(s-b)) + float64(c-b)
	if e > 0 || e < 0 { // false for a NaN, the result if s is infinite
		if u := math.Float64bits(s); u&1 == 0 {
			// s is the even neighbour of the exact sum. Step to the odd one, on the other side of
			// the exact sum.
			if (e > 0) == (s > 0) {
				u++
			} else {
				u--
			}
			s = math.Float64frombits(u)
		}
	}
	return float32(s)
}
