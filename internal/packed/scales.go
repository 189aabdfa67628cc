package packed

import (
	"encoding/binary"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// Rescalable is a [Matrix] of codes and binary16 scales, in which its weights are linear. Minima count
// as scales.
type Rescalable interface {
	Matrix
	// Scales returns the scales, row by row. Every group of the given number of consecutive columns
	// has equally many; the last group of a row may be shorter. It returns none if the matrix has
	// 8-bit scales.
	Scales() (scales []float32, group int)
	// Rescale returns a matrix of the same codes, form and size with other scales, as many as Scales
	// returns. They are rounded to binary16; larger ones become the largest finite number.
	Rescale(scales []float32) Rescalable
}

// encodeScale rounds a finite scale to binary16.
func encodeScale(x float32) uint16 {
	return float16.EncodeF16(min(max(x, -float16.MaxF16), float16.MaxF16))
}

// decodeScales returns the values of little-endian binary16 numbers.
func decodeScales(data []byte) []float32 {
	scales := make([]float32, len(data)/2)
	kernel.DecodeF16s(scales, data)
	return scales
}

// encodeScales rounds finite scales to little-endian binary16 numbers.
func encodeScales(scales []float32) []byte {
	data := make([]byte, 0, 2*len(scales))
	for _, x := range scales {
		data = binary.LittleEndian.AppendUint16(data, encodeScale(x))
	}
	return data
}
