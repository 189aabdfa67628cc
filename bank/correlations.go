package bank

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/workpool"
)

// CorrelationBits is the size of a number in the sums of inputs that are stored as correlations.
const CorrelationBits = 16

// correlations converts a Gram matrix to 16-bit correlations and back: g_ij is c·√(g_ii·g_jj)/32767 for
// an integer c. Converting twice changes nothing more. The errors are far below what a few thousand
// tokens can tell of a correlation.
type correlations []float64 // √(32767/g_jj), or 0 where the input was always 0

// correlations returns those of the sum, of which only the diagonal has to be known.
func (in Inputs) correlations() correlations {
	return correlationsOf(in.Sum, in.Cols, in.Cols+1)
}

// correlationsOf returns the scales for a diagonal of n elements that lie stride apart.
func correlationsOf(diagonal []float32, n, stride int) correlations {
	c := make(correlations, n)
	for j := range c {
		if d := diagonal[j*stride]; d > 0 {
			c[j] = math.Sqrt(math.MaxInt16 / float64(d))
		}
	}
	return c
}

// code returns the number that stands for element (i, j).
func (c correlations) code(x float32, i, j int) int16 {
	v := float64(float64(x) * float64(c[i]*c[j]))
	if v > -math.MaxInt16 && v < math.MaxInt16 { // This common case avoids the slow min and max.
		const shift = 3 << 51 // A sum with it has no bits below the unit.
		return int16((v + shift) - shift)
	}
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
func (in Inputs) Round() { in.RoundOn(1) }

// RoundOn is [Inputs.Round] on the given number of threads.
func (in Inputs) RoundOn(threads int) {
	for i, x := range in.Loadings {
		in.Loadings[i] = loading(loadingCode(x))
	}
	if in.Sum == nil {
		return
	}
	c := in.correlations()
	in.upper(threads, func(i, first int, row []float32) {
		for k, x := range row {
			row[k] = c.value(c.code(x, i, first+k), i, first+k)
		}
	})
}

// bandRows is the number of rows of a Gram matrix that a thread converts at a time.
const bandRows = 32

// eachBand calls f for the rows [from, to) of each band, on the given number of threads.
func (in Inputs) eachBand(threads int, f func(from, to int)) {
	pool := workpool.NewPool(max(1, threads))
	defer pool.Close()
	pool.Run((in.Cols+bandRows-1)/bandRows, func(band int) {
		f(band*bandRows, min((band+1)*bandRows, in.Cols))
	})
}

// upper calls f with the part of each row i that lies above the diagonal, from column first on, and
// copies the result to the lower triangle.
func (in Inputs) upper(threads int, f func(i, first int, row []float32)) {
	n := in.Cols
	in.eachBand(threads, func(from, to int) {
		for i := from; i < to; i++ {
			f(i, i+1, in.Sum[i*n+i+1:(i+1)*n])
		}
		kernel.Mirror(in.Sum, n, from, to)
	})
}

// rowStart returns the offset in bytes of the codes of row i, counted from those of row 0.
func (in Inputs) rowStart(i int) int { return i * (2*in.Cols - i - 1) }

// appendCorrelations appends the diagonal in float32 and then the rows above it as codes.
func (in Inputs) appendCorrelations(threads int, data []byte) []byte {
	n := in.Cols
	for j := range n {
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(in.Sum[j*n+j]))
	}
	start, size := len(data), in.rowStart(n)
	data = slices.Grow(data, size)[:start+size]
	c := in.correlations()
	in.eachBand(threads, func(from, to int) {
		for i := from; i < to; i++ {
			codes := data[start+in.rowStart(i):]
			for k, x := range in.Sum[i*n+i+1 : (i+1)*n] {
				binary.LittleEndian.PutUint16(codes[2*k:], uint16(c.code(x, i, i+1+k)))
			}
		}
	})
	return data
}

// readCorrelations sets the sum from the start of data, which is long enough, and returns the rest.
func (in Inputs) readCorrelations(threads int, data []byte) []byte {
	n := in.Cols
	diagonal := make([]float32, n)
	for j := range diagonal {
		diagonal[j] = math.Float32frombits(binary.LittleEndian.Uint32(data[4*j:]))
	}
	data = data[4*n:]
	c := correlationsOf(diagonal, n, 1)
	in.upper(threads, func(i, first int, row []float32) {
		in.Sum[i*n+i] = diagonal[i] // Setting it here spreads the page faults over the threads.
		at := data[in.rowStart(i):]
		for k := range row {
			row[k] = c.value(int16(binary.LittleEndian.Uint16(at[2*k:])), i, first+k)
		}
	})
	return data[n*(n-1):]
}
