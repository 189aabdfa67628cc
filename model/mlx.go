package model

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/ordered"
)

// mlxFamily says how mlx-lm's models of a family differ from transformers'. Most tensors have the
// same names in both.
//
// https://github.com/ml-explore/mlx-lm/tree/main/mlx_lm/models, as of 0.32
type mlxFamily struct {
	prefix       string // of all names
	experts      string // module of a block that has the stacks gate_proj, up_proj and down_proj
	appliedNorms bool   // Norms are stored as they are applied, although transformers subtracts 1.

	// settings completes config.json, or refuses a model that mlx-lm would compute otherwise; nil:
	// there is nothing to do.
	settings func(c Config, o *ordered.Object) error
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
	m, f := c.config, c.config.family()
	switch {
	case m.Listed():
		return out, advise(fault.Unsupported("an MLX model cannot be made from this GGUF file of architecture %s", m.Arch),
			"give the Hugging Face checkpoint, if its model_type is one of %s", strings.Join(Families(), ", "))
	case f.mlx == nil:
		return out, fault.Unsupported("mlx-lm lacks architecture %s", f.types[0])
	case m.Widths != nil && !f.layerWidths || m.Absent != nil && m.MTPLayers == 0:
		return out, fault.Unsupported("mlx-lm cannot load this model of architecture %s: it needs the same parts and widths in every layer", m.Arch)
	}
	out.Settings, err = c.mlxSettings(f.mlx)
	out.Tensors, out.BF16 = c.mlxTensors(f.mlx), c.inBF16()
	return out, err
}

// mlxSettings returns the config.json for mlx-lm. It spells out what the source leaves to the
// defaults of transformers, since mlx-lm has other defaults or none, and it has the names of
// transformers 4, since many of mlx-lm's models ignore the newer ones.
func (c *Checkpoint) mlxSettings(f *mlxFamily) (o ordered.Object, err error) {
	data, err := c.ReadFile("config.json")
	if err == nil {
		o, err = ordered.Parse(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, key := range []string{"quantization", "quantization_config", "compression_config"} {
		o.Remove(key)
	}
	classes := o.Get("architectures")
	o, err = c.config.UpdatedJSON(o)
	if f.prefix != "" && classes != nil { // The text model stays a part of the multimodal one.
		o.Set("architectures", classes)
	}
	if err == nil && f.settings != nil {
		err = f.settings(c.config, &o)
	}
	ownLong := c.config.ownLongRopeAttention()
	err = cmp.Or(err, c.config.notInMLX(ownLong, "LongRoPE with a factor or attention_factor of its own"))
	s := or(c.config.RopeScaling, RopeScaling{})
	usual := math.Abs(s.Attention-yarnAttention(s.Factor, 1)) <= 1e-4 || s.Attention == 1 && c.config.family().yarnMultiplier
	own := s.Type == "yarn" && (s.Fractional || !usual)
	return o, errors.Join(err, c.config.notInMLX(own, "YaRN with an attention_factor of its own or without truncate"))
}

// notInMLX refuses a model that has something which mlx-lm lacks.
func (c Config) notInMLX(has bool, what string) error {
	if !has {
		return nil
	}
	return fault.Unsupported("%s, which mlx-lm does not implement in architecture %s", what, c.Arch)
}

// inBF16 reports whether the model is to be computed in bfloat16: if most of its 16-bit numbers are
// such, or if it is a Gemma, whose activations overflow in binary16.
func (c *Checkpoint) inBF16() bool {
	tensors, bytes := c.tensors, map[string]int64{}
	if c.stored != nil {
		tensors = c.stored
	}
	for _, t := range tensors {
		if a, ok := t.compressed.(affine); ok {
			t.Type = a.Layout().Type()
		}
		bytes[t.Type] += t.Bytes()
	}
	return bytes["BF16"] > bytes["F16"] || strings.HasPrefix(c.config.Arch, "gemma")
}

// mlxName returns mlx-lm's name for a tensor of a checkpoint.
func mlxName(name string) string { return strings.Replace(name, "transformer.", "model.", 1) }

// row returns how mlx-lm stores a tensor, given how checkpoints do.
func (f *mlxFamily) row(name string, rows []tensorRow) tensorRow {
	r := rows[0]
	if part, ok := strings.CutSuffix(strings.TrimPrefix(Kind(name), "ffn_"), "_exps"); ok {
		b, _ := BlockOf(name)
		return tensorRow{checkpoint: llamaNames.of(b, f.experts+"."+part+"_proj.weight")}
	}
	if f.appliedNorms && r.values == plusOne {
		r.values = nil
	}
	return r
}

// mlxTensors lists the tensors that the predictions depend on, as mlx-lm stores them.
func (c *Checkpoint) mlxTensors(f *mlxFamily) (list []MLXTensor) {
	required, units := shapesOf(c.config.required()), map[string]string{}
	for _, m := range c.config.Matrices() {
		units[WeightOf(m.Name)] = m.Name
	}
	for _, s := range c.config.storedTensors(f.row) {
		source := c.tensors[s.Sources[0]]
		t := MLXTensor{Name: f.prefix + mlxName(s.Name), Shape: s.Shape, Unit: units[source.Name], Values: s.Weights(source.Weights())}
		switch {
		case required[source.Name] == nil:
			continue
		case t.Unit != "":
			t.Values, t.Cols = source.Weights(), s.Cols
			for r := 0; s.Row != nil && r < elements(s.Shape)/source.Cols(); r++ {
				_, row := s.Row(r)
				t.Rows = append(t.Rows, row)
			}
		case Kind(source.Name) == "ssm_conv1d":
			t.Shape = []int{source.Rows(), source.Cols(), 1}
		case strings.HasSuffix(s.Name, "A_log"):
			t.F32 = true
			if original, ok := c.stored[s.Name]; ok { // The logarithm does not restore every bit.
				t.Values = original.Weights()
			}
		}
		list = append(list, t)
	}
	return list
}
