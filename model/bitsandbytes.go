package model

import (
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// bnb4 holds the weights of a module that bitsandbytes stored in 4 bits.
type bnb4 struct{ packed.FourBit }

func (w *bnb4) bytes() int64 {
	n := len(w.Codes) + len(w.Scales) + 4*len(w.Table)
	if w.Nested != nil {
		n += len(w.Nested.Scales) + 4*len(w.Nested.Table)
	}
	return int64(n)
}

func (w *bnb4) scheme() scheme { return scheme{packing: bitsandbytes} }

func (w *bnb4) decodeRows(first, n int, dst []float32) { w.DecodeRows(first, n, dst) }

func (w *bnb4) check(name string) error {
	for block := range w.Blocks() {
		if s := float64(w.Scale(block)); math.IsNaN(s) || math.IsInf(s, 0) {
			return fault.NotFinite("tensor %s: NaN or infinite scale of the weights from %d on", name, block*w.Span)
		}
	}
	return nil
}

// bnbState is the end of the name of the tensor that describes a module's weights, before nf4 or
// fp4.
const bnbState = ".quant_state.bitsandbytes__"

// decompress4bit replaces the tensors of modules that bitsandbytes stored in 4 bits by one each.
func (c *Checkpoint) decompress4bit() error {
	for key, state := range c.tensors {
		name, kind, ok := strings.Cut(key, bnbState)
		if !ok {
			continue
		}
		var s struct {
			Span       int     `json:"blocksize"`
			Shape      []int   `json:"shape"`
			NestedSpan int     `json:"nested_blocksize"`
			Offset     float32 `json:"nested_offset"`
		}
		if err := json.Unmarshal(state.data, &s); err != nil || len(s.Shape) != 2 || s.Span < 1 || s.Shape[0] < 1 || s.Shape[1] < 1 || s.Shape[0] > maxVocab || s.Shape[1] > maxWidth {
			return fault.Malformed("tensor %s describes no matrix", key)
		}
		w := &bnb4{packed.FourBit{Rows: s.Shape[0], Cols: s.Shape[1], Span: s.Span}}
		weights, blocks := w.Rows*w.Cols, w.Blocks()
		// take returns the bytes of a part, which must be n numbers of a type.
		var bad error
		take := func(part, dtype string, n int) []byte {
			t := c.tensors[name+part]
			if (t.Type != dtype || elements(t.Shape) != n) && bad == nil {
				bad = fault.Malformed("tensor %s%s is of type %q and shape %v, want %s and %d numbers", name, part, t.Type, t.Shape, dtype, n)
			}
			delete(c.tensors, name+part)
			return t.data
		}
		table := func(dst []float32, part string) {
			if data := take(part, "F32", len(dst)); bad == nil {
				packed.F32.Decode(dst, data)
			}
		}
		codes := c.tensors[name] // of any type, which is only room for them: bnb_4bit_quant_storage
		if w.Codes = codes.data; len(w.Codes) != (weights+1)/2 {
			return fault.Malformed("tensor %s has %d bytes for %v weights of 4 bits", name, len(w.Codes), s.Shape)
		}
		table(w.Table[:], ".quant_map")
		if _, ok := c.tensors[name+".nested_absmax"]; ok {
			if s.NestedSpan < 1 {
				return fault.Malformed("tensor %s has no nested_blocksize", key)
			}
			w.Nested = &packed.FourBitScales{Span: s.NestedSpan, Offset: s.Offset}
			w.Scales = take(".absmax", "U8", blocks)
			w.Nested.Scales = take(".nested_absmax", "F32", (blocks+s.NestedSpan-1)/s.NestedSpan)
			table(w.Nested.Table[:], ".nested_quant_map")
		} else {
			w.Scales = take(".absmax", "F32", blocks)
		}
		if bad != nil {
			return bad
		}
		delete(c.tensors, key)
		c.tensors[name] = Tensor{Name: name, Shape: slices.Clone(s.Shape), Type: strings.ToUpper(kind), kind: notDecoded, compressed: w}
	}
	return nil
}
