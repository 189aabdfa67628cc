package bank

import (
	"encoding/binary"
	"math"
)

// CorrelationBits is the size of a number in the sums of inputs that are stored as correlations.
const CorrelationBits = 16

// correlations converts a Gram matrix to 16-bit correlations and back: g_ij is c·√(g_ii·g_jj)/32767 for
// an integer c. Converting twice changes nothing more. The errors are far below what a few thousand
// tokens can tell of a correlation.
type correlations []float64 // √(32767/g_jj), or 0 where the input was always 0

// correlations returns those of the sum, of which only the diagonal has to be known.
func (in Inputs) correlations() correlations {
	c := make(correlations, in.Cols)
	for j := range c {
		if d := in.Sum[j*in.Cols+j]; d > 0 {
			c[j] = math.Sqrt(math.MaxInt16 / float64(d))
		}
	}
	return c
}

// code returns the number that stands for element (i, j).
func (c correlations) code(x float32, i, j int) int16 {
	v := math.RoundToEven(float64(x) * float64(c[i]*c[j]))
	return int16(max(-math.MaxInt16, min(math.MaxInt16, v)))
}

// value returns the element that a number stands for.
func (c correlations) value(code int16, i, j int) float32 {
	if code == 0 {
		return 0
	}
	return float32(float64(code) / float64(c[i]*c[j]))
}

// Round rounds a sum to what a bank stores with [CorrelationBits], so that levels have the same bits
// whether it was stored between or not.
func (in Inputs) Round() {
	c := in.correlations()
	in.upper(func(i, first int, row []float32) {
		for k, x := range row {
			row[k] = c.value(c.code(x, i, first+k), i, first+k)
		}
	})
}

// upper calls f for parts of the rows above the diagonal, from column first on, and copies them to the
// lower triangle.
func (in Inputs) upper(f func(i, first int, row []float32)) {
	const size = 64 // columns of a tile, whose rows stay in the cache
	n := in.Cols
	for a := 0; a < n; a += size {
		for b := a; b < n; b += size {
			last := min(b+size, n)
			for i := a; i < min(a+size, n); i++ {
				first := max(b, i+1)
				if first >= last {
					continue
				}
				row := in.Sum[i*n+first : i*n+last]
				f(i, first, row)
				for k, x := range row {
					in.Sum[(first+k)*n+i] = x
				}
			}
		}
	}
}

// appendCorrelations appends the diagonal in float32 and then the rows above it as codes.
func (in Inputs) appendCorrelations(data []byte) []byte {
	n := in.Cols
	for j := range n {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(in.Sum[j*n+j]))
	}
	c := in.correlations()
	for i := range n {
		for k, x := range in.Sum[i*n+i+1 : (i+1)*n] {
			data = binary.LittleEndian.AppendUint16(data, uint16(c.code(x, i, i+1+k)))
		}
	}
	return data
}

// readCorrelations sets the sum from the start of data, which is long enough, and returns the rest.
func (in Inputs) readCorrelations(data []byte) []byte {
	n := in.Cols
	for j := range n {
		in.Sum[j*n+j] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*j:]))
	}
	data = data[4*n:]
	c := in.correlations()
	in.upper(func(i, first int, row []float32) {
		at := data[2*(i*(2*n-i-1)/2+first-i-1):]
		for k := range row {
			row[k] = c.value(int16(binary.LittleEndian.Uint16(at[2*k:])), i, first+k)
		}
	})
	return data[n*(n-1):]
}
