package model

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// quantizationJSON is the part of quantization_config that determines the values of compressed
// weights. How each module is stored follows from its tensors.
type quantizationJSON struct {
	Method    string                    `json:"quant_method"`
	In4Bit    bool                      `json:"load_in_4bit"` // of bitsandbytes
	Bits      int                       `json:"bits"`         // MLX writes these three without a method
	GroupSize int                       `json:"group_size"`
	Mode      string                    `json:"mode"`
	KVCache   *cacheJSON                `json:"kv_cache_scheme"`
	Sparsity  struct{ Format string }   `json:"sparsity_config"`
	Transform map[string]any            `json:"transform_config"`
	Block     []int                     `json:"weight_block_size"` // of methodFP8
	Groups    map[string]quantGroupJSON `json:"config_groups"`
	Algorithm string                    `json:"quant_algo"` // of methodModelOpt

	// These name the layout of GPTQ and AWQ. Other methods have values of other types here.
	Version          any    `json:"version"`
	Format           any    `json:"format"`
	Backend          any    `json:"backend"`
	CheckpointFormat string `json:"checkpoint_format"`
	Marlin           bool   `json:"is_marlin_format"`
}

// bitsandbytes is a method with tensors of its own: see bnb4.
const bitsandbytes = "bitsandbytes"

// quantGroupJSON describes how a group of modules is stored.
type quantGroupJSON struct {
	Targets []string `json:"targets"`
	Format  string   `json:"format"`
	Weights *struct {
		Bits     int    `json:"num_bits"`
		Type     string `json:"type"`
		Strategy string `json:"strategy"`
	} `json:"weights"`
	Inputs  *inputsJSON     `json:"input_activations"`
	Outputs json.RawMessage `json:"output_activations"`
}

// parseQuantization parses a quantization_config, and returns nil if there is none. The
// quantization_status does not matter, since the tensors say how they are stored. It supports the
// library's formats with weights of 4 or 8 bits in groups, rows or whole tensors (pack-quantized,
// int-quantized, float-quantized), FP8 with scales for blocks, the 4 bits of bitsandbytes, GPTQ,
// AWQ and ModelOpt.
//
// https://github.com/vllm-project/compressed-tensors
func parseQuantization(data json.RawMessage) (*quantizationJSON, error) {
	if len(data) == 0 || string(data) == "null" {
		return nil, nil
	}
	q := &quantizationJSON{}
	err := json.Unmarshal(data, q)
	if q.Method == methodModelOpt || q.Method == "" && q.Algorithm != "" {
		q.Method = methodModelOpt // Its other keys have types of their own, and none is needed.
		return q, q.checkModelOpt()
	}
	if err != nil {
		return nil, fault.Malformed("quantization_config: %v", err)
	}
	given := func(r json.RawMessage) bool { return len(r) > 0 && string(r) != "null" }
	if q.Method == bitsandbytes && q.In4Bit {
		return q, nil
	}
	switch {
	case q.Method == methodGPTQ || q.Method == methodAWQ:
		return q, q.checkGPTQ()
	case q.Method == methodFP8 && q.Block != nil && (len(q.Block) != 2 || slices.Min(q.Block) < 1 || slices.Max(q.Block) > maxWidth):
		return nil, fault.Malformed("weight_block_size is %v, want a number of rows and one of columns", q.Block)
	case q.Method == methodFP8:
		return q, nil
	case q.Method == "" && q.Mode != "" && !slices.Contains(mlxModes, q.Mode):
		return nil, advise(fault.Unsupported("MLX quantization mode %q", q.Mode), dequantizeMLX)
	case q.Method == "" && q.Bits > 0 && q.GroupSize > 0:
		return nil, nil // see unpackMLX
	case q.Method != "compressed-tensors":
		return nil, advise(fault.Unsupported("quantization_config of method %q", q.Method), "give the model in F32, F16, BF16 or FP8, as GGUF, in "+
			"compressed-tensors, GPTQ, AWQ or the 4 bits of bitsandbytes (if its "+
			"weights are not quantized, remove quantization_config from config.json)")
	case q.KVCache.check() != nil:
		return nil, q.KVCache.check()
	case q.Sparsity.Format != "" && q.Sparsity.Format != "dense":
		return nil, fault.Unsupported("sparsity_config of format %q", q.Sparsity.Format)
	case len(q.Transform) > 0:
		return nil, fault.Unsupported("transform_config")
	}
	for name, g := range q.Groups {
		w := g.Weights
		switch {
		case w == nil:
			return nil, fault.Unsupported("quantization group %s without weights", name)
		case given(g.Outputs):
			return nil, fault.Unsupported("output_activations of quantization group %s", name)
		case !(w.Type == "int" && (w.Bits == 4 || w.Bits == 8) || w.Type == "float" && w.Bits == 8):
			return nil, fault.Unsupported("quantization group %s of type %s with %d bits (int with 4 or 8 and float with 8 are supported)", name, w.Type, w.Bits)
		case !slices.Contains([]string{"", "group", "channel", "tensor"}, w.Strategy):
			return nil, fault.Unsupported("quantization group %s of strategy %q (group, channel and tensor are supported)", name, w.Strategy)
		}
	}
	return q, nil
}

// bits returns the widths of packed integers in the configuration.
func (q *quantizationJSON) bits() []int {
	var all []int
	for _, g := range q.Groups {
		if g.Weights.Type == "int" && !slices.Contains(all, g.Weights.Bits) {
			all = append(all, g.Weights.Bits)
		}
	}
	return all
}

// decompress replaces the tensors that store a module's weights (x.weight_packed, x.weight_scale
// and so on) by one tensor, x.weight. config is the config.json. A quantization_config is ignored
// if all weights are plain numbers: programs that merge or dequantize models leave it behind.
func (c *Checkpoint) decompress(config []byte) error {
	var j configJSON
	if err := json.Unmarshal(config, &j); err != nil {
		return fault.Malformed("%v", err)
	}
	q, err := parseQuantization(j.Quantization)
	if err == nil && q == nil && c.scaledByModelOpt() {
		return c.decompressModelOpt()
	}
	if err != nil && c.plain() || err == nil && q == nil {
		return nil
	}
	if err != nil {
		return err
	}
	switch q.Method {
	case bitsandbytes:
		return c.decompress4bit()
	case methodFP8:
		return c.decompressFP8(q.Block)
	case methodGPTQ, methodAWQ:
		return c.decompressGPTQ(q)
	case methodModelOpt:
		return c.decompressModelOpt()
	}
	if q.KVCache != nil {
		if err := c.takeCache(); err != nil {
			return err
		}
	}
	for name, t := range c.tensors {
		switch {
		case strings.HasSuffix(name, ".weight_g_idx"):
			return fault.Unsupported("tensor %s: columns out of order", name)
		case strings.HasSuffix(name, ".weight_global_scale"):
			return fault.Unsupported("tensor %s", name)
		case strings.HasSuffix(name, ".weight_packed"):
			if err := c.decompressPacked(strings.TrimSuffix(name, "_packed"), t, q.bits()); err != nil {
				return err
			}
		case strings.HasSuffix(name, ".weight") && (t.Type == "I8" || t.Type == "F8_E4M3"):
			if _, ok := c.tensors[name+"_zero_point"]; ok {
				return fault.Unsupported("tensor %s_zero_point beside weights of type %s", name, t.Type)
			}
			if len(t.Shape) != 2 {
				return fault.Malformed("tensor %s has shape %v, want two dimensions", name, t.Shape)
			}
			w := &compressed{rows: t.Shape[0], cols: t.Shape[1], stride: t.Shape[1], bits: 8, signed: t.Type == "I8", float: t.Type != "I8", codes: t.data}
			if err := c.replace(name, w); err != nil {
				return err
			}
		}
	}
	return c.findInputs(q)
}

// remove takes a tensor out of the checkpoint. The result has no name if there is no such tensor.
func (c *Checkpoint) remove(name string) Tensor {
	t := c.tensors[name]
	delete(c.tensors, name)
	return t
}

// plain reports whether the files have every tensor of the model as floating-point numbers.
func (c *Checkpoint) plain() bool {
	v := converter{Config: c.config, stored: c.tensors}
	return !slices.ContainsFunc(v.required(), func(want TensorSpec) bool {
		r, _ := v.find(want.Name)
		_, err := v.take(want, r)
		return err != nil && !r.buffer
	})
}

// decompressPacked replaces packed integers by the tensor with the given name.
func (c *Checkpoint) decompressPacked(name string, packed Tensor, widths []int) error {
	if _, ok := c.tensors[name]; ok {
		return fault.Malformed("tensors %s and %s both exist", name, packed.Name)
	}
	shape, ok := c.tensors[name+"_shape"]
	dims := make([]int, 2)
	switch {
	case packed.Type != "I32" || len(packed.Shape) != 2:
		return fault.Malformed("tensor %s is of type %s and shape %v, want I32 and two dimensions", packed.Name, packed.Type, packed.Shape)
	case !ok || !readDims(shape, dims):
		return fault.Malformed("tensor %s_shape is missing or no two I64 numbers in range", name)
	case dims[0] != packed.Shape[0]:
		return fault.Malformed("tensor %s has %d rows and %s_shape says %d", packed.Name, packed.Shape[0], name, dims[0])
	}
	w := &compressed{rows: dims[0], cols: dims[1], stride: 4 * packed.Shape[1], codes: packed.data}
	for _, b := range widths {
		if packed.Shape[1] == words(w.cols, b) {
			if w.bits != 0 {
				return fault.Malformed("tensor %s can be of %d and of %d bits", packed.Name, w.bits, b)
			}
			w.bits = b
		}
	}
	if w.bits == 0 {
		return fault.Malformed("tensor %s has %d words a row, which are not %d integers of %v bits", packed.Name, packed.Shape[1], w.cols, widths)
	}
	if zeros, ok := c.tensors[name+"_zero_point"]; ok {
		w.zeros = &zeros
	}
	delete(c.tensors, packed.Name)
	delete(c.tensors, shape.Name)
	return c.replace(name, w)
}

// words returns the number of 32-bit words that hold n integers of b bits.
func words(n, b int) int { return (n*b + 31) / 32 }

// readDims reads a weight_shape with two dimensions.
func readDims(t Tensor, dims []int) bool {
	if t.Type != "I64" || !slices.Equal(t.Shape, []int{len(dims)}) {
		return false
	}
	for i := range dims {
		n := binary.LittleEndian.Uint64(t.data[8*i:])
		if n == 0 || n > maxVocab {
			return false
		}
		dims[i] = int(n)
	}
	return true
}

// replace adds the scales to w and makes it the tensor with the given name.
func (c *Checkpoint) replace(name string, w *compressed) error {
	scales, ok := c.tensors[name+"_scale"]
	switch {
	case !ok || !scales.kind.Known():
		return fault.Malformed("tensor %s_scale is missing or not of a numeric type", name)
	case elements(scales.Shape) == 1:
		w.groups, w.shared = 1, w.rows > 1
	case len(scales.Shape) > 0 && len(scales.Shape) <= 2 && scales.Shape[0] == w.rows:
		w.groups = elements(scales.Shape) / max(w.rows, 1)
	}
	if w.groups < 1 || w.cols%w.groups != 0 {
		return fault.Malformed("tensor %s_scale has shape %v for weights of %d x %d", name, scales.Shape, w.rows, w.cols)
	}
	w.scales, w.span = scales, w.cols/w.groups
	if z := w.zeros; z != nil {
		if z.Type != "I32" || !slices.Equal(z.Shape, []int{words(w.rows, w.bits), w.groups}) || w.shared {
			return fault.Malformed("tensor %s is of type %s and shape %v, want I32 and [%d %d]", z.Name, z.Type, z.Shape, words(w.rows, w.bits), w.groups)
		}
		delete(c.tensors, z.Name)
	}
	delete(c.tensors, scales.Name)
	c.tensors[name] = Tensor{Name: name, Shape: []int{w.rows, w.cols}, Type: w.kind(), kind: notDecoded, compressed: w}
	return nil
}

// elements returns the product of the dimensions of a shape, which must not overflow.
func elements(shape []int) int {
	n := 1
	for _, d := range shape {
		n *= d
	}
	return n
}
