package packed

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Blocks of [BitsAndBytes].
const (
	FourBitSpan   = 64  // weights that share a scale
	FourBitScaled = 256 // scales that share a scale
)

// fourBitTables are the numbers that codes stand for, by the name that bitsandbytes gives them: the
// quantiles of a normal distribution, and floats with 2 bits of exponent and one of fraction.
var fourBitTables = map[string][16]float32{
	"nf4": {-1, -0.6961928, -0.52507305, -0.3949175, -0.28444138, -0.18477343, -0.091050036, 0,
		0.0795803, 0.1609302, 0.2461123, 0.33791524, 0.44070983, 0.562617, 0.72295684, 1},
	"fp4": {0, 0.0625 / 12, 8. / 12, 1, 4. / 12, 6. / 12, 2. / 12, 3. / 12,
		0, -0.0625 / 12, -8. / 12, -1, -4. / 12, -6. / 12, -2. / 12, -3. / 12},
}

// FourBitTable returns the numbers that the codes of "nf4" or "fp4" stand for, from -1 to 1.
func FourBitTable(kind string) (table [16]float32, ok bool) {
	table, ok = fourBitTables[kind]
	return table, ok
}

// ScaleTable holds the numbers that the codes of scales stand for, ascending: 0, 1, and of either
// sign 2^i numbers that part the range from 10^(i-7) to 10^(i-6) evenly, for i from 0 to 6.
var ScaleTable = scaleTable()

// scaleTable computes the table with the roundings of torch.linspace, which fuses products and
// sums. Exact products in float64 give the same result.
func scaleTable() (table [256]float32) {
	numbers := table[:0]
	numbers = append(numbers, 0, 1)
	low, high := float32(0.1), float32(1)
	for i := range 7 {
		n := 1 << i
		step := float64((high - low) / float32(n))
		bound := func(k int) float32 {
			if k < (n+1)/2 {
				return float32(float64(low) + float64(step*float64(k)))
			}
			return float32(float64(high) - float64(step*float64(n-k)))
		}
		for k := range n {
			x := float32(math.Pow10(i-6)) * ((bound(k) + bound(k+1)) / 2)
			numbers = append(numbers, x, -x)
		}
	}
	slices.Sort(table[:])
	return table
}

// BitsAndBytes is a [FourBit] matrix as bitsandbytes makes it with double quantization: codes of
// "nf4" or "fp4", blocks of [FourBitSpan] weights and of [FourBitScaled] scales, whose codes index
// [ScaleTable].
type BitsAndBytes struct {
	FourBit
	kind   string
	nested []byte // the offset of the scales, then a scale for each block of them
}

// BitsAndBytesBytes returns the size of a rows x cols matrix. Tables are not counted.
func BitsAndBytesBytes(rows, cols int) int64 {
	codes, scales, nested := bitsAndBytesSizes(rows, cols)
	return int64(codes + scales + nested)
}

// bitsAndBytesSizes returns the bytes of the parts.
func bitsAndBytesSizes(rows, cols int) (codes, scales, nested int) {
	n := rows * cols
	scales = (n + FourBitSpan - 1) / FourBitSpan
	return (n + 1) / 2, scales, 4 + 4*((scales+FourBitScaled-1)/FourBitScaled)
}

// NewBitsAndBytes returns a matrix with the given stored parts, which it keeps: codes, the first
// weight of two in the high half of a byte, a code for the scale of each block, and as
// little-endian float32 numbers the offset of all scales and the scale of each block of them. It
// returns an error unless kind is known, the lengths match the shape and all scales are finite.
func NewBitsAndBytes(kind string, rows, cols int, codes, scales, nested []byte) (*BitsAndBytes, error) {
	table, ok := FourBitTable(kind)
	if !ok {
		return nil, fmt.Errorf("packed: bitsandbytes has no codes %q of 4 bits", kind)
	}
	if err := checkShape(rows, cols); err != nil {
		return nil, err
	}
	a, b, c := bitsAndBytesSizes(rows, cols)
	if len(codes) != a || len(scales) != b || len(nested) != c {
		return nil, fmt.Errorf("packed: %d bytes of codes, %d of scales and %d of theirs for %d x %d weights in %s, want %d, %d and %d",
			len(codes), len(scales), len(nested), rows, cols, kind, a, b, c)
	}
	m := &BitsAndBytes{kind: kind, nested: nested, FourBit: FourBit{Rows: rows, Cols: cols, Codes: codes, Table: table, Span: FourBitSpan, Scales: scales,
		Nested: &FourBitScales{Table: ScaleTable, Span: FourBitScaled, Scales: nested[4:], Offset: float32At(nested, 0)}}}
	for block := range m.Blocks() {
		if s := float64(m.Scale(block)); math.IsNaN(s) || math.IsInf(s, 0) {
			return nil, fmt.Errorf("packed: scale %d of a matrix in %s is NaN or infinite", block, kind)
		}
	}
	return m, nil
}

// Shape returns the numbers of rows and columns.
func (m *BitsAndBytes) Shape() (rows, cols int) { return m.Rows, m.Cols }

// Bytes returns the number of bytes of all parts.
func (m *BitsAndBytes) Bytes() int64 { return BitsAndBytesBytes(m.Rows, m.Cols) }

// NNZ returns the number of weights, all of which are stored.
func (m *BitsAndBytes) NNZ() int64 { return int64(m.Rows) * int64(m.Cols) }

// formatBitsAndBytes is the first word in the form of a BitsAndBytes matrix.
const formatBitsAndBytes = "bitsandbytes"

// Format returns "bitsandbytes-" and the kind, as in "bitsandbytes-nf4".
func (m *BitsAndBytes) Format() string { return formatBitsAndBytes + "-" + m.kind }

// Kind returns "nf4" or "fp4".
func (m *BitsAndBytes) Kind() string { return m.kind }

// Parts returns the codes of the weights, the codes of the scales, and the offset and scales that
// decode the latter.
func (m *BitsAndBytes) Parts() []Part {
	return []Part{
		{Name: "codes", Type: "U8", Shape: []int{len(m.Codes)}, Data: m.Codes},
		{Name: "scales", Type: "U8", Shape: []int{len(m.Scales)}, Data: m.Scales},
		{Name: "nested", Type: "F32", Shape: []int{len(m.nested) / 4}, Data: m.nested},
	}
}

// PackBitsAndBytes stores codes of 4 bits (rows x cols, row-major), and the codes of the scales,
// which nested decodes.
func PackBitsAndBytes(kind string, rows, cols int, codes, scales []uint8, nested *FourBitScales) (*BitsAndBytes, error) {
	pairs := make([]byte, (len(codes)+1)/2)
	for i, c := range codes {
		pairs[i/2] |= c << (4 * (1 - i%2))
	}
	offset := binary.LittleEndian.AppendUint32(nil, math.Float32bits(nested.Offset))
	return NewBitsAndBytes(kind, rows, cols, pairs, scales, append(offset, nested.Scales...))
}

// NewFourBitScales returns codes for scales near the given ones: their mean is the offset.
func NewFourBitScales(scales []float32) *FourBitScales {
	sum := 0.0
	for _, x := range scales {
		sum += float64(x)
	}
	n := &FourBitScales{Table: ScaleTable, Span: FourBitScaled, Offset: float32(sum / float64(len(scales)))}
	for part := range slices.Chunk(scales, n.Span) {
		most := float32(0)
		for _, x := range part {
			most = max(most, x-n.Offset, n.Offset-x)
		}
		n.Scales = binary.LittleEndian.AppendUint32(n.Scales, math.Float32bits(most))
	}
	return n
}

// Code returns the code whose value in the given block of scales is nearest to a scale.
func (n *FourBitScales) Code(scale float32, block int) uint8 {
	unit := float32At(n.Scales, block)
	if unit == 0 { // every code stands for the offset
		return 0
	}
	x := (scale - n.Offset) / unit
	at, _ := slices.BinarySearch(n.Table[:], x)
	if at == len(n.Table) || at > 0 && x-n.Table[at-1] <= n.Table[at]-x {
		at--
	}
	return uint8(at)
}
