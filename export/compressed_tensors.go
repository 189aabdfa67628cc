package export

import (
	"cmp"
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

// span returns how many neighbors in a row of cols weights share a scale.
func (s scheme) span(cols int) int { return cmp.Or(s.group, cols) }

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
	for _, m := range e.modules {
		switch m.level.Weights.(type) {
		case Merged, filled, model.Slice: // They are not quantized.
			continue
		}
		s, ok := schemeOf(m.level.Weights, e.options.Activations)
		switch {
		case m.level.Name == "" || m.level.Name == "dense":
		case e.staysDense(m.Module):
			e.note("the small gates of linear attention (ssm_alpha, ssm_beta) are written in 16 bits, as vLLM needs them")
		case !ok:
			other[m.level.Name]++
		default:
			if err := e.setScheme(m, s); err != nil {
				return err
			}
		}
	}
	e.noteSchemes(other)
	return e.checkFused()
}

// setScheme gives a module the scheme of its weights, completed by that of its inputs.
func (e *hfExport) setScheme(m *hfTensor, s scheme) error {
	if err := e.checkLibrary(s, m); err != nil {
		return err
	}
	if s.format == formatFourBit {
		s.dtype = torchNames[e.options.Dtype]
	}
	if m.level.Inputs != nil {
		var ok bool
		if s, ok = s.withActivations(); !ok {
			return fmt.Errorf("no runtime supports 8-bit activations with %s (%s of %s): use "+
				"int8, fp8, a 4-bit -sym level, or an 8-bit -sym level without groups", s, m.level.Name, m.unit)
		}
	}
	m.scheme = s
	if !slices.Contains(e.schemes, s) {
		e.schemes = append(e.schemes, s)
	}
	return e.checkScheme(m, s, m.level.Name)
}

// noteSchemes sets the format of the result and adds notes. other counts the matrices of each level
// that are written in 16 bits.
func (e *hfExport) noteSchemes(other map[string]int) {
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
	case slices.ContainsFunc(e.schemes, func(s scheme) bool { return s.format != e.schemes[0].format }):
		e.result.Format = formatMixed
	default:
		e.result.Format = e.schemes[0].format
	}
	if e.options.Runtime == RuntimeTransformers && slices.ContainsFunc(e.schemes, func(s scheme) bool { return !s.symmetric }) {
		e.note("transformers needs compressed-tensors 0.15 to 0.17 for groups with zero " +
			"points; 0.18 to 0.20 expect them in a different shape from the one that they write")
	}
	if slices.ContainsFunc(e.modules, func(m *hfTensor) bool { return m.scheme.activations && m.level.Inputs == nil }) {
		e.note("the runtime quantizes the activations of int8 and fp8 modules to 8 bits, which was not evaluated")
	}
}

// compressedShapes returns the tensors of a matrix in a scheme, without their data: the codes, the
// scales and, if the scheme has them, the zeros and the shape.
func compressedShapes(t model.StoredTensor, s scheme) []array {
	if s.format == formatFourBit {
		return fourBitShapes(t, s)
	}
	name, rows, cols := moduleName(t), t.Shape[0], t.Shape[1]
	groups := cols / s.span(cols)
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

// compressedArrays returns the tensors of a matrix in a scheme, given the weights of its source.
func compressedArrays(t model.StoredTensor, w model.Weights, s scheme) []array {
	if four, ok := w.(*packed.BitsAndBytes); ok {
		return fourBitArrays(t, four, s)
	}
	list := compressedShapes(t, s)
	source, ok := w.(packed.Matrix)
	if !ok { // Planned weights have no data.
		return list
	}
	parts := map[string][]byte{}
	for _, p := range source.Parts() {
		parts[p.Name] = p.Data
	}
	rows, cols := t.Shape[0], t.Shape[1]
	span := s.span(cols)
	list[0].write = writeLater(func() []byte { return s.encode(gather(t, parts["codes"], 8/s.bits, 8), rows, cols) })
	list[1].write = writeLater(func() []byte { return gather(t, parts["scales"], span, 16) })
	if !s.symmetric {
		list[2].write = writeLater(func() []byte { return packColumns(gather(t, parts["zeros"], span, s.bits), rows, cols/span, s.bits) })
	}
	if s.format == formatPacked {
		shape := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(rows)), uint64(cols))
		list[len(list)-1].write = writeBytes(shape)
	}
	return list
}

// writeBytes returns a function that writes data.
func writeBytes(data []byte) func(io.Writer) error { return writeLater(func() []byte { return data }) }

// writeLater returns a function that computes data and writes it, so that only one tensor is in
// memory at a time.
func writeLater(data func() []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data())
		return err
	}
}

// encode returns the codes of a matrix as the scheme stores them. A packed code is the integer plus
// 2^(bits-1), least significant bits first, both in packed.Grouped and in compressed-tensors, which
// pads each row to whole 32-bit words. formatInt has a byte in two's complement for each integer.
func (s scheme) encode(codes []byte, rows, cols int) (out []byte) {
	stride := len(codes) / rows
	if s.format == formatFloat || s.format == formatPacked && stride%4 == 0 {
		return codes
	}
	for row := range slices.Chunk(codes, stride) {
		if s.format == formatPacked {
			out = append(append(out, row...), make([]byte, 4-stride%4)...)
			continue
		}
		for j := range cols {
			code := row[j*s.bits/8] >> (j * s.bits % 8) & (1<<s.bits - 1)
			out = append(out, code-1<<(s.bits-1))
		}
	}
	return out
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
