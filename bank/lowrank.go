package bank

import (
	"encoding/binary"
	"math"

	"github.com/paretopress/paretopress/internal/packed"
)

// loadingCode returns the 16 bits that stand for a loading, which lies between -1 and 1.
func loadingCode(x float32) int16 {
	if math.IsNaN(float64(x)) { // The diagonal tells that these inputs have overflowed.
		return 0
	}
	return int16(math.RoundToEven(float64(max(-1, min(1, x))) * math.MaxInt16))
}

func loading(code int16) float32 { return float32(code) / math.MaxInt16 }

// appendLowRank appends the diagonal and the loadings.
func (in Inputs) appendLowRank(data []byte) []byte {
	data = packed.F32.AppendFloats(data, in.Diagonal)
	for _, x := range in.Loadings {
		data = binary.LittleEndian.AppendUint16(data, uint16(loadingCode(x)))
	}
	return data
}

// readLowRank sets the diagonal and the loadings from the start of data, which is long enough, and
// returns the rest.
func (in *Inputs) readLowRank(data []byte) []byte {
	in.Diagonal, in.Loadings = make([]float32, in.Cols), make([]float32, in.Rank*in.Cols)
	packed.F32.Decode(in.Diagonal, data)
	data = data[4*in.Cols:]
	for i := range in.Loadings {
		in.Loadings[i] = loading(int16(binary.LittleEndian.Uint16(data[2*i:])))
	}
	return data[2*len(in.Loadings):]
}
