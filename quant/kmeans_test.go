package quant

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// clusterError is the weighted squared distance of numbers to the nearest center.
func clusterError(centers []float64, x []float32, w []float64) (sum float64) {
	for i, v := range x {
		nearest := math.Inf(1)
		for _, c := range centers {
			nearest = min(nearest, math.Abs(c-float64(v)))
		}
		sum += w[i] * nearest * nearest
	}
	return sum
}

// leastClusterError is the least possible one, by dynamic programming over all borders.
func leastClusterError(k int, x []float32, w []float64) float64 {
	order := make([]int, len(x))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return int(math.Copysign(1, float64(x[a]-x[b]))) })
	least := make([]float64, len(x)+1) // of the first numbers in c clusters
	for i := range least[1:] {
		least[i+1] = math.Inf(1)
	}
	for range k {
		next := slices.Repeat([]float64{math.Inf(1)}, len(least))
		next[0] = 0
		for first := range x {
			var mass, mean, squares float64 // of a cluster that grows from first on (West's update)
			for i := first; i < len(x); i++ {
				v, m := float64(x[order[i]]), w[order[i]]
				mass += m
				d := v - mean
				mean += d * m / mass
				squares += m * d * (v - mean)
				next[i+1] = min(next[i+1], least[first]+squares)
			}
		}
		least = next
	}
	return least[len(x)]
}

// TestKMeansIsNearTheOptimum: within 1 % on average, for weights with and without outliers, and
// exact where there are few.
func TestKMeansIsNearTheOptimum(t *testing.T) {
	r := rand.New(rand.NewPCG(31, 32))
	var m kmeans
	for _, n := range []int{3, 20, 300} {
		for _, k := range []int{4, 16} {
			excess, rows := 0.0, 30
			for row := range rows {
				x, w := make([]float32, n), make([]float64, n)
				for i := range x {
					x[i], w[i] = float32(r.NormFloat64()), math.Exp(2*r.NormFloat64())
					if row%2 == 0 && i%50 == 7 {
						x[i] *= 20
					}
				}
				centers := make([]float64, k)
				m.centers(centers, x, w)
				if !slices.IsSorted(centers) {
					t.Fatalf("%d numbers in %d clusters: centers %v", n, k, centers)
				}
				got, least := clusterError(centers, x, w), leastClusterError(k, x, w)
				if got < least*(1-1e-9)-1e-12 {
					t.Fatalf("%d numbers in %d clusters err by %g, less than the least possible %g", n, k, got, least)
				}
				if least > 1e-12 {
					excess += (got/least - 1) / float64(rows)
				} else if got > 1e-12 {
					t.Errorf("%d numbers in %d clusters err by %g", n, k, got)
				}
			}
			if excess > 0.01 || n <= 20 && excess > 1e-6 {
				t.Errorf("%d numbers in %d clusters err by %.2f %% more than the optimum", n, k, 100*excess)
			}
		}
	}
}

// TestKMeansOfFewNumbers: rows of few different numbers, or of many with gaps that are much larger
// than all others, such as the rows of a model that was quantized before.
func TestKMeansOfFewNumbers(t *testing.T) {
	r := rand.New(rand.NewPCG(33, 34))
	var m kmeans
	for _, k := range []int{4, 8, 16} {
		for _, different := range []int{1, 2, k - 1, k, k + 1, 9 * k} {
			for _, far := range []float32{1, 1e3, 1e6} {
				x, w := make([]float32, 300), make([]float64, 300)
				for i := range x {
					x[i], w[i] = float32(r.IntN(different)), 1+r.Float64()
					if x[i] < 2 {
						x[i] *= -far
					}
				}
				centers := make([]float64, k)
				m.centers(centers, x, w)
				if got, least := clusterError(centers, x, w), max(0, leastClusterError(k, x, w)); got > 1.02*least+1e-9 || !slices.IsSorted(centers) {
					t.Errorf("%d different numbers, %g apart, in %d clusters err by %g, the least is %g: %v", different, far, k, got, least, centers)
				}
			}
		}
	}
}

func TestKMeansOfEqualNumbers(t *testing.T) {
	var m kmeans
	centers := make([]float64, 4)
	x, w := []float32{2, -1, 2, 2, -1, 2, -1, 2}, slices.Repeat([]float64{3}, 8)
	if m.centers(centers, x, w); clusterError(centers, x, w) != 0 || !slices.IsSorted(centers) {
		t.Errorf("two numbers, repeated, have the centers %v", centers)
	}
}
