package engine

import (
	"fmt"
	"slices"
)

// Numerics is the arithmetic of a model. Scores of different numerics are not comparable.
type Numerics int

const (
	// Exact is float32 arithmetic with a defined order of every sum. Results have the same bits on
	// every CPU, for every number of threads and every split into calls.
	Exact Numerics = iota
	// Fast rounds the inputs of every product to bfloat16 and accumulates in float32, in the order
	// of the kernel in use. Results have the same bits for every number of threads and every split
	// into calls, but only on the same kind of CPU.
	Fast
)

var numericsNames = [...]string{Exact: "exact", Fast: "fast"}

// ParseNumerics reads "exact" or "fast".
func ParseNumerics(name string) (Numerics, error) {
	if n := slices.Index(numericsNames[:], name); n >= 0 {
		return Numerics(n), nil
	}
	return 0, fmt.Errorf("engine: unknown numerics %q, want exact or fast", name)
}

func (n Numerics) String() string { return numericsNames[n] }
