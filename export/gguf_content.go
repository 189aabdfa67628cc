package export

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// content is the data of a tensor.
type content interface {
	// write writes the data in a type. rounded reports whether any number was rounded.
	write(w io.Writer, t packed.GGMLType) (rounded bool, err error)
}

// order maps row r of the file to a row of the matrix; nil is the identity.
type order func(r int) int

func (o order) row(r int) int {
	if o == nil {
		return r
	}
	return o(r)
}

// storedRows is a matrix whose rows are copied as they are stored.
type storedRows struct {
	rows  int
	order order
	cols  []int // the columns that are copied, in whole blocks; nil: all
	row   func(r int) []byte
}

func (s storedRows) write(w io.Writer, t packed.GGMLType) (bool, error) {
	var kept []byte
	block, size := t.Block(), t.BlockBytes()
	for r := range s.rows {
		row := s.row(s.order.row(r))
		if s.cols != nil {
			kept = kept[:0]
			for i := 0; i < len(s.cols); i += block {
				kept = append(kept, row[s.cols[i]/block*size:][:size]...)
			}
			row = kept
		}
		if _, err := w.Write(row); err != nil {
			return false, err
		}
	}
	return false, nil
}

// floatRows is a matrix that is written as floating-point numbers.
type floatRows struct {
	name    string // in errors
	weights model.Weights
	order   order
}

func (n floatRows) write(w io.Writer, t packed.GGMLType) (rounded bool, err error) {
	rows, cols := n.weights.Shape()
	row := make([]float32, cols)
	var b []byte
	for r := range rows {
		n.weights.DecodeRows(n.order.row(r), 1, row)
		var lost bool
		if b, lost, err = appendPlain(b[:0], row, t); err != nil {
			return rounded, fmt.Errorf("export: %s: %w", n.name, err)
		}
		rounded = rounded || lost
		if _, err := w.Write(b); err != nil {
			return rounded, err
		}
	}
	return rounded, nil
}

// appendPlain appends numbers in a floating-point type. lost reports whether any of them was
// rounded.
func appendPlain(b []byte, row []float32, t packed.GGMLType) (out []byte, lost bool, err error) {
	for _, x := range row {
		if math.IsNaN(float64(x)) || math.IsInf(float64(x), 0) {
			return b, lost, model.ErrNotFinite
		}
		switch t {
		case packed.F32:
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
		case packed.F16:
			h := float16.EncodeF16(x)
			if h&0x7c00 == 0x7c00 {
				return b, lost, fmt.Errorf("%v is out of the range of f16: use bf16", x)
			}
			b, lost = binary.LittleEndian.AppendUint16(b, h), lost || float16.DecodeF16(h) != x
		case packed.BF16:
			h := float16.EncodeBF16(x)
			b, lost = binary.LittleEndian.AppendUint16(b, h), lost || float16.DecodeBF16(h) != x
		}
	}
	return b, lost, nil
}

// halfType returns the 16-bit type that represents all weights exactly. If there is none it returns
// F16 if the weights are in its range, and BF16 otherwise.
func halfType(w model.Weights) packed.GGMLType {
	rows, cols := w.Shape()
	row := make([]float32, cols)
	f16, bf16, fits := true, true, true
	for r := 0; r < rows && (f16 || bf16 || fits); r++ {
		w.DecodeRows(r, 1, row)
		for _, x := range row {
			fits = fits && float32(math.Abs(float64(x))) < float16.MaxF16
			f16 = f16 && float16.DecodeF16(float16.EncodeF16(x)) == x
			bf16 = bf16 && float16.DecodeBF16(float16.EncodeBF16(x)) == x
		}
	}
	if f16 || fits && !bf16 {
		return packed.F16
	}
	return packed.BF16
}

// vector is a vector of float32 numbers.
type vector []float32

func (v vector) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	b, _, err := appendPlain(make([]byte, 0, 4*len(v)), v, packed.F32)
	if err != nil {
		return false, err
	}
	_, err = w.Write(b)
	return false, err
}

// asStored is a tensor that is copied as it is stored.
type asStored []byte

func (s asStored) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	for part := range slices.Chunk([]byte(s), reportEvery) { // so that progress is seen, and the writing can be ended
		if _, err := w.Write(part); err != nil {
			return false, err
		}
	}
	return false, nil
}

// converted is a tensor of a folder that is written as its GGUF file has it.
type converted struct {
	ck   *model.Checkpoint
	name string
}

func (c converted) write(w io.Writer, _ packed.GGMLType) (bool, error) {
	data, err := c.ck.StoredBytes(c.name)
	if err == nil {
		_, err = io.CopyBuffer(w, data, make([]byte, min(1<<20, data.Size())))
	}
	return false, err
}
