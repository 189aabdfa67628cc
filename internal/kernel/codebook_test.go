package kernel

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNearestPoint(t *testing.T) {
	values := [8]float64{1, 3, 5, 8, 9, 11, 13, 16}
	eachVariant(t, func(t *testing.T) {
		r := newSource(3)
		for _, shape := range []struct{ dim, values int }{{4, 8}, {8, 3}} {
			var points Points
			var x, importance [8]float64
			nearest := func() uint32 {
				if shape.dim == 8 {
					return points.Nearest8(&values, &x, &importance)
				}
				return points.Nearest4(&values, (*[4]float64)(x[:]), (*[4]float64)(importance[:]))
			}
			for range 1000 {
				for j := range x { // Small integers give exact sums and many ties.
					x[j], importance[j] = float64(r.IntN(2*shape.values+2)-1), float64(1+r.IntN(2))
				}
				errors := make([]float64, len(points))
				for i := range points {
					points[i] = r.Uint32() << 16
					for j := range shape.dim {
						k := r.IntN(shape.values)
						points[i] |= uint32(k) << (16 / shape.dim * j)
						errors[i] += importance[j] * (x[j] - values[k]) * (x[j] - values[k])
					}
				}
				require.Equal(t, points[slices.Index(errors, slices.Min(errors))], nearest())
			}
			for _, x[1] = range []float64{math.NaN(), math.Inf(-1)} {
				require.Equal(t, points[0], nearest())
			}
		}
	})
}
