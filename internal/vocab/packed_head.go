package vocab

import (
	"encoding/binary"
	"path"
	"strings"
)

// A quantized output layer does not always have a row for each token. GPTQ and AWQ transpose it,
// and zero points are packed into words along the tokens.

// layout says where a tensor of an embedding or output layer has the values of a token.
type layout int

const (
	inRows    layout = iota
	inColumns        // Each row is a stream of bits with a value for each token.
	inAWQ            // The same, but a word has the four even tokens before the four odd ones.
	inWords          // Each column of 32-bit words is such a stream.
	inShape          // The tensor is the shape of the matrix.
)

// findLayouts sets the layouts of a checkpoint's tensors.
func findLayouts(shards []shard, tokens int) {
	transposed := map[string]layout{} // by module
	for _, s := range shards {
		for _, t := range s.tensors {
			if module, ok := strings.CutSuffix(t.name, ".qweight"); ok && len(t.shape) == 2 {
				transposed[module] = inColumns
				if t.shape[1] != tokens {
					transposed[module] = inAWQ
				}
			}
		}
	}
	for _, s := range shards {
		for i, t := range s.tensors {
			part := path.Ext(t.name)
			packing := transposed[strings.TrimSuffix(t.name, part)]
			switch {
			case !t.byToken():
			case part == ".weight_shape":
				t.layout = inShape
			case len(t.shape) != 2:
			case part == ".weight_zero_point" && s.entries[i].Type == "I32":
				t.layout = inWords
			case part == ".scales" && packing != inRows:
				t.layout = inColumns
			default:
				t.layout = packing
			}
			t.tokens = tokens
			s.tensors[i] = t
		}
	}
}

// streams returns the number of streams of bits in a packed tensor, and the bits of each value.
func (t tensor) streams() (n, bits int) {
	n = t.shape[0]
	if t.layout == inWords {
		n = t.shape[1]
	}
	return n, 8 * len(t.data) / max(n, 1) / t.tokens
}

// packedShape is [tensor.prunedShape] for the layouts other than inRows. The kept tokens must fill
// whole words, as a multiple of [RowMultiple] does.
func (t tensor) packedShape(kept Kept) []int {
	n, bits := t.streams()
	switch {
	case t.layout == inShape:
		return t.shape
	case t.layout == inWords:
		return []int{len(kept) * bits / 32, n}
	case t.shape[1] == t.tokens:
		return []int{n, len(kept)}
	}
	return []int{n, len(kept) * bits / 32}
}

// repack returns the data that belong to [tensor.packedShape].
func (t tensor) repack(kept Kept) []byte {
	if t.layout == inShape {
		return append(binary.LittleEndian.AppendUint32(nil, uint32(len(kept))), t.data[4:]...)
	}
	n, bits := t.streams()
	out := make([]byte, n*len(kept)*bits/8)
	// position returns where a bit of a token's value is, in a tensor of the given size.
	position := func(size, stream, token, bit int) int {
		if t.layout == inAWQ {
			token = token&^7 | token&1<<2 | token&7>>1
		}
		at := token*bits + bit
		if t.layout == inWords {
			return (at/32*n+stream)*32 + at%32
		}
		return stream*(8*size/n) + at
	}
	for stream := range n {
		for to, from := range kept {
			if bits%8 == 0 && t.layout == inColumns {
				copy(out[position(len(out), stream, to, 0)/8:][:bits/8], t.data[position(len(t.data), stream, from, 0)/8:])
				continue
			}
			for bit := range bits {
				source, target := position(len(t.data), stream, from, bit), position(len(out), stream, to, bit)
				out[target/8] |= t.data[source/8] >> (source % 8) & 1 << (target % 8)
			}
		}
	}
	return out
}
