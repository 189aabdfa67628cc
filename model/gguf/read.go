package gguf

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/internal/safetensors"
)

// Types of GGUF metadata.
const (
	typeUint8 = iota
	typeInt8
	typeUint16
	typeInt16
	typeUint32
	typeInt32
	typeFloat32
	typeBool
	typeString
	typeArray
	typeUint64
	typeInt64
	typeFloat64
)

// widths is the size of each type; 0 if the size varies.
var widths = [...]uint64{1, 1, 2, 2, 4, 4, 4, 1, 0, 0, 8, 8, 8}

const (
	maxNesting = 4       // depth of arrays of arrays
	maxName    = 1 << 16 // bytes of a key or a tensor's name
)

// File is the content of a GGUF file of version 2 or 3, little-endian.
//
// https://github.com/ggml-org/ggml/blob/master/docs/gguf.md
type File struct {
	values   map[string]value
	Metadata Metadata
	Tensors  []Tensor
}

// Entry is a key of a file and its value.
type Entry struct {
	Key   string
	Value []byte // encoded as in the file: a 32-bit number for the type, then the value; must not be changed
}

// Tensor is a tensor of a file.
type Tensor struct {
	Name  string
	Shape []int // outermost dimension first, as in Hugging Face files: [rows, cols] of a matrix
	Type  packed.GGMLType
	Data  []byte // rows one after another
}

// matrix returns the shape of the tensor as a matrix: the last dimension is the columns.
func (t Tensor) matrix() (rows, cols int) {
	rows, cols = 1, 1
	for _, d := range t.Shape {
		rows, cols = rows*cols, d
	}
	return rows, cols
}

// Bytes returns the size of the tensor's data.
func (t Tensor) Bytes() int64 { return t.Type.Bytes(t.matrix()) }

// value is an encoded value of the metadata whose bounds were checked.
type value struct {
	kind  uint32 // one of the types above
	elem  uint32 // for an array: type of the elements
	count uint64 // for an array: number of elements
	raw   []byte // the number, the bytes of the string or the elements of the array
}

// reader reads from the front of a file. After the first error it reads zeros.
type reader struct {
	data []byte
	at   uint64
	err  error
}

// left returns the number of bytes not yet read.
func (r *reader) left() uint64 { return uint64(len(r.data)) - r.at }

func (r *reader) take(n uint64, what string) []byte {
	if r.err == nil && n > r.left() {
		r.err = fault.Malformed("%s of %d bytes at %d in a file of %d bytes (truncated?)", what, n, r.at, len(r.data))
	}
	if r.err != nil {
		return nil
	}
	r.at += n
	return r.data[r.at-n : r.at : r.at]
}

func (r *reader) u32(what string) uint32 {
	if b := r.take(4, what); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (r *reader) u64(what string) uint64 {
	if b := r.take(8, what); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// name reads the string of a key or a tensor's name.
func (r *reader) name(what string) string {
	n := r.u64(what)
	if r.err == nil && n > maxName {
		r.err = fault.Malformed("%s of %d bytes at %d", what, n, r.at)
	}
	return string(r.take(n, what))
}

// value reads a value of the given type.
func (r *reader) value(kind uint32, key string, depth int) value {
	v := value{kind: kind}
	switch {
	case kind == typeString:
		v.raw = r.take(r.u64(key), key)
	case kind == typeArray:
		v.elem, v.count = r.u32(key), r.u64(key)
		from := r.at
		switch {
		case r.err != nil:
		case int(v.elem) >= len(widths):
			r.err = fault.Malformed("%s is an array of unknown type %d", key, v.elem)
		case v.count > r.left():
			r.err = fault.Malformed("%s is an array of %d elements in a file of %d bytes", key, v.count, len(r.data))
		case widths[v.elem] > 0:
			r.take(v.count*widths[v.elem], key) // no overflow: count is below the file's size
		case v.elem == typeArray && depth == maxNesting:
			r.err = fault.Malformed("%s nests more than %d arrays", key, maxNesting)
		default:
			for i := uint64(0); i < v.count && r.err == nil; i++ {
				r.value(v.elem, key, depth+1)
			}
		}
		if r.err == nil {
			v.raw = r.data[from:r.at:r.at]
		}
	case int(kind) < len(widths):
		v.raw = r.take(widths[kind], key)
	case r.err == nil:
		r.err = fault.Malformed("%s is of unknown type %d", key, kind)
	}
	return v
}

// Parse parses the metadata and finds the tensors of a GGUF file.
func Parse(data []byte) (*File, error) {
	if !bytes.HasPrefix(data, []byte("GGUF")) {
		return nil, fault.Malformed("not a model file: it does not start with GGUF (for safetensors, give their directory)")
	}
	r := &reader{data: data, at: 4}
	switch version := r.u32("version"); {
	case version == 2 || version == 3:
	case version&0xffff == 0 && version != 0:
		return nil, fault.Unsupported("big-endian GGUF")
	case r.err == nil:
		return nil, fault.Unsupported("GGUF version %d (2 and 3 are supported)", version)
	}
	tensors, keys := r.u64("number of tensors"), r.u64("number of metadata keys")
	// The minimum size of a key and a tensor: empty names, a byte, no dimension.
	if r.err == nil && (keys > r.left()/13 || tensors > r.left()/24) {
		return nil, fault.Malformed("%d metadata keys and %d tensors in a file of %d bytes", keys, tensors, len(data))
	}
	g := &File{values: map[string]value{}}
	if err := g.readMetadata(r, keys); err != nil {
		return nil, err
	}
	return g, g.readTensors(r, tensors)
}

// readMetadata reads so many keys. After an error, the file has the keys before it.
func (g *File) readMetadata(r *reader, keys uint64) error {
	for i := uint64(0); i < keys && r.err == nil; i++ {
		key := r.name("metadata key")
		from := r.at
		v := r.value(r.u32(key), key, 1)
		if _, ok := g.values[key]; ok && r.err == nil {
			return fault.Malformed("metadata key %s occurs twice", key)
		}
		if r.err == nil {
			g.values[key] = v
			g.Metadata = append(g.Metadata, Entry{Key: key, Value: r.data[from:r.at:r.at]})
		}
	}
	return r.err
}

// place is the position of a tensor's data in the file.
type place struct {
	tensor   int
	from, to uint64
}

func (g *File) readTensors(r *reader, count uint64) error {
	align, err := g.Int("general.alignment", 32)
	if err != nil {
		return err
	}
	if align < 1 || align > 1<<20 || align&(align-1) != 0 {
		return fault.Malformed("general.alignment is %d, want a power of two up to 2^20", align)
	}
	var places []place
	seen := map[string]bool{}
	for i := uint64(0); i < count; i++ {
		name := r.name("tensor name")
		if seen[name] && r.err == nil {
			return fault.Malformed("tensor %s occurs twice", name)
		}
		seen[name] = true
		t, p, err := readTensorInfo(r, name, uint64(align))
		if err != nil {
			return err
		}
		p.tensor = len(g.Tensors)
		g.Tensors, places = append(g.Tensors, t), append(places, p)
	}
	start := (r.at + uint64(align) - 1) &^ (uint64(align) - 1)
	if start > uint64(len(r.data)) && len(places) > 0 {
		return fault.Malformed("the file ends before its tensors (truncated?)")
	}
	slices.SortFunc(places, func(a, b place) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	end := uint64(0)
	for _, p := range places {
		t := &g.Tensors[p.tensor]
		if body := uint64(len(r.data)) - start; p.from > body || p.to > body {
			return fault.Malformed("tensor %s lies at bytes %d to %d of %d (truncated?)", t.Name, p.from, p.to, body)
		}
		if p.from < end {
			return fault.Malformed("tensor %s overlaps the one before it", t.Name)
		}
		end = p.to
		t.Data = r.data[start+p.from : start+p.to : start+p.to]
	}
	return nil
}

// ErrUnknownType marks the error for a file with a quantization type that this package does not know.
var ErrUnknownType = errors.New("unknown quantization type")

// readTensorInfo reads the header of a tensor after its name.
func readTensorInfo(r *reader, name string, align uint64) (Tensor, place, error) {
	t := Tensor{Name: name}
	dims := r.u32("dimensions of tensor " + name)
	if r.err == nil && dims > 4 {
		return t, place{}, fault.Malformed("tensor %s has %d dimensions, want 4 or fewer", name, dims)
	}
	shape := make([]uint64, dims)
	for d := range shape {
		shape[d] = r.u64("shape of tensor " + name)
	}
	kind, offset := r.u32("type of tensor "+name), r.u64("offset of tensor "+name)
	if r.err != nil {
		return t, place{}, r.err
	}
	n, ok := safetensors.Elements(shape)
	if !ok {
		return t, place{}, fault.Malformed("tensor %s has shape %v", name, shape)
	}
	t.Type = packed.GGMLType(kind)
	if !t.Type.Sized() {
		return t, place{}, fault.Mark(ErrUnknownType, fault.Malformed("tensor %s is of unknown type %d, perhaps of a newer llama.cpp or a fork", name, kind))
	}
	for _, d := range slices.Backward(shape) { // ggml's innermost dimension comes first
		t.Shape = append(t.Shape, int(d))
	}
	_, row := t.matrix()
	block := t.Type.Block()
	size := n / uint64(block) * uint64(t.Type.BlockBytes())
	switch {
	case row%block != 0:
		return t, place{}, fault.Malformed("tensor %s of type %v has rows of %d, not a multiple of %d", name, t.Type, row, block)
	case offset%align != 0:
		return t, place{}, fault.Malformed("tensor %s lies at %d, not a multiple of the alignment %d", name, offset, align)
	case offset > math.MaxInt64-size:
		return t, place{}, fault.Malformed("tensor %s lies at %d", name, offset)
	}
	return t, place{from: offset, to: offset + size}, nil
}
