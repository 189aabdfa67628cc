//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"math"
	"testing"
)

// The squared norm of a scaled column bounds every operand and every partial sum of the product.
func TestScaledColumnsFitFloat16(t *testing.T) {
	const largestFloat16 = 65504
	for squares := 1e-44; squares < math.MaxFloat32; squares *= 1.7 {
		scale := float64(columnScale(float32(squares)))
		if got := squares * scale * scale; got < 1024 || got > largestFloat16/2 {
			t.Errorf("a squared norm of %g becomes %g, want 1024 to %d", squares, got, largestFloat16/2)
		}
		if fraction, _ := math.Frexp(scale); fraction != 0.5 {
			t.Errorf("got the scale %g, want a power of two", scale)
		}
	}
}
