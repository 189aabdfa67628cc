package packed

import (
	"encoding/binary"

	"github.com/paretopress/paretopress/internal/kernel"
)

// The types of this file have blocks of 256 weights with a binary16 scale d. A weight is -d, 0 or d,
// with the codes 0, 1 and 2.

// unpackTQ1_0 reads 54 bytes: qs[48], qh[4], d. A byte of qs holds five codes, a byte of qh four.
// The codes are the digits in base 3 of a number n, from the highest on, and the byte is 256·n/243,
// rounded up: so each digit is what a multiplication by 3 carries over. [ternaryRuns] has the
// weights of each byte.
func unpackTQ1_0(codes []byte, lines []kernel.Line, src []byte) {
	for _, p := range ternaryRuns {
		for m, b := range src[p.from : p.from+p.bytes] {
			for i := range p.digits {
				product := uint16(b) * 3
				codes[p.first+i*p.bytes+m] = uint8(product >> 8)
				b = uint8(product)
			}
		}
	}
	ternaryLines(lines, src[52:])
}

// ternaryLines sets the lines of a block whose scale is at the start of src.
func ternaryLines(lines []kernel.Line, src []byte) {
	for s := range lines[:16] {
		lines[s] = kernel.Line{Scale: half(src), Zero: 1}
	}
}

// ternaryRuns are the runs of bytes of TQ1_0: where a run begins, its number of bytes, the codes in each
// and its first weight. Code i of byte m belongs to weight first + i·bytes + m.
var ternaryRuns = [3]struct{ from, bytes, digits, first int }{{0, 32, 5, 0}, {32, 16, 5, 160}, {48, 4, 4, 240}}

// unpackTQ2_0 reads 66 bytes: qs[64], d. Weight 128h+32k+l has the bits 2k, 2k+1 of qs[32h+l].
func unpackTQ2_0(codes []byte, lines []kernel.Line, src []byte) {
	unpackPairs(codes, (*[64]byte)(src))
	ternaryLines(lines, src[64:])
}

func packTQ1_0(dst []byte, b *GGMLBlock) {
	for _, p := range ternaryRuns {
		for m := range p.bytes {
			n := 0
			for i := range 5 {
				n *= 3
				if i < p.digits {
					n += int(b.Codes[p.first+i*p.bytes+m])
				}
			}
			dst[p.from+m] = uint8((256*n + 242) / 243)
		}
	}
	binary.LittleEndian.PutUint16(dst[52:], b.Scale)
}

func packTQ2_0(dst []byte, b *GGMLBlock) {
	packTwos(dst, &b.Codes, 0)
	binary.LittleEndian.PutUint16(dst[64:], b.Scale)
}
