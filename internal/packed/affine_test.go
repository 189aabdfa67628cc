package packed

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// mx.dequantize of MLX 0.32 reads these words as the codes 7·j² mod 2^bits of column j.
func TestAffineDecodesMLXsWords(t *testing.T) {
	for bits, words := range map[int][]uint32{
		2: {0xcccccccc, 0xcccccccc},
		3: {0x38f38f38, 0x8f38f38f, 0xf38f38f3},
		4: {0x7cf0fc70, 0x7cf0fc70, 0x7cf0fc70, 0x7cf0fc70},
		5: {0x1f0ff0e0, 0x7f2e0bf, 0xf0e03f3f, 0xe0bf1f0f, 0x3f3f07f2},
		6: {0xf0fdc1c0, 0xcdc05fcb, 0x9dc7f03f, 0xf07dc9c0, 0xc5c0dfc3, 0x1dcff0bf},
		8: {0x3f1c0700, 0x57fcaf70, 0x4fbc37c0, 0x275c9ff0, 0xdfdce700, 0x773c0ff0, 0xef7c17c0, 0x479cff70},
	} {
		var data []byte
		for _, w := range words {
			data = append(data, byte(w), byte(w>>8), byte(w>>16), byte(w>>24))
		}
		l := AffineLayout{Bits: bits, Group: 32, BF16: bits%2 == 0}
		a, err := NewAffine(1, 32, l, data, halves([]uint16{l.Encode(0.5)}), halves([]uint16{l.Encode(-0.75)}))
		require.NoError(t, err)
		again, err := Unpack(a.Format(), 1, 32, a.Parts())
		require.NoError(t, err)
		got := make([]float32, 32)
		again.DecodeRows(0, 1, got)
		for j, x := range got {
			require.Equal(t, 0.5*float32(j*j*7%(1<<bits))-0.75, x, "%d bits, column %d", bits, j)
		}
	}
}

func TestAffineRefuses(t *testing.T) {
	l, two := AffineLayout{Bits: 4, Group: 32}, make([]byte, 2)
	for want, err := range map[string]error{
		"do not divide":    second(NewAffine(1, 48, l, make([]byte, 24), two, two)),
		"MLX has 2 to 6":   second(NewAffine(1, 32, AffineLayout{Bits: 7, Group: 32}, make([]byte, 28), two, two)),
		"scales or biases": second(NewAffine(1, 32, l, make([]byte, 16), two, nil)),
		"NaN or infinite":  second(NewAffine(1, 32, l, make([]byte, 16), two, []byte{0, 0x7c})),
	} {
		require.ErrorContains(t, err, want)
	}
}

func second(_ *Affine, err error) error { return err }
