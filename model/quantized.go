package model

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// whole is the height or width of a block that spans its matrix.
const whole = math.MaxInt32

// scheme is a way to store a quantized matrix. In a scheme that settings declare, a field with the
// zero value allows anything.
type scheme struct {
	numbers       string // INT4, FP8 and so on
	packing       string // GPTQ, AWQ or bitsandbytes; "" for all others
	height, width int    // of a block of weights that share a scale
}

// allows reports whether a matrix that is stored in another scheme agrees with a declared one.
func (s scheme) allows(stored scheme, rows, cols int) bool {
	same := func(a, b, limit int) bool { return a == 0 || b == 0 || min(a, limit) == min(b, limit) }
	return s == scheme{} || s.packing == stored.packing && (s.numbers == "" || s.numbers == stored.numbers) &&
		same(s.height, stored.height, rows) && same(s.width, stored.width, cols)
}

func (s scheme) String() string {
	name := strings.TrimSpace(s.packing + " " + s.numbers)
	switch {
	case s.height == 0 || s.width == 0:
		return name
	case s.height == whole:
		return name + " with one scale"
	case s.height == 1 && s.width == whole:
		return name + " with a scale for each row"
	case s.height == 1:
		return fmt.Sprintf("%s in groups of %d", name, s.width)
	}
	return fmt.Sprintf("%s in blocks of %d x %d", name, s.height, s.width)
}

// quantized is a matrix that a quantization tool has stored in several tensors.
type quantized interface {
	several
	scheme() scheme
}

// decompress replaces the tensors that store a quantized module (x.weight_packed, x.weight_scale
// and so on) by one tensor, x.weight. config is the config.json. Settings that contradict the
// tensors cause a warning, and the tensors decide.
func (c *Checkpoint) decompress(config []byte) error {
	q, err := c.readQuantization(config)
	if err != nil && c.plain() { // Programs that merge or dequantize models leave the settings behind.
		c.warnPlain("a quantization that is not supported")
		return nil
	}
	if err != nil {
		return err
	}
	if q == nil {
		q = &quantizationJSON{}
	}
	if q.Method == methodCompressed && q.KVCache != nil {
		if err := c.takeCache(); err != nil {
			return err
		}
	}
	if err := c.decompress4bit(); err != nil {
		return err
	}
	if err := c.decompressGPTQ(q); err != nil {
		return err
	}
	if err := c.decompressScaled(q); err != nil {
		return err
	}
	c.compareSchemes(q)
	if err := c.foldInputScales(); err != nil || q.Method != methodCompressed {
		return err
	}
	return c.findInputs(q)
}

// decompressScaled joins the matrices that are stored row by row with their scales. Several tools
// share these layouts, so the names and types of the tensors tell them apart.
func (c *Checkpoint) decompressScaled(q *quantizationJSON) error {
	declared := q.schemes()
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		t := c.tensors[name]
		weight, isPacked := name, strings.HasSuffix(name, ".weight_packed")
		if isPacked {
			weight = strings.TrimSuffix(name, "_packed")
		}
		scales := c.tensors[weight+"_scale"]
		var err error
		switch {
		case t.compressed != nil:
		case strings.HasSuffix(name, "activation_scale"): // for inputs, which are not rounded here
			delete(c.tensors, name)
		case strings.HasSuffix(name, weightSuffix) && t.kind.Known() && q.savedDense():
			for _, part := range []string{"_scale", "_zero_point", "_global_scale", "_g_idx", "_shape"} {
				delete(c.tensors, name+part)
			}
		case isPacked && t.Type != "U8":
			err = c.decompressPacked(weight, t, declared)
		case t.Type == "U8" && !isPacked && scales.kind.Known() && scales.Rows() == 2*t.Rows():
			err = c.decompressRowPairs(t)
		case t.Type == "U8" && (isPacked || scales.Name != ""):
			err = c.decompressFP4(weight, t)
		case q.Method == "" && scales.Name == "" && c.tensors[name+"_scale_inv"].Name == "":
		case t.Type == "F8_E4M3" && !strings.HasSuffix(name, "_scale") && !strings.HasSuffix(name, "_zero_point"):
			err = c.decompressFP8(t, declared)
		case t.Type == "I8" && strings.HasSuffix(name, weightSuffix):
			err = c.decompressBytes(name, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// compareSchemes records how the checkpoint is quantized, and warns if its settings say otherwise.
func (c *Checkpoint) compareSchemes(q *quantizationJSON) {
	declared := q.schemes()
	var names []string
	for _, s := range declared {
		names = append(names, s.String())
	}
	expected := strings.Join(slices.Compact(names), " or ")
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		t := c.tensors[name]
		w, ok := t.compressed.(quantized)
		if !ok {
			continue
		}
		stored := w.scheme()
		c.quantization = q.Method
		switch {
		case q.Method == "":
			c.quantization = strings.TrimSpace(stored.packing + " " + stored.numbers)
			c.warn("tensor %s is stored as %s, but config.json has no quantization_config: the weights are read "+
				"as they are stored, and other programs need that setting to load them", name, stored)
			return
		case !slices.ContainsFunc(declared, func(s scheme) bool { return s.allows(stored, t.Rows(), t.Cols()) }):
			c.warn("tensor %s is stored as %s, but the quantization settings in %s say %q: the weights are read "+
				"as they are stored, and other programs need corrected settings", name, stored, q.file, expected)
			return
		}
	}
	if c.quantization == "" && expected != "" && c.plain() {
		c.warnPlain(q.Method + " in " + q.file)
	}
}

func (c *Checkpoint) warnPlain(declared string) {
	c.warn("the weights are not quantized, although the settings declare %s: they are read as they are stored, "+
		"and other programs may need the quantization_config removed", declared)
}

// warn adds one of the [Checkpoint.Omissions].
func (c *Checkpoint) warn(format string, args ...any) {
	c.lost = append(c.lost, fmt.Sprintf(format, args...))
}

// remove takes a tensor out of the checkpoint. The result has no name if there is no such tensor.
func (c *Checkpoint) remove(name string) Tensor {
	t := c.tensors[name]
	delete(c.tensors, name)
	return t
}

// plain reports whether the files have every tensor of the model in a form that can be decoded.
func (c *Checkpoint) plain() bool {
	v := converter{Config: c.config, stored: c.tensors}
	return !slices.ContainsFunc(v.required(), func(want TensorSpec) bool {
		r, _ := v.find(want.Name)
		_, err := v.take(want, r)
		return err != nil && !r.buffer
	})
}

// Quantization returns the method by which a Hugging Face checkpoint's weights are quantized, such
// as "gptq" or "compressed-tensors". It returns "mlx" for a quantized MLX model, and "" for plain
// weights and for GGUF files.
func (c *Checkpoint) Quantization() string { return c.quantization }
