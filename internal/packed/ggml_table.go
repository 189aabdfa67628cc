package packed

import (
	"encoding/binary"
	"math"

	"github.com/paretopress/paretopress/internal/kernel"
)

// The codes of the types in this file index a table. The 16 bytes qs hold 32 weights: the low
// nibbles are weights 0…15, the high nibbles weights 16…31.

// IQ4NLValues are the integers for the codes of IQ4_NL and IQ4_XS, ascending.
var IQ4NLValues = [16]int8{-127, -104, -83, -65, -49, -35, -22, -10, 1, 13, 25, 38, 53, 69, 89, 113}

// MXFP4Values are the values of the codes of MXFP4 times two. Its elements are E2M1 numbers; code 8
// is -0 in E2M1 and 0 in ggml.
var MXFP4Values = [16]int8{0, 1, 2, 3, 4, 6, 8, 12, 0, -1, -2, -3, -4, -6, -8, -12}

// maxE8M0 is the largest exponent of MXFP4 for which all weights are finite. 255 is NaN in E8M0.
const maxE8M0 = 252

// HalfE8M0 returns half of 2^(e-127), the factor that ggml applies to the entries of MXFP4Values.
func HalfE8M0(e uint8) float32 {
	if e < 2 { // subnormal
		return math.Float32frombits(0x00200000 << e)
	}
	return math.Float32frombits(uint32(e-1) << 23)
}

// The tables for [kernel.LookUp], with entries plus 128.
var (
	iq4NLTable = shifted(IQ4NLValues)
	mxfp4Table = shifted(MXFP4Values)
)

func shifted(table [16]int8) *[16]uint8 {
	var out [16]uint8
	for i, v := range table {
		out[i] = uint8(v) ^ 128
	}
	return &out
}

// unpackIQ4NL reads 18 bytes: d, qs[16]. w = d·table[q].
func unpackIQ4NL(codes []byte, lines []kernel.Line, src []byte) {
	unpackNibbles(codes, src[2:])
	kernel.LookUp(codes[:32], iq4NLTable)
	lines[0] = kernel.Line{Scale: half(src), Zero: 128}
	lines[1] = lines[0]
}

// unpackIQ4XS reads 136 bytes: d, high[2], low[4], qs[128], for a super-block of 256 weights.
// Sub-block s is weights 32s…32s+31 and bytes 16s…16s+15 of qs. Its scale has six bits, minus 32:
// the low four are a nibble of low[s/2], the low one for even s, and the high two are bits 2s, 2s+1
// of the little-endian word high.
// w = (d·scale)·table[q].
func unpackIQ4XS(codes []byte, lines []kernel.Line, src []byte) {
	d, high := half(src), binary.LittleEndian.Uint16(src[2:])
	for s := range 8 {
		scale := int(src[4+s/2]>>(s%2*4)&15) | int(high>>(2*s)&3)<<4
		unpackNibbles(codes[32*s:], src[8+16*s:])
		lines[2*s] = kernel.Line{Scale: d * float32(scale-32), Zero: 128}
		lines[2*s+1] = lines[2*s]
	}
	kernel.LookUp(codes[:256], iq4NLTable)
}

// unpackMXFP4 reads 17 bytes: e, qs[16]. w = 2^(e-128)·table[q].
func unpackMXFP4(codes []byte, lines []kernel.Line, src []byte) {
	unpackNibbles(codes, src[1:])
	kernel.LookUp(codes[:32], mxfp4Table)
	lines[0] = kernel.Line{Scale: HalfE8M0(src[0]), Zero: 128}
	lines[1] = lines[0]
}
