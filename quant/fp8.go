package quant

import (
	"encoding/binary"
	"fmt"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// buildFP8 rounds each weight, divided by the scale of its row, to the nearest FP8 E4M3 number. The
// scale is s = max|w|/448, a bfloat16 number. A row of zeros has scale 1.
func buildFP8(w []float32, rows, cols int) (packed.Matrix, error) {
	codes, scales, err := roundFP8(w, rows, cols, packed.MaxE4M3, packed.EncodeE4M3)
	if err != nil {
		return nil, err
	}
	return packed.NewFP8(rows, cols, codes, scales)
}

// E5M2 is the level of FP8 E5M2 numbers with a scale for each row, max|w|/57344. They have a wider
// range than level fp8 and half of its precision.
type E5M2 struct{}

// ParseE5M2 reads the level name, which is e5m2.
func ParseE5M2(level string) (E5M2, error) {
	if level != "e5m2" {
		return E5M2{}, fmt.Errorf("quant: level %q: e5m2 has no parameters", level)
	}
	return E5M2{}, nil
}

// String returns the level name.
func (E5M2) String() string { return "e5m2" }

// Fits returns nil: every matrix can have the level.
func (E5M2) Fits(rows, cols int) error { return nil }

// Bytes is the size of a rows x cols matrix, scales included.
func (E5M2) Bytes(rows, cols int) int64 { return packed.FP8Bytes(rows, cols) }

// Build rounds w (rows x cols, row-major), which it does not change. It returns an error if a
// weight is not finite or all of a row are too small for its scale. The factor is not used.
func (e E5M2) Build(w []float32, rows, cols int, _ *obs.Factor) (packed.Matrix, error) {
	if err := obs.Finite(w, cols); err != nil {
		return nil, fmt.Errorf("quant: %v: %w", e, err)
	}
	codes, scales, err := roundFP8(w, rows, cols, packed.MaxE5M2, packed.EncodeE5M2)
	if err != nil {
		return nil, fmt.Errorf("quant: %v: %w", e, err)
	}
	return packed.NewE5M2(rows, cols, codes, scales)
}

// roundFP8 rounds each weight, divided by the scale of its row, to a number of 8 bits. The scale
// maps the largest weight of the row to top; it is a bfloat16 number.
func roundFP8(w []float32, rows, cols int, top float32, encode func(float32) uint8) (codes, scales []byte, err error) {
	codes, scales = make([]byte, rows*cols), make([]byte, 2*rows)
	for i := range rows {
		row := w[i*cols:][:cols]
		most := largest(row)
		h := float16.EncodeBF16(most / top)
		if most == 0 {
			h = float16.EncodeBF16(1)
		} else if h == 0 {
			return nil, nil, fmt.Errorf("row %d: its scale, for weights up to %v, is below every bfloat16 number", i, most)
		}
		binary.LittleEndian.PutUint16(scales[2*i:], h)
		scale := float16.DecodeBF16(h)
		for j, x := range row {
			codes[i*cols+j] = encode(x / scale)
		}
	}
	return codes, scales, nil
}
