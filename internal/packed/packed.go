package packed

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Matrix is a weight matrix of a linear module in its stored form. It may refer to read-only
// memory. All methods are safe for concurrent use.
type Matrix interface {
	// Shape returns the numbers of output features (rows) and input features (columns).
	Shape() (rows, cols int)
	// DecodeRows writes the n rows from row first on to dst, row-major; dst has at least n*cols
	// elements.
	DecodeRows(first, n int, dst []float32)
	// Bytes returns the number of bytes of all parts.
	Bytes() int64
	// NNZ returns the number of stored weights, without pruned ones.
	NNZ() int64
	// Format returns the name of the format with its parameters. [Unpack] needs only this, the
	// shape and the parts.
	Format() string
	// Parts returns the stored arrays in a fixed order. Their data must not be changed.
	Parts() []Part
}

// Part is one array of a [Matrix].
type Part struct {
	Name  string // "codes", "scales", …: one of each in a matrix
	Type  string // safetensors' name of the element type: "U8", "U16", "F16", "BF16" or "F32"
	Shape []int
	Data  []byte // little-endian
}

// Unpack returns the matrix whose [Matrix.Format] and [Matrix.Parts] are given; it keeps and never
// changes the parts' data. For any input, it returns either an error or a matrix whose methods do
// not fail.
func Unpack(format string, rows, cols int, parts []Part) (Matrix, error) {
	if form, ok := strings.CutPrefix(format, formatScaled); ok {
		return unpackScaled(form, rows, cols, parts)
	}
	if form, ok := strings.CutPrefix(format, formatSparse); ok {
		return unpackSparse(form, rows, cols, parts)
	}
	if form, ok := strings.CutPrefix(format, formatMasked); ok {
		return unpackMasked(form, rows, cols, parts)
	}
	if form, ok := strings.CutPrefix(format, formatLowRank); ok {
		return unpackLowRank(form, rows, cols, parts)
	}
	if form, ok := strings.CutPrefix(format, formatRotated); ok {
		return unpackRotated(form, rows, cols, parts)
	}
	due, build, err := formOf(format, rows, cols)
	if err != nil {
		return nil, err
	}
	if len(parts) != len(due) {
		return nil, fmt.Errorf("packed: a matrix in form %q has %d parts, want %d", format, len(parts), len(due))
	}
	data := make([][]byte, len(due))
	for i, d := range due {
		if data[i], parts, err = take(format, parts, d.Name, d.Type); err != nil {
			return nil, err
		}
	}
	return build(data)
}

// take returns the data of a part of a matrix in some form, and the other parts.
func take(format string, parts []Part, name, typ string) (data []byte, rest []Part, err error) {
	at := slices.IndexFunc(parts, func(p Part) bool { return p.Name == name && p.Type == typ })
	if at < 0 {
		return nil, nil, fmt.Errorf("packed: a matrix in form %q has no part %q of type %s", format, name, typ)
	}
	return parts[at].Data, slices.Concat(parts[:at], parts[at+1:]), nil
}

// formOf returns the names and types of the parts of a form, and how a matrix is made of their data.
func formOf(format string, rows, cols int) (parts []Part, build func(d [][]byte) (Matrix, error), err error) {
	codes, scales, zeros := Part{Name: "codes", Type: "U8"}, Part{Name: "scales", Type: "F16"}, Part{Name: "zeros", Type: "U8"}
	rowScales := Part{Name: "scales", Type: "BF16"}
	name, rest, _ := strings.Cut(format, "-")
	l, isLayout := parseLayout(rest)
	switch {
	case name == "bitmask" && (rest == "f16" || rest == "bf16"):
		bf16 := rest == "bf16"
		return []Part{{Name: "bitmask", Type: "U8"}, {Name: "values", Type: valueType(bf16)}}, func(d [][]byte) (Matrix, error) {
			return packed(NewBitmask(rows, cols, bf16, d[0], d[1]))
		}, nil
	case format == formatFP8:
		return []Part{codes, rowScales}, func(d [][]byte) (Matrix, error) { return packed(NewFP8(rows, cols, d[0], d[1])) }, nil
	case format == formatE5M2:
		return []Part{codes, rowScales}, func(d [][]byte) (Matrix, error) { return packed(NewE5M2(rows, cols, d[0], d[1])) }, nil
	case name == "grouped" && isLayout && l.Symmetric:
		return []Part{codes, scales}, func(d [][]byte) (Matrix, error) { return packed(NewGrouped(rows, cols, l, d[0], d[1], nil)) }, nil
	case name == "grouped" && isLayout:
		return []Part{codes, scales, zeros}, func(d [][]byte) (Matrix, error) { return packed(NewGrouped(rows, cols, l, d[0], d[1], d[2])) }, nil
	case name == formatBlockFloat && isLayout && l.Symmetric:
		return []Part{codes, {Name: "exponents", Type: "U8"}}, func(d [][]byte) (Matrix, error) { return packed(newBlockFloat(rows, cols, l, d[0], d[1])) }, nil
	case name == formatShared && isLayout && !l.Symmetric:
		return []Part{codes, scales, {Name: "codebook", Type: "F16"}}, func(d [][]byte) (Matrix, error) {
			return packed(newSharedCodebook(rows, cols, l, d[0], d[1], d[2]))
		}, nil
	case name == formatDualGrained && isLayout && !l.Symmetric:
		return []Part{codes, {Name: "grids", Type: "U8"}, scales}, func(d [][]byte) (Matrix, error) { return packed(newDualGrained(rows, cols, l, d[0], d[1], d[2])) }, nil
	case name == formatAffine:
		if l, ok := ParseAffineLayout(rest); ok {
			return []Part{codes, {Name: "scales", Type: l.Type()}, {Name: "biases", Type: l.Type()}}, func(d [][]byte) (Matrix, error) {
				return packed(NewAffine(rows, cols, l, d[0], d[1], d[2]))
			}, nil
		}
	case name == formatCodebook:
		if bits, ok := parseBits(rest); ok {
			return []Part{codes, {Name: "codebooks", Type: "F16"}}, func(d [][]byte) (Matrix, error) { return packed(newCodebook(rows, cols, bits, d[0], d[1])) }, nil
		}
	case name == formatSharedTiles:
		if share, ok := parseShare(rest); ok {
			return []Part{{Name: "store", Type: "F16"}}, func(d [][]byte) (Matrix, error) { return packed(newSharedTiles(rows, cols, share, d[0])) }, nil
		}
	case name == formatBitsAndBytes:
		if _, ok := FourBitTable(rest); ok {
			return []Part{codes, {Name: "scales", Type: "U8"}, {Name: "nested", Type: "F32"}}, func(d [][]byte) (Matrix, error) {
				return packed(NewBitsAndBytes(rest, rows, cols, d[0], d[1], d[2]))
			}, nil
		}
	case name == "ggml":
		if t, ok := ParseGGMLType(rest); ok && t.String() == rest { // forms are written one way
			return []Part{{Name: "blocks", Type: "U8"}}, func(d [][]byte) (Matrix, error) { return packed(NewGGML(t, rows, cols, d[0])) }, nil
		}
	}
	return nil, nil, fmt.Errorf("packed: unknown form %q of a matrix", format)
}

// packed returns a nil interface, and not a nil pointer in an interface, if there is an error.
func packed[T Matrix](p T, err error) (Matrix, error) {
	if err != nil {
		return nil, err
	}
	return p, nil
}

// maxWeights bounds the size of a matrix, so no product of its dimensions and the bits of a weight
// overflows.
const maxWeights = min(1<<40, math.MaxInt>>4)

// checkShape returns an error unless a matrix can have this shape.
func checkShape(rows, cols int) error {
	if rows <= 0 || cols <= 0 || rows > maxWeights/cols {
		return fmt.Errorf("packed: no matrix has the shape %d x %d", rows, cols)
	}
	return nil
}

// whole is the shape of a matrix that has a number for every weight.
type whole struct{ rows, cols int }

// Shape returns the numbers of rows and columns.
func (w whole) Shape() (rows, cols int) { return w.rows, w.cols }

// NNZ returns the number of weights, none of which is pruned.
func (w whole) NNZ() int64 { return int64(w.rows) * int64(w.cols) }

// parseLayout parses a layout as [Layout.String] writes it: "3b-g64", "3b-gall-sym".
func parseLayout(s string) (l Layout, ok bool) {
	bits, rest, _ := strings.Cut(s, "b-g")
	group, symmetric := strings.CutSuffix(rest, "-sym")
	l.Symmetric = symmetric
	l.Bits, _ = strconv.Atoi(bits)
	if group != "all" {
		l.Group, _ = strconv.Atoi(group)
	}
	return l, l.String() == s
}

// parseBits parses a number of bits: "3b".
func parseBits(s string) (bits int, ok bool) {
	bits, _ = strconv.Atoi(strings.TrimSuffix(s, "b"))
	return bits, fmt.Sprintf("%db", bits) == s
}
