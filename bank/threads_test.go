package bank

import (
	"bytes"
	"math"
	"slices"
	"testing"
)

func TestThreadsDoNotChangeStoredInputs(t *testing.T) {
	for _, n := range []int{1, bandRows, 3*bandRows + 7} {
		in := Inputs{Cols: n, Bits: CorrelationBits, Sum: make([]float32, n*n)}
		for i := range n {
			for j := range n {
				in.Sum[i*n+j] = float32(math.Cos(float64(i*i - j*j)))
			}
		}
		stored := in.appendSum(4, nil, in.Sum)
		if !bytes.Equal(stored, in.appendSum(1, nil, in.Sum)) {
			t.Errorf("%d columns: four threads store other bytes than one", n)
		}
		c, want := in.correlations(), slices.Clone(in.Sum)
		for k, x := range want {
			want[k] = c.value(c.code(x, k/n, k%n), k/n, k%n)
		}
		if got, _ := in.readSum(4, stored); !slices.Equal(got, want) {
			t.Errorf("%d columns: the stored matrix differs from the rounded elements", n)
		}
		if in.RoundOn(4); !slices.Equal(in.Sum, want) {
			t.Errorf("%d columns: the rounded matrix differs from the rounded elements", n)
		}
	}
}
