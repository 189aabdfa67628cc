package packed

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/paretopress/paretopress/internal/float16"
	"github.com/paretopress/paretopress/internal/kernel"
)

// GGMLType is a ggml type for weights, with ggml's number.
type GGMLType uint32

// The types that this package decodes. A block of plain numbers has one element.
const (
	F32  GGMLType = 0
	F16  GGMLType = 1
	BF16 GGMLType = 30

	// F8E4M3 is only read. A file keeps the scale of such a matrix in a tensor of its own.
	F8E4M3 GGMLType = 43

	Q4_0   GGMLType = 2
	Q4_1   GGMLType = 3
	Q5_0   GGMLType = 6
	Q5_1   GGMLType = 7
	Q8_0   GGMLType = 8
	Q2K    GGMLType = 10
	Q3K    GGMLType = 11
	Q4K    GGMLType = 12
	Q5K    GGMLType = 13
	Q6K    GGMLType = 14
	IQ2XXS GGMLType = 16
	IQ2XS  GGMLType = 17
	IQ3XXS GGMLType = 18
	IQ1S   GGMLType = 19
	IQ4NL  GGMLType = 20
	IQ3S   GGMLType = 21
	IQ2S   GGMLType = 22
	IQ4XS  GGMLType = 23
	IQ1M   GGMLType = 29
	TQ1_0  GGMLType = 34
	TQ2_0  GGMLType = 35
	MXFP4  GGMLType = 39
	NVFP4  GGMLType = 40
)

// ggmlForm describes the blocks of a type.
type ggmlForm struct {
	name   string
	block  int // weights in a block
	bytes  int // bytes of a block
	halves []int
	// One of these decodes the type, none if it is only carried from file to file: decode whole blocks,
	// unpack a block for [kernel.DecodeBytes], and codebook by its points.
	decode   func(dst []float32, src []byte)
	unpack   func(codes []byte, lines []kernel.Line, src []byte)
	codebook *GGMLCodebook
}

// ggmlForms is indexed by type; a type without a name is unknown. halves are the offsets of the
// binary16 numbers of a block.
var ggmlForms = [...]ggmlForm{
	F32:    {"f32", 1, 4, nil, decodeF32s, nil, nil},
	F16:    {"f16", 1, 2, []int{0}, kernel.DecodeF16s, nil, nil},
	BF16:   {"bf16", 1, 2, nil, kernel.DecodeBF16s, nil, nil},
	F8E4M3: {"f8_e4m3", 1, 1, nil, func(dst []float32, src []byte) { DecodeE4M3s(dst, src, 1) }, nil, nil},
	Q4_0:   {"q4_0", 32, 18, []int{0}, nil, unpackQ4_0, nil},
	Q4_1:   {"q4_1", 32, 20, []int{0, 2}, kernel.DecodeQ4_1, nil, nil},
	Q5_0:   {"q5_0", 32, 22, []int{0}, nil, unpackQ5_0, nil},
	Q5_1:   {"q5_1", 32, 24, []int{0, 2}, nil, unpackQ5_1, nil},
	Q8_0:   {"q8_0", 32, 34, []int{0}, nil, unpackQ8_0, nil},
	Q2K:    {"q2_K", 256, 84, []int{80, 82}, nil, unpackQ2K, nil},
	Q3K:    {"q3_K", 256, 110, []int{108}, nil, unpackQ3K, nil},
	Q4K:    {"q4_K", 256, 144, []int{0, 2}, nil, unpackQ4K, nil},
	Q5K:    {"q5_K", 256, 176, []int{0, 2}, nil, unpackQ5K, nil},
	Q6K:    {"q6_K", 256, 210, []int{208}, nil, unpackQ6K, nil},
	IQ1S:   {name: "iq1_s", block: 256, bytes: 50, halves: []int{0}, codebook: iq1S},
	IQ4NL:  {"iq4_nl", 32, 18, []int{0}, nil, unpackIQ4NL, nil},
	IQ2XXS: {name: "iq2_xxs", block: 256, bytes: 66, halves: []int{0}, codebook: iq2XXS},
	IQ2XS:  {name: "iq2_xs", block: 256, bytes: 74, halves: []int{0}, codebook: iq2XS},
	IQ3XXS: {name: "iq3_xxs", block: 256, bytes: 98, halves: []int{0}, codebook: iq3XXS},
	IQ3S:   {name: "iq3_s", block: 256, bytes: 110, halves: []int{0}, codebook: iq3S},
	IQ2S:   {name: "iq2_s", block: 256, bytes: 82, halves: []int{0}, codebook: iq2S},
	IQ4XS:  {"iq4_xs", 256, 136, []int{0}, nil, unpackIQ4XS, nil},
	IQ1M:   {name: "iq1_m", block: 256, bytes: 56, codebook: iq1M},
	TQ1_0:  {"tq1_0", 256, 54, []int{52}, nil, unpackTQ1_0, nil},
	TQ2_0:  {"tq2_0", 256, 66, []int{64}, nil, unpackTQ2_0, nil},
	MXFP4:  {"mxfp4", 32, 17, nil, nil, unpackMXFP4, nil},
	NVFP4:  {"nvfp4", 64, 36, nil, nil, unpackNVFP4, nil},

	24: {name: "i8", block: 1, bytes: 1},
	25: {name: "i16", block: 1, bytes: 2},
	26: {name: "i32", block: 1, bytes: 4},
	27: {name: "i64", block: 1, bytes: 8},
	28: {name: "f64", block: 1, bytes: 8},
	41: {name: "q1_0", block: 128, bytes: 18},
	42: {name: "q2_0", block: 64, bytes: 18},
}

// GGMLTypes lists the quantized types that this package decodes, by number.
func GGMLTypes() []GGMLType {
	var types []GGMLType
	for t := range GGMLType(len(ggmlForms)) {
		if t.Quantized() {
			types = append(types, t)
		}
	}
	return types
}

// ParseGGMLType returns the quantized type with a name in ggml, such as q4_K or iq4_nl, in small or
// capital letters.
func ParseGGMLType(name string) (GGMLType, bool) {
	for _, t := range GGMLTypes() {
		if strings.EqualFold(t.form().name, name) {
			return t, true
		}
	}
	return 0, false
}

// Known reports whether this package decodes the type. If it does not, Decode panics.
func (t GGMLType) Known() bool {
	if !t.Sized() {
		return false
	}
	f := &ggmlForms[t]
	return f.decode != nil || f.unpack != nil || f.codebook != nil
}

// Sized reports whether the name of the type and the size of its blocks are known. If they are not,
// all other methods except String panic.
func (t GGMLType) Sized() bool { return int(t) < len(ggmlForms) && ggmlForms[t].name != "" }

// Quantized reports whether this package decodes the type and it is not a type of plain numbers.
func (t GGMLType) Quantized() bool { return t.Known() && t.form().block > 1 }

func (t GGMLType) form() *ggmlForm {
	if !t.Sized() {
		panic(fmt.Sprintf("packed: unknown ggml type %d", uint32(t)))
	}
	return &ggmlForms[t]
}

// String returns ggml's name of the type.
func (t GGMLType) String() string {
	if !t.Sized() {
		return fmt.Sprintf("ggml type %d", uint32(t))
	}
	return t.form().name
}

// Block returns the number of weights in a block: 32, 64, 256, or 1 for plain numbers. A row consists
// of whole blocks.
func (t GGMLType) Block() int { return t.form().block }

// BlockBytes returns the number of bytes of a block.
func (t GGMLType) BlockBytes() int { return t.form().bytes }

// Bytes returns the size of a rows x cols matrix; cols must be a multiple of the block.
func (t GGMLType) Bytes(rows, cols int) int64 {
	f := t.form()
	return int64(rows) * int64(cols/f.block*f.bytes)
}

// Decode writes the weights of whole blocks to dst as ggml defines them, bit for bit. It panics if
// the length of dst is not a multiple of the block, or src is too short.
func (t GGMLType) Decode(dst []float32, src []byte) {
	f := t.form()
	if len(dst)%f.block != 0 {
		panic(fmt.Sprintf("packed: %d weights are not whole blocks of %s", len(dst), f.name))
	}
	if need := len(dst) / f.block * f.bytes; len(src) < need {
		panic(fmt.Sprintf("packed: %d weights in %s in %d bytes", len(dst), f.name, len(src)))
	}
	if f.decode != nil {
		f.decode(dst, src)
		return
	}
	f.decodeBlocks(dst, src)
}

// Finite reports whether a block has neither NaN nor infinities among its scales or plain numbers,
// so its weights are finite.
func (t GGMLType) Finite(block []byte) bool {
	switch t {
	case F8E4M3:
		return block[0]&0x7f != 0x7f
	case MXFP4:
		return block[0] <= maxE8M0
	case IQ1M:
		return unpackIQ1M(block).Scale&0x7c00 != 0x7c00
	case F32:
		return binary.LittleEndian.Uint32(block)>>23&255 != 255
	case BF16:
		return binary.LittleEndian.Uint16(block)>>7&255 != 255
	}
	for _, at := range t.form().halves {
		if binary.LittleEndian.Uint16(block[at:])&0x7c00 == 0x7c00 {
			return false
		}
	}
	return true
}

// half returns the binary16 number at the start of b.
func half(b []byte) float32 { return float16.DecodeF16(binary.LittleEndian.Uint16(b)) }

// decodeF32s reads little-endian binary32 numbers.
func decodeF32s(dst []float32, src []byte) {
	for i := range dst {
		dst[i] = math.Float32frombits(binary.LittleEndian.Uint32(src[4*i:]))
	}
}

// AppendFloats appends numbers to b in type t, which is F32, F16 or BF16: little-endian, rounded to
// the nearest, ties to even.
func (t GGMLType) AppendFloats(b []byte, numbers []float32) []byte {
	for _, x := range numbers {
		switch t {
		case F16:
			b = binary.LittleEndian.AppendUint16(b, float16.EncodeF16(x))
		case BF16:
			b = binary.LittleEndian.AppendUint16(b, float16.EncodeBF16(x))
		default:
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
		}
	}
	return b
}
