package model

import "slices"

// TensorSpec is the name and shape of a tensor that a Config requires.
type TensorSpec struct {
	Name  string // such as model.layers.0.self_attn.q_proj.weight
	Shape []int  // [rows, cols] of a matrix, one number for a vector
}

// Tensors lists every tensor of the model in forward order: the embedding, the norms, modules and
// biases of each block, the last norm, and an untied head. In the [Config.GGUFLayout] they are the
// tensors of the GGUF file, in its order.
func (c Config) Tensors() []TensorSpec {
	if c.table == nil {
		return c.required()
	}
	list, shapes := slices.Clone(c.table.tensors), shapesOf(c.required())
	for i, t := range list {
		if shape := shapes[t.Name]; shape != nil && elements(shape) != elements(t.Shape) { // The model was narrowed.
			list[i].Shape = shape
		}
	}
	return list
}

// shapesOf returns the shapes of tensors by their names.
func shapesOf(tensors []TensorSpec) map[string][]int {
	shapes := map[string][]int{}
	for _, t := range tensors {
		shapes[t.Name] = t.Shape
	}
	return shapes
}

// tensorList collects tensors of a model.
type tensorList struct {
	Config
	all []TensorSpec
}

func (l *tensorList) add(name string, shape ...int) { l.all = append(l.all, TensorSpec{name, shape}) }

// norm adds a norm of n numbers, unless its name is empty.
func (l *tensorList) norm(name string, n int) {
	if name == "" {
		return
	}
	l.add(name+weightSuffix, n)
	if l.LayerNorm {
		l.add(name+biasSuffix, n)
	}
}

func (l *tensorList) branches(list ...Branch) {
	for _, br := range list {
		l.norm(br.Norm, l.Hidden)
		for _, m := range br.Modules {
			l.add(WeightOf(m.Name), m.Shape()...)
			if l.HasBias(m.Role) {
				l.add(BiasOf(m.Name), m.Rows)
			}
		}
		l.norm(br.QNorm, l.HeadDimOf(br.Block))
		l.norm(br.KNorm, l.HeadDimOf(br.Block))
		l.norm(br.Beside, l.Hidden)
		l.norm(br.After, l.Hidden)
		l.norm(br.Scale, 1)
		if br.Kind != KindPerLayer || br.Block == 0 { // All blocks share those tensors.
			l.all = append(l.all, br.Tensors...)
		}
	}
}

// required lists the tensors that the model's predictions depend on, in forward order.
func (c Config) required() []TensorSpec {
	if c.Listed() {
		return nil
	}
	l := tensorList{Config: c}
	l.add(WeightOf(c.EmbeddingUnit()), c.Vocab, c.Hidden)
	if c.LearnedPositions {
		l.add(c.PositionTensor(), c.MaxPositions, c.Hidden)
	}
	l.branches(c.Branches()...)
	l.norm(c.LastNorm(), c.Hidden)
	if !c.TieEmbeddings {
		l.add(WeightOf(c.HeadUnit()), c.Vocab, c.Hidden)
	}
	return l.all
}

// idleTensors lists the other tensors that a checkpoint may have: those of MTP heads, and the keys
// and values of blocks that read those of an earlier one.
func (c Config) idleTensors() []TensorSpec {
	l := tensorList{Config: c}
	for b := c.Layers - c.MTPLayers; b < c.Layers; b++ {
		l.branches(c.family().block(c, b)...)
		l.add(ggml.of(b, "nextn.eh_proj.weight"), c.Hidden, 2*c.Hidden)
		for _, norm := range []string{"nextn.enorm", "nextn.hnorm", "nextn.shared_head_norm"} {
			l.norm(ggml.of(b, norm), c.Hidden)
		}
	}
	for b := c.Layers - c.SharedKVLayers; b < c.Layers; b++ {
		d := c.HeadDimOf(b)
		l.add(ggml.of(b, "attn_k.weight"), c.Width(b).KVHeads*d, c.Hidden)
		l.add(ggml.of(b, "attn_v.weight"), c.Width(b).KVHeads*d, c.Hidden)
		l.norm(ggml.of(b, "attn_k_norm"), d)
	}
	return l.all
}

// spareKeys returns the names of the idle tensors outside MTP heads, as a set.
func (c Config) spareKeys() map[string]bool {
	spare := map[string]bool{}
	c.MTPLayers = 0
	for _, t := range c.idleTensors() {
		spare[t.Name] = true
	}
	return spare
}

// Idle returns the names of the matrices on which no prediction of the model depends, as a set:
// those of [Config.MTP], and the keys and values of blocks that read those of an earlier one.
func (c Config) Idle() map[string]bool {
	if c.table == nil {
		return nil
	}
	idle, spare, mtp := map[string]bool{}, c.spareKeys(), c.MTP()
	for _, m := range c.table.matrices {
		if spare[m.Name] || mtp[m.Name] {
			idle[m.Name] = true
		}
	}
	return idle
}
