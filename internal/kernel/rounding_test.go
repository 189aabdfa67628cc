package kernel

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/kernel/kerneltest"
)

func TestSumRows(t *testing.T) {
	eachVariant(t, func(t *testing.T) {
		r, table := newSource(1), make([][64]float32, 9)
		for i := range table {
			r.normal(table[i][:], 1)
		}
		var got [64]float32
		for _, n := range []int{32, 0, 1, 7} {
			rows, factors, want := make([]int32, n), make([]float32, n), make([]float32, len(got))
			r.normal(factors, 1)
			for i := range rows {
				rows[i] = r.Int32N(int32(len(table)))
				for j := range want {
					want[j] = fma32(table[rows[i]][j], factors[i], want[j])
				}
			}
			SumRows(&got, table, rows, factors)
			kerneltest.RequireSame(t, "SumRows", got[:], want)
		}
		require.Panics(t, func() { SumRows(&got, table, []int32{9}, []float32{1}) })
	})
}

func TestRoundTo(t *testing.T) {
	eachVariant(t, func(t *testing.T) {
		for _, step := range []float32{0.5, 0.013} {
			x, check := kerneltest.Guarded(53, 3)
			newSource(2).normal(x, 1)
			x[0], x[1], x[52] = 1.25, -0.75, 0.25 // These are ties for the first step.
			want := make([]float32, len(x))
			for i, v := range x {
				want[i] = step * float32(int(math.RoundToEven(float64(v/step))))
			}
			RoundTo(x, step)
			kerneltest.RequireSame(t, "RoundTo", x, want)
			check(t)
		}
	})
}

func TestPlace(t *testing.T) {
	eachVariant(t, func(t *testing.T) {
		var x, offset, inverse, low, top [PanelWidth]float32
		for i := range x {
			offset[i], inverse[i], low[i], top[i] = 1, -2, -4, 3
		}
		copy(x[14:], []float32{-9, 0.25, 1, 9, float32(math.NaN())})
		Place(&x, &x, &offset, &inverse, &low, &top)
		kerneltest.RequireSame(t, "Place", x[13:18], []float32{2, 3, 1.5, 0, -4})
		require.True(t, math.IsNaN(float64(x[18])))
	})
}
