package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// mlxFamily says how mlx-lm's models of a family differ from transformers'. Most tensors have the
// same names in both.
//
// https://github.com/ml-explore/mlx-lm/tree/main/mlx_lm/models, as of 0.32
type mlxFamily struct {
	prefix  string // of all names
	experts string // module of a block that has the stacks gate_proj, up_proj and down_proj
	router  string // module of a block, if transformers has had other names for it

	// settings completes config.json, or refuses a model that mlx-lm would compute otherwise; nil:
	// there is nothing to do.
	settings func(c *Checkpoint, o *ordered.Object) error
}

// mlxFamilies has the families that mlx-lm knows, by their usual model_type.
var mlxFamilies = map[string]mlxFamily{
	"llama":       {},
	"mistral":     {},
	"qwen2":       {settings: mlxQwen},
	"qwen3":       {settings: mlxQwen},
	"gemma3_text": {settings: mlxGemma3},
	"gpt2":        {settings: mlxGPT2},
	"granitemoe":  {experts: "block_sparse_moe.switch_mlp", router: "block_sparse_moe.router.layer", settings: mlxGranite},
	"mixtral":     {experts: "block_sparse_moe.switch_mlp", router: "block_sparse_moe.gate", settings: mlxMixtral},
	"qwen3_moe":   {experts: "mlp.switch_mlp", settings: mlxQwen3MoE},
	"qwen3_5":     {prefix: "language_model.", settings: mlxQwen35},
	"qwen3_5_moe": {prefix: "language_model.", experts: "mlp.switch_mlp", settings: mlxQwen35},
	"gemma4":      {experts: "experts.switch_glu", settings: mlxGemma4},
}

// MLXFolder describes a model as a folder for mlx-lm.
type MLXFolder struct {
	Settings ordered.Object // config.json, without the quantization
	Tensors  []MLXTensor    // in forward order, without those on which no prediction depends
	BF16     bool           // the model's 16-bit type is bfloat16, and not binary16
}

// MLXTensor is a tensor of an [MLXFolder].
type MLXTensor struct {
	Name  string
	Shape []int
	F32   bool // MLX keeps it in float32

	// Unit is the matrix of the model that the tensor holds, or a part of; empty: Values has it.
	Unit string
	// Rows and Cols have the unit's row or column for each of the tensor's; nil: the same.
	Rows, Cols []int

	Values Weights
}

// MLX describes the model as a folder for mlx-lm. The error matches [ErrUnsupported] if mlx-lm
// cannot compute the model.
func (c *Checkpoint) MLX() (out MLXFolder, err error) {
	f, ok := mlxFamilies[c.config.Arch]
	switch {
	case c.converted != nil:
		f, ok = mlxFamilies[c.converted.family.names[0]]
	case c.config.Listed():
		return out, advise(fault.Unsupported("an MLX model cannot be made from a GGUF file of architecture %s", c.config.Arch),
			"give the Hugging Face checkpoint, if its model_type is one of %s", strings.Join(slices.Sorted(maps.Keys(mlxFamilies)), ", "))
	}
	if !ok || !c.config.Listed() && (c.config.Widths != nil || slices.Contains(c.config.Absent, true)) {
		return out, fault.Unsupported("mlx-lm cannot load this model of architecture %s: it needs the same parts and widths in every layer", c.config.Arch)
	}
	if out.Settings, err = c.mlxSettings(f); err != nil {
		return out, err
	}
	if out.BF16 = c.inBF16(); c.converted != nil {
		out.Tensors = c.mlxTensors(f)
		return out, nil
	}
	units := map[string]string{}
	for _, m := range c.config.Matrices() {
		units[m.Name+weightSuffix] = m.Name
	}
	for _, spec := range c.config.Tensors() {
		stored, t := c.config.FolderTensor(spec.Name), c.tensors[spec.Name]
		if stored.Less != 0 {
			t = t.mapped(func(x float32) float32 { return x - stored.Less })
		}
		name := strings.Replace(stored.Name, gpt2.folder.prefix, "model.", 1)
		out.Tensors = append(out.Tensors, MLXTensor{Name: name, Shape: spec.Shape, Unit: units[spec.Name], Values: t.Weights()})
	}
	return out, nil
}

// inBF16 reports whether the model is to be computed in bfloat16: if most of its 16-bit numbers are
// such, or if it is a Gemma, whose activations overflow in binary16.
func (c *Checkpoint) inBF16() bool {
	tensors, bytes := c.tensors, map[string]int64{}
	if c.converted != nil {
		tensors = c.converted.stored
	}
	for _, t := range tensors {
		if a, ok := t.compressed.(affine); ok {
			t.Type = a.Layout().Type()
		}
		bytes[t.Type] += t.Bytes()
	}
	return bytes["BF16"] > bytes["F16"] || strings.HasPrefix(c.config.Arch, "gemma")
}

// mlxTensors undoes the conversion: matrices get the names and the order of rows and columns that
// they have in the folder, and other tensors are taken from there.
func (c *Checkpoint) mlxTensors(f mlxFamily) (list []MLXTensor) {
	structure, _ := c.config.Structure()
	v, spare, units := c.converted, structure.spareKeys(), map[string]bool{}
	for _, m := range c.config.Matrices() {
		units[m.Name] = true
	}
	for _, made := range v.made {
		source, rows, cols := origin(v.origins[made.Name])
		if source.Name == "" || spare[made.Name] || strings.HasPrefix(source.Name, "mtp.") {
			continue
		}
		made = c.tensors[made.Name] // with scales folded in, if this is such a view
		b, _ := BlockOf(made.Name)
		block, kind := f.prefix+v.block(b).from, Kind(made.Name)
		t := MLXTensor{Name: f.prefix + source.Name, Shape: source.Shape, Values: source.Weights(), F32: strings.HasSuffix(source.Name, "A_log")}
		if made.Folded() { // routers and norms take scales too
			t.Values = made.Weights()
		}
		switch stack, ok := strings.CutSuffix(strings.TrimPrefix(kind, "ffn_"), "_exps"); {
		case ok:
			list = append(list, mlxStacks(block+f.experts, strings.Split(stack, "_"), made)...)
			continue
		case units[made.Name]:
			t.Unit, t.Values, t.Rows, t.Cols = made.Name, made.Weights(), inverse(rows, made.Rows()), inverse(cols, made.Cols())
		case kind == "ffn_gate_inp" && f.router != "":
			t.Name = block + f.router + weightSuffix
		case kind == "ssm_conv1d":
			t.Shape = []int{source.Rows(), source.Cols(), 1}
		case strings.HasSuffix(kind, "_norm"): // as they are applied
			t.Values = made.Weights()
		}
		list = append(list, t)
	}
	return list
}

// mlxStacks returns the stacks of a module's experts that a tensor holds: gate and up may share
// one, in which each expert has its rows of both.
func mlxStacks(module string, parts []string, t Tensor) (list []MLXTensor) {
	width := t.Shape[1] / len(parts)
	for i, part := range parts {
		stack := MLXTensor{Name: module + "." + part + "_proj" + weightSuffix, Shape: []int{t.Shape[0], width, t.Cols()}, Unit: t.Name, Values: t.Weights()}
		for r := 0; len(parts) > 1 && r < t.Shape[0]*width; r++ {
			stack.Rows = append(stack.Rows, (r/width*len(parts)+i)*width+r%width)
		}
		list = append(list, stack)
	}
	return list
}

// origin returns the first tensor of the folder that a converted one is made of, and the source of
// each row and column if they are reordered.
func origin(t Tensor) (source Tensor, rows, cols func(int) int) {
	for t.Name == "" {
		a, ok := t.compressed.(*assembled)
		if !ok {
			break
		}
		if t = a.sources[0]; a.row != nil {
			rows = a.row
		}
		if a.column != nil {
			cols = a.column
		}
	}
	return t, rows, cols
}

// inverse returns the inverse of a permutation of n numbers; nil if it changes nothing.
func inverse(order func(int) int, n int) []int {
	if order == nil {
		return nil
	}
	back := make([]int, n)
	for i := range back {
		back[order(i)] = i
	}
	if slices.IsSorted(back) {
		return nil
	}
	return back
}
