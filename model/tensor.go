package model

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// notDecoded is the type of tensors that cannot be decoded.
const notDecoded = ^packed.GGMLType(0)

// Tensor is a named array of a checkpoint in its stored form. Its bytes stay mapped until the
// checkpoint is closed; it must not be read afterwards.
type Tensor struct {
	Name  string // Hugging Face name, for GGUF files too
	Shape []int  // outermost dimension first: [rows, cols] of a matrix
	Type  string // F32, F16, BF16, Q8_0, Q4_K … as ggml names them

	kind  packed.GGMLType
	data  []byte
	pairs int // if positive, rows are stored in rotary pairs, in heads of this size; see storedRow

	rotation int // see [Tensor.Rotation]

	scaleName string    // see [Tensor.FP8Scales]
	factors   []float32 // the values of that scale, one for each matrix of a stack

	compressed several // if not nil, the weights are stored in several arrays and kind is notDecoded
	exact      bool    // They are not rounded to bfloat16: see exactKey.
}

// several is a matrix that is stored in several arrays.
type several interface {
	bytes() int64                           // size of all arrays
	decodeRows(first, n int, dst []float32) // writes n rows from row first on
	check(name string) error                // names the first number that is NaN or infinite
}

// decodable reports whether the tensor can be decoded.
func (t Tensor) decodable() bool { return t.kind.Known() || t.compressed != nil }

// Rows returns the number of rows of the tensor as a matrix: the product of all dimensions but the
// last. A vector is one row.
func (t Tensor) Rows() int { return elements(t.Shape[:max(len(t.Shape)-1, 0)]) }

// Cols returns the length of a row: the last dimension.
func (t Tensor) Cols() int {
	if len(t.Shape) == 0 {
		return 1
	}
	return t.Shape[len(t.Shape)-1]
}

// rowBytes returns the size of a row; the tensor must not be compressed.
func (t Tensor) rowBytes() int { return int(t.kind.Bytes(1, t.Cols())) }

// Bytes returns the size of the tensor in its file.
func (t Tensor) Bytes() int64 {
	if t.compressed != nil {
		return t.compressed.bytes()
	}
	return int64(len(t.data))
}

// DecodeRows writes rows [first, first+n) to dst as float32, row after row. dst must hold n·Cols
// values. The values are exactly those that ggml or safetensors define. It panics if the rows are
// out of range or dst is too short.
func (t Tensor) DecodeRows(first, n int, dst []float32) {
	rows, cols := t.Rows(), t.Cols()
	if first < 0 || n < 0 || first > rows-n {
		panic(fmt.Sprintf("model: rows [%d, %d) of tensor %s, which has %d", first, first+n, t.Name, rows))
	}
	dst = dst[:n*cols]
	if t.compressed != nil {
		t.compressed.decodeRows(first, n, dst)
		return
	}
	if len(t.factors) > 0 {
		defer t.applyFactors(first, n, dst)
	}
	if t.rotation > 0 {
		defer packed.Rotate(dst, t.rotation)
	}
	stride := t.rowBytes()
	if t.pairs == 0 {
		t.kind.Decode(dst, t.data[first*stride:(first+n)*stride])
		return
	}
	if len(t.Shape) == 1 { // a bias, whose elements are reordered like rows
		all := make([]float32, cols)
		t.kind.Decode(all, t.data)
		for i := range dst {
			dst[i] = all[t.storedRow(i)]
		}
		return
	}
	for i := range n {
		at := t.storedRow(first+i) * stride
		t.kind.Decode(dst[i*cols:(i+1)*cols], t.data[at:at+stride])
	}
}

// storedRow returns the position of row r of a query or key projection in a GGUF file of
// architecture llama. Hugging Face rotates element i of a head with element i+d/2, ggml element 2i
// with 2i+1, and the converter reorders rows to match.
func (t Tensor) storedRow(r int) int {
	head, i := r/t.pairs*t.pairs, r%t.pairs
	half := t.pairs / 2
	return head + 2*(i%half) + i/half
}

// Check returns an error that names the first value that is NaN or infinite. It reads every number
// of an F32, F16 or BF16 tensor, but only the scales of a quantized one, whose codes are always
// finite.
func (t Tensor) Check() error {
	if t.compressed != nil {
		return t.compressed.check(t.Name)
	}
	size := t.kind.BlockBytes()
	for at := finitePrefix(t.kind, t.data); at < len(t.data); at += size {
		if !t.kind.Finite(t.data[at : at+size]) {
			element := at / size * t.kind.Block()
			return fault.NotFinite("tensor %s: NaN or infinite weight in row %d, column %d or after",
				t.Name, element/t.Cols(), element%t.Cols())
		}
	}
	return nil
}
