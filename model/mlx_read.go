package model

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
)

// errMLX is the refusal of weights that MLX has quantized in a way that is not read.
var errMLX = advise(fault.Unsupported("weights that MLX has quantized in another mode than affine, such as mxfp4, or that config.json does not describe"),
	"give the model that they were made from, or unpack them (mlx_lm.convert --hf-path FOLDER --dequantize --mlx-path unpacked)")

// affine is a matrix, or a stack of them, that MLX has quantized.
type affine struct{ *packed.Affine }

func (a affine) bytes() int64                           { return a.Bytes() }
func (a affine) decodeRows(first, n int, dst []float32) { a.DecodeRows(first, n, dst) }
func (a affine) check(string) error                     { return nil } // packed.NewAffine has

// unpackMLX replaces x.weight, x.scales and x.biases by one tensor wherever MLX has quantized a
// module, and reports whether there is any. settings is config.json, whose member quantization has
// the usual bits and group, and others by module.
func (c *Checkpoint) unpackMLX(settings []byte) (quantized bool, err error) {
	type parameters struct {
		Bits  int
		Group int `json:"group_size"`
	}
	var usual struct{ Quantization parameters }
	var own struct{ Quantization map[string]json.RawMessage }
	_, _ = json.Unmarshal(settings, &usual), json.Unmarshal(settings, &own) // without them a module is refused
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		module, t := strings.TrimSuffix(name, weightSuffix), c.tensors[name]
		scales, biases := c.tensors[module+".scales"], c.tensors[module+".biases"]
		if t.Type != "U32" || scales.Name == "" || otherSenses.MatchString(strings.TrimPrefix(name, "model.")) {
			continue
		}
		var p parameters
		_ = json.Unmarshal(own.Quantization[module], &p) // most have none of their own
		l := packed.AffineLayout{Bits: cmp.Or(p.Bits, usual.Quantization.Bits), Group: cmp.Or(p.Group, usual.Quantization.Group), BF16: scales.Type == "BF16"}
		if scales.Type == "F32" && biases.Type == "F32" {
			return false, advise(fault.Unsupported("MLX's scales in float32 (tensor %s)", scales.Name), "convert the model again with --dtype float16 or bfloat16")
		}
		if l.Check(0) != nil || scales.Type != l.Type() || biases.Type != l.Type() || len(t.Shape) < 2 {
			return false, errMLX
		}
		shape := append(slices.Clone(t.Shape[:len(t.Shape)-1]), scales.Cols()*l.Group)
		w, err := packed.NewAffine(t.Rows(), shape[len(shape)-1], l, t.data, scales.data, biases.data)
		if err != nil {
			return false, fault.Malformed("tensor %s: %v", name, err)
		}
		delete(c.tensors, scales.Name)
		delete(c.tensors, biases.Name)
		c.tensors[name], quantized = Tensor{Name: name, Shape: shape, Type: l.String(), kind: notDecoded, compressed: affine{w}}, true
	}
	return quantized, nil
}

// fromMLX gives tensors the names, shapes and values that they have for transformers, where mlx-lm
// has others. It leaves the folders of transformers as they are.
func (c *Checkpoint) fromMLX() error {
	applied := false // norms, as they are in Qwen3.5
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		t := c.tensors[name]
		move := func(to string, t Tensor) {
			delete(c.tensors, name)
			t.Name = to
			c.tensors[to] = t
		}
		block, stack, _ := strings.Cut(strings.Replace(name, ".experts.switch_glu.", ".switch_mlp.", 1), ".switch_mlp.")
		switch short, inside := strings.CutPrefix(name, "model."); {
		case !t.decodable():
		case c.config.Arch == gpt2.name && inside:
			if len(t.Shape) == 2 && t.compressed == nil { // which keeps rename from transposing it
				t = assemble(t.Shape, t).tensor()
			}
			move(short, t)
		case strings.HasSuffix(name, ".conv1d.weight") && len(t.Shape) == 3 && t.Shape[1] > 1 && t.Shape[2] == 1:
			t.Shape, applied = []int{t.Shape[0], 1, t.Shape[1]}, true
			move(name, t)
		case stack == "down_proj.weight":
			move(block+".experts.down_proj", t)
			if router, ok := c.tensors[block+".router.layer.weight"]; ok {
				delete(c.tensors, router.Name)
				router.Name = block + ".router.weight"
				c.tensors[router.Name] = router
			}
		case stack == "gate_proj.weight":
			up := c.tensors[strings.Replace(name, "gate_proj", "up_proj", 1)]
			if len(t.Shape) != 3 || !up.decodable() || !slices.Equal(up.Shape, t.Shape) {
				return fault.Malformed("tensor %s has no up_proj of its shape beside it", name)
			}
			width, both := t.Shape[1], assemble([]int{t.Shape[0], 2 * t.Shape[1], t.Shape[2]}, t, up)
			rows := t.Rows()
			both.row = func(r int) int { return r/width%2*rows + r/(2*width)*width + r%width }
			delete(c.tensors, up.Name)
			move(block+".experts.gate_up_proj", both.tensor())
		}
	}
	for name, t := range c.tensors {
		if applied && strings.HasSuffix(name, "norm.weight") && !strings.Contains(name, ".linear_attn.") && t.decodable() {
			t = t.mapped(func(x float32) float32 { return x - 1 })
			t.Name = name
			c.tensors[name] = t
		}
	}
	return nil
}
