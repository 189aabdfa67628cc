package kernel

import "math"

// Points holds 16 points of a codebook. A point's lower 16 bits are the indices of its coordinates
// in a table of values, with the first coordinate lowest. The upper bits are the caller's.
type Points [16]uint32

// Nearest4 returns the point k with the smallest Σ importance·(x - k)², or the first of several. A
// point has 4 indices of 4 bits, each below 8. The importances must be positive. If no sum is
// finite, the result is the first point. All variants return the same point.
func (p *Points) Nearest4(values *[8]float64, x, importance *[4]float64) uint32 {
	var index int
	current().nearest4(&index, (*[16]uint32)(p), values, x, importance)
	return p[index]
}

// Nearest8 is [Points.Nearest4] for points that have 8 indices of 2 bits, each below 3.
func (p *Points) Nearest8(values *[8]float64, x, importance *[8]float64) uint32 {
	var index int
	current().nearest8(&index, (*[16]uint32)(p), values, x, importance)
	return p[index]
}

func nearest4Go(index *int, points *[16]uint32, values *[8]float64, x, importance *[4]float64) {
	var errors [4][16]float64
	for k, value := range values {
		errors[0][k], errors[1][k] = weightedSquare(x[0]-value, importance[0]), weightedSquare(x[1]-value, importance[1])
		errors[2][k], errors[3][k] = weightedSquare(x[2]-value, importance[2]), weightedSquare(x[3]-value, importance[3])
	}
	*index = smallestSum(points, &errors)
}

func nearest8Go(index *int, points *[16]uint32, values *[8]float64, x, importance *[8]float64) {
	var errors [4][16]float64
	for i := range errors {
		w, v := x[2*i], importance[2*i]
		e0, e1, e2 := weightedSquare(w-values[0], v), weightedSquare(w-values[1], v), weightedSquare(w-values[2], v)
		for k := range 3 {
			second := weightedSquare(x[2*i+1]-values[k], importance[2*i+1])
			errors[i][4*k], errors[i][4*k+1], errors[i][4*k+2] = e0+second, e1+second, e2+second
		}
	}
	*index = smallestSum(points, &errors)
}

// weightedSquare rounds both products, so that no compiler fuses them with a following addition.
func weightedSquare(d, importance float64) float64 { return float64(float64(d*d) * importance) }

// smallestSum returns the index of the point whose four groups of 4 bits select the smallest sum.
func smallestSum(points *[16]uint32, errors *[4][16]float64) (index int) {
	// Positive numbers are ordered like their bits, and comparing those needs no branch.
	least := math.Float64bits(math.Inf(1))
	for i, c := range points {
		if e := math.Float64bits(errors[0][c&15] + errors[1][c>>4&15] + errors[2][c>>8&15] + errors[3][c>>12&15]); e < least {
			least, index = e, i
		}
	}
	return index
}
