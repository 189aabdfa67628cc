package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// writtenByMLX reports whether a stored tensor has a form that only MLX gives it.
func writtenByMLX(t Tensor) bool { return t.Type == "U32" || mlxConvolution(t) }

// mlxConvolution reports whether a tensor is a convolution with MLX's order of dimensions.
func mlxConvolution(t Tensor) bool {
	return strings.HasSuffix(t.Name, ".conv1d.weight") && len(t.Shape) == 3 && t.Shape[1] > 1 && t.Shape[2] == 1
}

// fromMLX gives tensors the names, shapes and values that they have for transformers, where mlx-lm
// has others. It leaves the folders of transformers as they are.
func (c *Checkpoint) fromMLX() error {
	ownHead := c.tensors["lm_head.weight"].Name != "" || c.tensors["lm_head.qweight"].Name != ""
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
		case (name == "lm_head.scales" || name == "lm_head.biases") && !ownHead:
			delete(c.tensors, name) // copies of the tied embedding's, which only mlx-vlm needs
		case c.config.family() == &gpt2 && inside:
			if len(t.Shape) == 2 && t.compressed == nil { // which keeps it from being transposed
				t = assemble(t.Shape, t).tensor()
			}
			move("transformer."+short, t)
		case mlxConvolution(t):
			t.Shape, applied = []int{t.Shape[0], 1, t.Shape[1]}, true
			move(name, t)
		case stack == "down_proj.weight":
			move(block+".experts.down_proj", t)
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
