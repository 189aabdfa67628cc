package imatrix

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// In the older format all numbers have 32 bits, little-endian: the number of entries; for each the
// length of its name, the name, a number of chunks, the number of values and the values, which are
// mean squares times that number of chunks; then the chunks of the whole text, and the length of
// its name and the name. The first versions ended after the entries.

// cursor reads from the front of a file. After the first error it reads nothing.
type cursor struct {
	data []byte
	err  error
}

func (c *cursor) take(n int, what string) []byte {
	if c.err == nil && (n < 0 || n > len(c.data)) {
		c.err = fault.Malformed("neither GGUF nor llama.cpp's older format, or truncated: %s of %d bytes where %d are left", what, n, len(c.data))
	}
	if c.err != nil {
		return nil
	}
	out := c.data[:n:n]
	c.data = c.data[n:]
	return out
}

func (c *cursor) int(what string) int {
	if b := c.take(4, what); b != nil {
		return int(int32(binary.LittleEndian.Uint32(b)))
	}
	return 0
}

func parseOlder(data []byte) (*File, error) {
	c, f := &cursor{data: data}, &File{}
	n := c.int("number of entries")
	for i := 0; i < n && c.err == nil; i++ {
		e := Entry{Tensor: string(c.take(c.int("length of a name"), "name"))}
		chunks := c.int("number of chunks")
		// Without a number of chunks the values are the means themselves.
		e.Counts = []float32{float32(max(chunks, 1))}
		e.Sums = floats(c.take(4*c.int("number of values"), "values of "+e.Tensor))
		f.Entries = append(f.Entries, e)
	}
	if c.err == nil && len(c.data) > 0 {
		f.Chunks = c.int("number of chunks")
	}
	if c.err == nil && len(c.data) > 0 {
		f.Datasets = []string{string(c.take(c.int("length of the text's name"), "name of the text"))}
	}
	return f, c.err
}

// Older returns the file in the older format, which has one number of chunks for all matrices of a
// tensor: matrices that had no input get equal values, and tensors without any are left out.
func (f *File) Older() []byte {
	le := binary.LittleEndian
	text := func(b []byte, s string) []byte { return append(le.AppendUint32(b, uint32(len(s))), s...) }
	var out []byte
	entries := 0
	for _, e := range f.Entries {
		most := slices.Max(e.Counts)
		if most == 0 {
			continue
		}
		entries++
		chunks := math.Ceil(float64(most) / float64(max(f.ChunkSize, 1)))
		out = le.AppendUint32(le.AppendUint32(text(out, e.Tensor), uint32(chunks)), uint32(len(e.Sums)))
		values, each := make([]float32, len(e.Sums)), len(e.Sums)/len(e.Counts)
		for i, sum := range e.Sums {
			mean := 1.0
			if count := e.Counts[i/each]; count > 0 {
				mean = float64(sum) / float64(count)
			}
			values[i] = float32(mean * chunks)
		}
		out = packed.F32.AppendFloats(out, values)
	}
	out = append(le.AppendUint32(nil, uint32(entries)), out...)
	name := ""
	if len(f.Datasets) > 0 {
		name = f.Datasets[len(f.Datasets)-1]
	}
	return text(le.AppendUint32(out, uint32(f.Chunks)), name)
}
