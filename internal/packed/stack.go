package packed

import (
	"fmt"
	"slices"
)

// Stack returns the matrix of the rows of several matrices of the same form, one below the other.
// It is for forms whose rows are stored one by one: ggml's blocks, bit masks, FP8, and integers in
// groups or rows. In other forms, all matrices but the last must have a multiple of 8 rows.
func Stack(parts []Matrix) (Matrix, error) {
	if len(parts) == 1 {
		return parts[0], nil
	}
	rows, cols := 0, 0
	var all []Part
	for i, p := range parts {
		n, c := p.Shape()
		switch {
		case i == 0:
			cols = c
			all = append(all, p.Parts()...)
			for k := range all {
				all[k].Data = nil
			}
		case c != cols || p.Format() != parts[0].Format():
			return nil, fmt.Errorf("packed: a matrix of %d columns in form %s below one of %d in form %s", c, p.Format(), cols, parts[0].Format())
		}
		switch p.(type) {
		case *GGML, *Affine, *Bitmask, *FP8, *Grouped:
		default:
			if i < len(parts)-1 && n%8 != 0 {
				return nil, fmt.Errorf("packed: %d rows above others, want a multiple of 8", n)
			}
		}
		_, grouped := p.(*Grouped)
		for k, part := range p.Parts() {
			bits := rowBits(p, part)
			if !grouped || rows*bits%8 == 0 { // Only a row of zero points can begin within a byte.
				all[k].Data = append(all[k].Data, part.Data...)
				continue
			}
			all[k].Data = append(all[k].Data, make([]byte, ((rows+n)*bits+7)/8-len(all[k].Data))...)
			for r := range n {
				copyBits(all[k].Data, (rows+r)*bits, part.Data, r*bits, bits)
			}
		}
		rows += n
	}
	return Unpack(parts[0].Format(), rows, cols, all)
}

// Reorder returns the matrix whose row to[i] is row i of m, which has a form that [Stack] takes.
func Reorder(m Matrix, to []int) (Matrix, error) {
	rows, cols := m.Shape()
	parts := slices.Clone(m.Parts())
	for k, part := range parts {
		bits := rowBits(m, part)
		parts[k].Data = make([]byte, len(part.Data))
		for i, row := range to {
			copyBits(parts[k].Data, row*bits, part.Data, i*bits, bits)
		}
	}
	return Unpack(m.Format(), rows, cols, parts)
}

// rowBits returns the number of bits that a row has in a part of a matrix.
func rowBits(m Matrix, part Part) int {
	rows, cols := m.Shape()
	if g, ok := m.(*Grouped); ok && part.Name == "zeros" {
		return g.layout.Groups(cols) * g.layout.Bits // The last byte may be padded.
	}
	return 8 * len(part.Data) / rows
}

// copyBits copies n bits to a place that has zeros. Bits count from the lowest of each byte.
func copyBits(dst []byte, to int, src []byte, from, n int) {
	if n%8 == 0 {
		copy(dst[to/8:], src[from/8:][:n/8])
		return
	}
	for i := range n {
		dst[(to+i)/8] |= src[(from+i)/8] >> ((from + i) % 8) & 1 << ((to + i) % 8)
	}
}
