package export

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// Formats of compressed-tensors, as quantization_config names them.
const (
	formatPacked = "pack-quantized"
	formatInt    = "int-quantized"
	formatFloat  = "float-quantized"
	formatMixed  = "mixed-precision"
)

// scheme is how compressed-tensors, or bitsandbytes, stores the weights of some modules.
type scheme struct {
	format      string
	bits, group int // group 0: the whole row
	symmetric   bool
	activations bool   // inputs are rounded to 8 bits as well
	kind, dtype string // of bitsandbytes: nf4 or fp4, and torch's name of the type that weights are decoded to
}

// uncompressed stands for the scheme of modules that have none.
var uncompressed scheme

// String formats the scheme for messages.
func (s scheme) String() string {
	switch s.format {
	case formatFloat:
		return "fp8"
	case formatFourBit:
		return s.kind
	}
	return packed.Layout{Bits: s.bits, Group: s.group, Symmetric: s.symmetric}.String()
}

// schemeOf returns the scheme of a level's weights. ok is false if neither library has one.
func schemeOf(w model.Weights, activations bool) (s scheme, ok bool) {
	switch w := w.(type) {
	case *packed.FP8:
		return floatScheme(activations), true
	case *packed.BitsAndBytes:
		return fourBitScheme(w.Kind()), true
	case *packed.Grouped:
		_, cols := w.Shape()
		return integerScheme(w.Layout(), cols, activations)
	case Planned:
		switch {
		case w.FP8:
			return floatScheme(activations), true
		case w.FourBit != "":
			return fourBitScheme(w.FourBit), true
		}
		return integerScheme(w.Layout, w.ColsOf, activations)
	}
	return scheme{}, false
}

// floatScheme returns the scheme of FP8.
func floatScheme(activations bool) scheme {
	return scheme{format: formatFloat, bits: 8, symmetric: true, activations: activations}
}

// integerScheme returns the scheme of rows of cols integers of 4 or 8 bits, in groups that divide a
// row. Versions of the compressed-tensors library differ in how they pack other widths.
func integerScheme(l packed.Layout, cols int, activations bool) (s scheme, ok bool) {
	if l.Bits != 4 && l.Bits != 8 || cols%l.Span(cols) != 0 {
		return scheme{}, false
	}
	s = scheme{format: formatPacked, bits: l.Bits, symmetric: l.Symmetric}
	if l.Group <= cols {
		s.group = l.Group
	}
	if activations && s.bits == 8 && s.symmetric && s.group == 0 {
		s.format, s.activations = formatInt, true
	}
	return s, true
}

// withActivations returns the scheme of the same weights for inputs that are rounded to 8 bits, token by
// token. ok is false if no runtime multiplies them so. vLLM reads integers of 4 bits from whole
// bytes then.
func (s scheme) withActivations() (_ scheme, ok bool) {
	if s.format != formatFloat {
		s.format = formatInt
	}
	s.activations = true
	return s, s.symmetric && (s.bits == 4 || s.group == 0)
}

// assignSchemes finds the scheme of each module and checks that the runtime supports it.
func (e *hfExport) assignSchemes() error {
	if e.options.Format != FormatCompressed {
		return nil
	}
	if err := e.checkGroups(); err != nil {
		return err
	}
	e.foldFactors()
	other := map[string]int{} // levels without a scheme, with their numbers of matrices
	unseen := false           // inputs are rounded, which the level does not do
	for _, l := range e.layers {
		for _, p := range l.parts {
			for _, m := range p.modules {
				if m.level == "" || m.levels == nil {
					continue
				}
				s, ok := schemeOf(m.levels, e.options.Activations)
				if _, merged := m.levels.(Merged); merged {
					continue
				}
				if !ok {
					other[m.level]++
					continue
				}
				if err := e.checkLibrary(s, m); err != nil {
					return err
				}
				if s.format == formatFourBit {
					s.dtype = torchNames[e.options.Dtype]
				}
				unseen = unseen || s.activations && !m.activations
				if m.activations {
					if s, ok = s.withActivations(); !ok {
						return fmt.Errorf("no runtime supports 8-bit activations with %s (%s of %s): use "+
							"int8, fp8, a 4-bit -sym level, or an 8-bit -sym level without groups", s, m.level, m.unit)
					}
				}
				if m.scheme = s; !slices.Contains(e.schemes, s) {
					e.schemes = append(e.schemes, s)
				}
				if err := checkRuntime(e.options.Runtime, s, m.level, m.unit); err != nil {
					return err
				}
			}
			if err := e.checkFused(p); err != nil {
				return err
			}
		}
	}
	if slices.ContainsFunc(e.schemes, func(s scheme) bool { return s.format == formatInt && s.bits == 4 }) {
		e.note("4-bit weights with 8-bit activations take a byte each in the checkpoint, because vLLM reads them that way")
	}
	library := FormatCompressed
	if len(e.schemes) > 0 {
		library = e.schemes[0].library()
	}
	for _, name := range slices.Sorted(maps.Keys(other)) {
		e.note("%s has no scheme for level %s: %d matrices are written in 16 bits", library, name, other[name])
	}
	switch {
	case len(e.schemes) == 0:
		e.note("compressed-tensors has no scheme for any of the levels: all modules are dense")
	case slices.ContainsFunc(e.schemes, func(s scheme) bool { return s.format != e.schemes[0].format }):
		e.result.Format = formatMixed
	default:
		e.result.Format = e.schemes[0].format
	}
	if e.options.Runtime == RuntimeTransformers && slices.ContainsFunc(e.schemes, func(s scheme) bool { return !s.symmetric }) {
		e.note("transformers needs compressed-tensors 0.15 to 0.17 for groups with zero " +
			"points; 0.18 to 0.20 expect them in a different shape from the one that they write")
	}
	if unseen {
		e.note("the runtime quantizes the activations of int8 and fp8 modules to 8 bits, which was not evaluated")
	}
	return nil
}

// checkRuntime returns an error if the runtime has no kernel for the scheme of a unit's level. For
// vLLM these are the Marlin kernels.
func checkRuntime(runtime string, s scheme, level, unit string) error {
	if runtime == RuntimeVLLM && s.format == formatFourBit {
		return fmt.Errorf("%s (%s) is written for transformers only (--runtime transformers)", level, unit)
	}
	if runtime != RuntimeVLLM || s.format != formatPacked {
		return nil
	}
	if !slices.Contains([]int{0, 32, 64, 128}, s.group) {
		return fmt.Errorf("vllm has no kernel for groups of %d columns (%s of %s): it takes g32, g64, g128 and gall", s.group, level, unit)
	}
	if s.bits == 8 && !s.symmetric {
		return fmt.Errorf("vllm has no kernel for 8 bits with zero points (%s of %s): use its -sym form or int8", level, unit)
	}
	return nil
}

// checkFused returns an error if modules that vLLM fuses into one are stored in different ways.
func (e *hfExport) checkFused(p *hfPart) error {
	if e.options.Runtime != RuntimeVLLM {
		return nil
	}
	name := func(s scheme) string {
		if s == uncompressed {
			return "dense"
		}
		if s.activations {
			return s.String() + " with 8-bit activations"
		}
		return s.String()
	}
	together := p.byInput()[0]
	first := together[0]
	for _, m := range together[1:] {
		if m.scheme != first.scheme {
			return fmt.Errorf("vllm fuses %s and %s into one matrix, but they are stored as %s and %s: give them levels of the same form, or export for transformers",
				first.unit, m.unit, name(first.scheme), name(m.scheme))
		}
	}
	return nil
}

// compressedShapes returns the tensors of a rows x cols module in a scheme, without their data: the
// codes, the scales and, if the scheme has them, the zeros and the shape.
func compressedShapes(name string, rows, cols int, s scheme) []array {
	if s.format == formatFourBit {
		return fourBitShapes(name, rows, cols, s)
	}
	groups := 1
	if s.group > 0 {
		groups = cols / s.group
	}
	scale := array{name: name + ".weight_scale", dtype: "F16", shape: []int{rows, groups}}
	switch s.format {
	case formatFloat:
		scale.dtype = "BF16"
		return []array{{name: name + ".weight", dtype: "F8_E4M3", shape: []int{rows, cols}}, scale}
	case formatInt:
		return []array{{name: name + ".weight", dtype: "I8", shape: []int{rows, cols}}, scale}
	}
	words := func(n int) int { return (n*s.bits + 31) / 32 }
	list := []array{{name: name + ".weight_packed", dtype: "I32", shape: []int{rows, words(cols)}}, scale}
	if !s.symmetric {
		list = append(list, array{name: name + ".weight_zero_point", dtype: "I32", shape: []int{words(rows), groups}})
	}
	return append(list, array{name: name + ".weight_shape", dtype: "I64", shape: []int{2}})
}

// compressedArrays returns the tensors of a module in a scheme.
func compressedArrays(name string, w model.Weights, s scheme) []array {
	if four, ok := w.(*packed.BitsAndBytes); ok {
		return fourBitArrays(name, four, s)
	}
	rows, cols := w.Shape()
	list := compressedShapes(name, rows, cols, s)
	stored, ok := w.(packed.Matrix)
	if !ok { // Planned weights have no data
		return list
	}
	parts := map[string]packed.Part{}
	for _, p := range stored.Parts() {
		parts[p.Name] = p
	}
	codes := parts["codes"].Data
	groups := list[1].shape[1]
	list[1].write = writeBytes(parts["scales"].Data)
	switch s.format {
	case formatFloat:
		list[0].write = writeBytes(codes)
		return list
	case formatInt:
		list[0].write = signedBytes(codes)
		if s.bits == 4 {
			list[0].write = func(w io.Writer) error { return signedBytes(wholeBytes(codes, rows, cols))(w) }
		}
		return list
	}
	list[0].write = paddedRows(codes, rows, 4*list[0].shape[1])
	if !s.symmetric {
		list[2].write = func(w io.Writer) error {
			_, err := w.Write(packColumns(parts["zeros"].Data, rows, groups, s.bits))
			return err
		}
	}
	shape := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(rows)), uint64(cols))
	list[len(list)-1].write = writeBytes(shape)
	return list
}

// writeBytes returns a function that writes data.
func writeBytes(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// paddedRows returns a function that writes rows of packed codes, each padded with zeros to the
// given number of bytes. A code is the integer plus 2^(bits-1), least significant bits first, both
// in packed.Grouped and in compressed-tensors.
func paddedRows(data []byte, rows, bytes int) func(io.Writer) error {
	stride := len(data) / rows
	if stride == bytes {
		return writeBytes(data)
	}
	return func(w io.Writer) error {
		row := make([]byte, bytes)
		for i := range rows {
			copy(row, data[i*stride:(i+1)*stride])
			if _, err := w.Write(row); err != nil {
				return err
			}
		}
		return nil
	}
}

// wholeBytes returns codes of 4 bits, whose rows begin at a byte, as codes of 8 bits of the same
// integers.
func wholeBytes(data []byte, rows, cols int) []byte {
	out := make([]byte, 0, rows*cols)
	for row := range slices.Chunk(data, len(data)/rows) {
		for j := range cols {
			out = append(out, row[j/2]>>(j%2*4)&15+128-8)
		}
	}
	return out
}

// signedBytes returns a function that writes codes of 8 bits in two's complement.
func signedBytes(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		buf := make([]byte, 0, chunk)
		for part := range slices.Chunk(data, chunk) {
			buf = buf[:0]
			for _, c := range part {
				buf = append(buf, c^0x80)
			}
			if _, err := w.Write(buf); err != nil {
				return err
			}
		}
		return nil
	}
}

// packColumns packs zeros of b = 4 or 8 bits, stored by row and then by group, along the columns:
// row i of group g has bits i·b to i·b+b-1 of the 32-bit words of column g.
func packColumns(zeros []byte, rows, groups, b int) []byte {
	out := make([]byte, (rows*b+31)/32*4*groups)
	for i := range rows {
		word := out[i*b/32*4*groups:]
		for g := range groups {
			at := (i*groups + g) * b
			z := zeros[at/8] >> (at % 8) & (1<<b - 1)
			bit := i * b % 32
			word[4*g+bit/8] |= z << (bit % 8)
		}
	}
	return out
}
