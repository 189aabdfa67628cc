package model

import (
	"bytes"
	"math"
	"slices"

	"github.com/paretopress/paretopress/model/gguf"
)

// GGUFArch returns the architecture in GGUF files for models of this kind whose blocks all have the
// same widths.
func (c Config) GGUFArch() string {
	if c.Listed() {
		return c.Arch
	}
	return c.family().gguf
}

// GGUFPairs reports whether files of an architecture store the rows of queries and keys in rotary
// pairs: ggml rotates element 2i of a head with 2i+1, Hugging Face i with i+d/2.
func GGUFPairs(arch string) bool { return arch == "llama" || arch == GGUFDeci }

// PairedRows returns the order of the rows of a module in files for which [GGUFPairs] holds: the row of
// the matrix that is at row r of the file. It is nil if they are in the same order.
func (c Config) PairedRows(module string) func(r int) int {
	if _, role := Split(module); role != Q && role != K {
		return nil
	}
	return func(r int) int {
		i := r % c.HeadDim
		return r - i + i/2 + i%2*(c.HeadDim/2)
	}
}

// WriteWidths updates the keys of a GGUF file of the model was, where c has other widths or blocks.
// With fewer heads the width of a head has to be stored, since it is no longer the hidden size
// divided by their number.
func (c Config) WriteWidths(m *gguf.Metadata, arch string, was Config) {
	var before, after gguf.Metadata
	was.WriteGGUF(&before, arch)
	c.WriteGGUF(&after, arch)
	stale := map[string][]byte{}
	for _, e := range before {
		stale[e.Key] = e.Value
	}
	if c.Heads != was.Heads || c.KVHeads != was.KVHeads || c.Hidden != was.Hidden {
		for _, key := range []string{"attention.head_count_kv", "attention.key_length", "attention.value_length", "rope.dimension_count"} {
			stale[arch+"."+key] = nil
		}
	}
	for _, e := range after {
		switch at := slices.IndexFunc(*m, func(old gguf.Entry) bool { return old.Key == e.Key }); {
		case bytes.Equal(e.Value, stale[e.Key]):
		case at < 0:
			*m = append(*m, e)
		default:
			(*m)[at] = e
		}
		delete(stale, e.Key)
	}
	*m = slices.DeleteFunc(*m, func(e gguf.Entry) bool { return stale[e.Key] != nil })
}

// WriteGGUF sets the keys of an architecture as llama.cpp's converter does for this configuration.
// [Config.WriteDeci] sets the keys that differ between blocks.
func (c Config) WriteGGUF(m *gguf.Metadata, arch string) {
	p := &params{Config: c, of: c.family(), dir: toGGUF, meta: m, prefix: arch + "."}
	_ = p.run() // CheckGGUF reports what the keys cannot express.
}

// CheckGGUF returns an error if llama.cpp would compute something else for a GGUF file of the
// model, because its architecture has no key for a parameter and assumes another value.
func (c Config) CheckGGUF() error {
	if c.Listed() {
		return nil
	}
	p := &params{Config: c, of: c.family(), dir: toGGUF, meta: new(gguf.Metadata)}
	return p.run()
}

// RopeFactors returns the divisors of the rotary frequencies, or nil if there is no scaling or one
// that keys express. Because of rounding, dividing by the quotient q of two frequencies may not
// reproduce the scaled one; the result is then a neighbour of q that does, if there is one.
func (c Config) RopeFactors() []float32 {
	s := c.RopeScaling
	switch {
	case s == nil || s.Type == "linear" || s.Type == "yarn" || s.Type == "longrope":
		return nil
	case s.Type == "factors":
		return s.Factors
	}
	scaled := c.InvFreq()
	c.RopeScaling = nil
	factors := make([]float32, len(scaled))
	for i, f := range c.InvFreq() {
		q := f / scaled[i]
		near := []float32{q, next(q, 1), next(q, -1)}
		at := max(0, slices.IndexFunc(near, func(x float32) bool { return f/x == scaled[i] }))
		factors[i] = near[at]
	}
	return factors
}

// next returns the float32 number next to x: above it if direction is 1, below it if -1.
func next(x float32, direction int) float32 {
	return math.Nextafter32(x, float32(math.Inf(direction)))
}
