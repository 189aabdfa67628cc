package packed

import (
	"encoding/binary"
	"fmt"

	"github.com/paretopress/paretopress/internal/kernel"
)

// codes are the integers of a matrix, of 1 to 8 bits each. They are packed without gaps, least
// significant bits first, but each row starts at a byte: the code in column j has bits j·b to
// j·b+b-1 of its row.
type codes struct {
	whole
	bits   int
	stride int // bytes of a row
	data   []byte
}

// codesBytes returns the size of the codes of a rows x cols matrix.
func codesBytes(rows, cols, bits int) int { return rows * ((cols*bits + 7) / 8) }

// newCodes returns the codes in data, which it keeps.
func newCodes(rows, cols, bits int, data []byte) (codes, error) {
	if bits < 1 || bits > 8 {
		return codes{}, fmt.Errorf("packed: integers of %d bits; they can have 1 to 8", bits)
	}
	if err := checkShape(rows, cols); err != nil {
		return codes{}, err
	}
	n := codesBytes(rows, cols, bits)
	if len(data) != n {
		return codes{}, fmt.Errorf("packed: %d x %d integers of %d bits have %d bytes, want %d", rows, cols, bits, len(data), n)
	}
	return codes{whole: whole{rows, cols}, bits: bits, stride: n / rows, data: data}, nil
}

// newCodes is like the function of that name, for a layout that it checks first.
func (l Layout) newCodes(rows, cols int, data []byte) (codes, error) {
	if err := l.Check(); err != nil {
		return codes{}, err
	}
	return newCodes(rows, cols, l.Bits, data)
}

// packCodes packs integers, rows x cols and row-major.
func packCodes(rows, cols, bits int, all []uint8) []byte {
	if len(all) != rows*cols {
		panic(fmt.Sprintf("packed: %d integers for %d x %d weights", len(all), rows, cols))
	}
	out := make([]byte, codesBytes(rows, cols, bits))
	stride := len(out) / rows
	for i := range rows {
		packBits(out[i*stride:(i+1)*stride], all[i*cols:(i+1)*cols], bits)
	}
	return out
}

// packBits writes codes of b bits to dst, least significant bits first.
func packBits(dst []byte, codes []uint8, b int) {
	var acc uint32
	have, at := 0, 0
	for _, c := range codes {
		acc |= uint32(c) << have
		for have += b; have >= 8; have -= 8 {
			dst[at] = byte(acc)
			acc >>= 8
			at++
		}
	}
	if have > 0 {
		dst[at] = byte(acc)
	}
}

// part returns the codes as they are stored.
func (c *codes) part() Part {
	return Part{Name: "codes", Type: "U8", Shape: []int{c.rows, c.stride}, Data: c.data}
}

// decodeGroups writes n rows of integers in groups of span columns. The function grids fills dst
// with the grids of the groups from index first on, counted over the whole matrix.
func (c *codes) decodeGroups(dst []float32, first, n, span int, grids func(dst []kernel.Grid, first int)) {
	var buf [32]kernel.Grid // the codes of 32 groups are whole bytes, whatever their span
	groups := (c.cols + span - 1) / span
	for i := first; i < first+n; i++ {
		row := dst[(i-first)*c.cols:][:c.cols]
		data := c.data[i*c.stride:] // decoding may also read the codes of the following rows
		for k := 0; k < groups; k += len(buf) {
			part := buf[:min(len(buf), groups-k)]
			grids(part, i*groups+k)
			from := k * span
			kernel.DecodeGroups(row[from:min(from+len(part)*span, c.cols)], data[from/8*c.bits:], c.bits, span, part)
		}
	}
}

// lookup writes the numbers that the codes of a row stand for; values has one for every code.
func (c *codes) lookup(dst []float32, row int, values []float32) {
	data, b, mask := c.data[row*c.stride:], c.bits, uint64(1)<<c.bits-1
	values = values[:mask+1]
	j := 0
	for ; j+8 <= c.cols && len(data) >= 8; j += 8 { // eight codes are b whole bytes
		u := binary.LittleEndian.Uint64(data)
		data = data[b:]
		for k := range (*[8]float32)(dst[j:]) {
			dst[j+k] = values[u&mask]
			u >>= b & 63
		}
	}
	for at := j; j < c.cols; j++ {
		dst[j] = values[kernel.CodeAt(data, j-at, b)]
	}
}
