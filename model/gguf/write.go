package gguf

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Alignment is the alignment of the tensors in a file with a Header: GGUF's default, which needs no
// key.
const Alignment = 32

// Padded returns n rounded up to the alignment.
func Padded(n int64) int64 { return (n + Alignment - 1) &^ (Alignment - 1) }

// Metadata is the list of keys of a file, in order.
type Metadata []Entry

// Set sets the value of a key. An existing key keeps its position. See Encode for the types of
// values.
func (m *Metadata) Set(key string, value any) {
	at := slices.IndexFunc(*m, func(e Entry) bool { return e.Key == key })
	if at < 0 {
		at, *m = len(*m), append(*m, Entry{Key: key})
	}
	(*m)[at].Value = Encode(value)
}

// String returns the string value of a key, or "" if it has none.
func (m Metadata) String(key string) string {
	for _, e := range m {
		if v := e.Value; e.Key == key && len(v) >= 12 && le.Uint32(v) == typeString && le.Uint64(v[4:]) == uint64(len(v)-12) {
			return string(v[12:])
		}
	}
	return ""
}

// Strings returns the strings of an array, nil if the key has none.
func (m Metadata) Strings(key string) (list []string) {
	for _, e := range m {
		v := e.Value
		if e.Key != key || len(v) < 16 || le.Uint32(v) != typeArray || le.Uint32(v[4:]) != typeString {
			continue
		}
		for v = v[16:]; len(v) >= 8; {
			n := le.Uint64(v)
			if n > uint64(len(v)-8) {
				return list
			}
			list, v = append(list, string(v[8:8+n])), v[8+n:]
		}
	}
	return list
}

var le = binary.LittleEndian

// Encode returns a value in the format of the file, preceded by its type. A []byte is taken as
// already encoded. Encode panics if GGUF has no type for the value.
func Encode(value any) []byte {
	kind := func(t uint32, size int) []byte { return le.AppendUint32(make([]byte, 0, 4+size), t) }
	array := func(t uint32, n, size int) []byte {
		return le.AppendUint64(le.AppendUint32(kind(typeArray, 12+n*size), t), uint64(n))
	}
	switch v := value.(type) {
	case []byte:
		return v
	case uint8:
		return append(kind(typeUint8, 1), v)
	case int8:
		return append(kind(typeInt8, 1), byte(v))
	case uint16:
		return le.AppendUint16(kind(typeUint16, 2), v)
	case int16:
		return le.AppendUint16(kind(typeInt16, 2), uint16(v))
	case uint32:
		return le.AppendUint32(kind(typeUint32, 4), v)
	case int32:
		return le.AppendUint32(kind(typeInt32, 4), uint32(v))
	case uint64:
		return le.AppendUint64(kind(typeUint64, 8), v)
	case int64:
		return le.AppendUint64(kind(typeInt64, 8), uint64(v))
	case float32:
		return le.AppendUint32(kind(typeFloat32, 4), math.Float32bits(v))
	case float64:
		return le.AppendUint64(kind(typeFloat64, 8), math.Float64bits(v))
	case bool:
		return appendAll(kind(typeBool, 1), []bool{v})
	case string:
		return appendString(kind(typeString, 8+len(v)), v)
	case []string:
		b := array(typeString, len(v), 8)
		for _, s := range v {
			b = appendString(b, s)
		}
		return b
	case []int32:
		return appendAll(array(typeInt32, len(v), 4), v)
	case []int: // numbers that fit int32
		b := array(typeInt32, len(v), 4)
		for _, n := range v {
			b = le.AppendUint32(b, uint32(n))
		}
		return b
	case []bool:
		return appendAll(array(typeBool, len(v), 1), v)
	case []float32:
		return appendAll(array(typeFloat32, len(v), 4), v)
	}
	panic(fmt.Sprintf("gguf: no type for a %T", value))
}

func appendAll[T bool | int32 | float32](b []byte, list []T) []byte {
	b, _ = binary.Append(b, le, list) // which cannot fail for these types
	return b
}

func appendString(b []byte, s string) []byte {
	return append(le.AppendUint64(b, uint64(len(s))), s...)
}

// Pick returns an array with only the elements at the given indices. ok is false if the value is
// not an array of n numbers.
func Pick(v []byte, n int, elements []int) (out []byte, ok bool) {
	if len(v) < 16 || le.Uint32(v) != typeArray || le.Uint64(v[8:]) != uint64(n) {
		return nil, false
	}
	kind := le.Uint32(v[4:])
	if int(kind) >= len(widths) || widths[kind] == 0 || len(v) != 16+n*int(widths[kind]) {
		return nil, false
	}
	width := int(widths[kind])
	out = le.AppendUint64(slices.Clone(v[:8]), uint64(len(elements)))
	for _, e := range elements {
		out = append(out, v[16+e*width:][:width]...)
	}
	return out, true
}

// Header returns everything before the data of the tensors, which follow in order, each padded to
// the alignment. It does not read Tensor.Data.
func Header(m Metadata, tensors []Tensor) []byte {
	b := le.AppendUint32([]byte("GGUF"), 3)
	b = le.AppendUint64(b, uint64(len(tensors)))
	b = le.AppendUint64(b, uint64(len(m)))
	for _, e := range m {
		b = append(appendString(b, e.Key), e.Value...)
	}
	var offset int64
	for _, t := range tensors {
		b = le.AppendUint32(appendString(b, t.Name), uint32(len(t.Shape)))
		for _, d := range slices.Backward(t.Shape) { // ggml's innermost dimension comes first
			b = le.AppendUint64(b, uint64(d))
		}
		b = le.AppendUint64(le.AppendUint32(b, uint32(t.Type)), uint64(offset))
		offset += Padded(t.Bytes())
	}
	return append(b, make([]byte, Padded(int64(len(b)))-int64(len(b)))...)
}
