package export

import (
	"fmt"
	"io"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// formatFourBit is the format of the levels nf4 and fp4, which belongs to another library.
const formatFourBit = "bitsandbytes"

// fourBitScheme returns the scheme of nf4 or fp4, but for its dtype.
func fourBitScheme(kind string) scheme {
	return scheme{format: formatFourBit, bits: 4, group: packed.FourBitSpan, symmetric: true, kind: kind}
}

// library returns the name of the library that unpacks a scheme, as quant_method has it.
func (s scheme) library() string {
	if s.format == formatFourBit {
		return formatFourBit
	}
	return FormatCompressed
}

// checkLibrary returns an error if a folder cannot hold the scheme of a module beside those before
// it: it names one library, and for bitsandbytes one kind, which transformers 4 expects of all
// modules.
func (e *hfExport) checkLibrary(s scheme, m *hfTensor) error {
	if len(e.schemes) == 0 {
		return nil
	}
	first := e.schemes[0]
	switch {
	case first.library() != s.library():
		return fmt.Errorf("one checkpoint cannot hold %s (%s), which %s loads, and levels "+
			"that %s loads, such as %s: use levels of only one of these "+
			"libraries, besides dense and drop (or use --simulated to write 16-bit weights)",
			m.level.Name, m.unit, s.library(), first.library(), first)
	case first.kind != s.kind:
		return fmt.Errorf("one checkpoint cannot hold %s (%s) and %s, since transformers 4 loads only one of them: use %[3]s there", m.level.Name, m.unit, first)
	}
	return nil
}

// fourBitConfig returns the quantization_config for bitsandbytes.
func (e *hfExport) fourBitConfig() any {
	var skip []string
	for _, m := range e.modules {
		if m.scheme == uncompressed {
			for _, s := range m.stored {
				skip = append(skip, moduleName(s))
			}
		}
	}
	skip = append(skip, e.smallMatrices()...)
	q := ordered.Object{}
	q.Set("quant_method", formatFourBit)
	q.Set("load_in_4bit", true)
	q.Set("load_in_8bit", false)
	q.Set("bnb_4bit_quant_type", e.schemes[0].kind)
	q.Set("bnb_4bit_use_double_quant", true)
	q.Set("bnb_4bit_compute_dtype", e.schemes[0].dtype)
	q.Set("bnb_4bit_quant_storage", "uint8")
	q.Set("llm_int8_skip_modules", append(skip, "lm_head"))
	return q
}

// fourBitState describes the weights of a module to bitsandbytes. Its length does not depend on the
// offset of the scales, which is not negative, so that the size of a folder is known in advance.
func fourBitState(t model.StoredTensor, s scheme, offset float32) []byte {
	state := fmt.Appendf(nil, `{"quant_type": "%s", "blocksize": %d, "dtype": "%s", "shape": [%d, %d]`,
		s.kind, packed.FourBitSpan, s.dtype, t.Shape[0], t.Shape[1])
	if !reordered(t) {
		state = fmt.Appendf(state, `, "nested_blocksize": %d, "nested_dtype": "float32", "nested_offset": %.8e`, packed.FourBitScaled, offset)
	}
	return append(state, '}')
}

// fourBitShapes returns the tensors of a matrix, without their data. Nested scales span many rows, so
// a matrix that is stored in another order has its scales in float32.
func fourBitShapes(t model.StoredTensor, s scheme) []array {
	name, n := t.Name, t.Shape[0]*t.Shape[1]
	blocks := (n + packed.FourBitSpan - 1) / packed.FourBitSpan
	list := []array{
		{name: name, dtype: "U8", shape: []int{(n + 1) / 2, 1}},
		{name: name + ".absmax", dtype: "U8", shape: []int{blocks}},
		{name: name + ".quant_map", dtype: "F32", shape: []int{16}},
		{name: name + ".nested_absmax", dtype: "F32", shape: []int{(blocks + packed.FourBitScaled - 1) / packed.FourBitScaled}},
		{name: name + ".nested_quant_map", dtype: "F32", shape: []int{256}},
		{name: name + ".quant_state.bitsandbytes__" + s.kind, dtype: "U8", shape: []int{len(fourBitState(t, s, 0))}},
	}
	if reordered(t) {
		list[1].dtype = "F32"
		return slices.Delete(list, 3, 5)
	}
	return list
}

// fourBitArrays returns the tensors of a matrix, given the weights of its source.
func fourBitArrays(t model.StoredTensor, w *packed.BitsAndBytes, s scheme) []array {
	list := fourBitShapes(t, s)
	list[0].write = writeLater(func() []byte { return gather(t, w.Codes, 2, 8) })
	list[2].write = writeFloats(w.Table[:])
	list[len(list)-1].write = writeBytes(fourBitState(t, s, w.Nested.Offset))
	if !reordered(t) {
		list[1].write, list[3].write, list[4].write = writeBytes(w.Scales), writeBytes(w.Nested.Scales), writeFloats(w.Nested.Table[:])
		return list
	}
	list[1].write = writeLater(func() []byte {
		scales := make([]float32, w.Blocks())
		for i := range scales {
			scales[i] = w.Scale(i)
		}
		return gather(t, packed.F32.AppendFloats(nil, scales), s.group, 32)
	})
	return list
}

// writeFloats returns a function that writes float32 numbers.
func writeFloats(x []float32) func(io.Writer) error {
	return writeBytes(packed.F32.AppendFloats(nil, x))
}
