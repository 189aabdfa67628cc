package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
)

// structured are the architectures of listed models whose arithmetic is known. In a mixture of
// experts, a token passes the experts with the largest logits of a router, weighted by the softmax
// of these logits.
var structured = []*family{
	{name: "qwen35", gguf: "qwen35", qkNorm: true, metadata: readHybrid},
	{name: "qwen35moe", gguf: "qwen35moe", qkNorm: true, metadata: readHybrid},
	{name: "llama", gguf: "llama", pairs: true}, // Mixtral
	{name: "qwen3moe", gguf: "qwen3moe", qkNorm: true},
	{name: "granitemoe", gguf: "granitemoe", pairs: true, metadata: func(m *ggufMeta, c *Config) {
		c.AttentionScale, c.EmbeddingScale = m.float("attention.scale", 0), m.float("embedding_scale", 0)
		c.ResidualScale, c.LogitDivisor = m.float("residual_scale", 0), m.float("logit_scale", 0)
	}},
}

// Structure returns the configuration with all that is known of the model's arithmetic, and whether
// that is enough to compute it. For a [Config.Listed] model the result has branches, whose modules
// are its units; the model itself has none, since a file of it cannot lack one.
func (c Config) Structure() (_ Config, known bool) {
	if !c.Listed() || c.listed.structured {
		return c, true
	}
	if c.listed.structure == nil {
		return c, false
	}
	return *c.listed.structure, true
}

// structureOf returns the structure of a listed model, or nil if the file has a key or a tensor
// that has no place in it.
func structureOf(g *gguf.File, listing Config) *Config {
	e, m := listing.Experts, ggufMeta{g: g, prefix: listing.Arch + ".", read: map[string]bool{}}
	routed := e.Count > 1 && e.Used > 0 && e.Used <= e.Count && e.Groups == 1
	if e.Count > 0 && !routed || rotates(g) || !m.off("expert_weights_scale") || !m.off("expert_gating_func") || !g.Bool(m.prefix+"rope.scaling.finetuned", true) {
		return nil
	}
	tensors := byName(withoutScales(ggufWeights(g)))
	listing.listed = &listed{tensors: listing.listed.tensors, matrices: listing.listed.matrices, structured: true}
	read := twoBranches
	if listing.Arch == gemma4.gguf {
		read = gemma4Structure
	}
	if c, ok := read(&m, listing, tensors); ok && c.hasExactly(tensors) {
		return &c
	}
	return nil
}

// twoBranches reads the structure of a model of one of the families in structured.
func twoBranches(m *ggufMeta, listing Config, tensors map[string]Tensor) (_ Config, ok bool) {
	at := slices.IndexFunc(structured, func(f *family) bool { return f.gguf == listing.Arch })
	if at < 0 || listing.Experts.Count == 0 && listing.Arch != "qwen35" {
		return Config{}, false
	}
	c, err := structured[at].ggufConfig(m.g, tensors, true)
	if err != nil || c.Layers != listing.Layers || c.QKVBias || c.OutBias || c.SlidingWindow > 0 || c.Heads%c.KVHeads != 0 ||
		c.RotaryDim > 0 && (!c.GatedAttention || c.RotaryDim > c.HeadDim || c.RotaryDim%2 != 0 || c.RopeFactors() != nil) {
		return Config{}, false
	}
	c.Experts, c.PairedHeads, c.listed = listing.Experts, structured[at].pairs, listing.listed
	if c.Experts.Count > 0 {
		c.FFN = listing.ExpertOutputs()[0].Cols
		c.listed.fusedExperts = map[int]bool{}
		for b := range c.Layers {
			_, c.listed.fusedExperts[b] = tensors[c.name(b, fusedGateUp)+weightSuffix]
		}
	}
	return c, true
}

// hasExactly reports whether the tensors are the ones that a structure needs, apart from those that
// nothing reads.
func (c Config) hasExactly(tensors map[string]Tensor) bool {
	want := map[string][]int{c.EmbeddingUnit(): {c.Vocab, c.Hidden}, c.HeadUnit(): {c.Vocab, c.Hidden}, c.LastNorm() + weightSuffix: {c.Hidden}}
	for _, br := range c.Branches() {
		d := c.HeadDimOf(br.Block)
		for name, n := range map[string]int{br.Norm: c.Hidden, br.Beside: c.Hidden, br.After: c.Hidden, br.QNorm: d, br.KNorm: d, br.Scale: 1} {
			if name != "" {
				want[name+weightSuffix] = []int{n}
			}
		}
		for _, t := range br.Tensors {
			want[t.Name] = t.Shape
		}
		for _, module := range br.Modules {
			want[module.Name] = module.Shape()
		}
	}
	spare := c.spareKeys()
	for name, t := range tensors {
		if b, in := BlockOf(name); name == ropeFreqs || spare[name] || in && b >= 0 && b < c.Layers && !c.Has(b, MLP) {
			continue
		}
		shape, ok := want[name]
		asRow := strings.Contains(name, "_inp_shexp") && slices.Equal(t.Shape, []int{1, c.Hidden}) // converters differ
		if !ok || !t.decodable() || !slices.Equal(t.Shape, shape) && !asRow {
			return false
		}
		delete(want, name)
	}
	return len(want) == 0
}

// Indices in [Branch.Tensors] of experts.
const (
	ExpertsRouter     = iota // [experts, Hidden]
	ExpertsSharedGate        // [Hidden]; only with a shared expert
)

// Further indices there, of experts that run beside an MLP.
const (
	ExpertsRouterNorm = iota + 1 // [Hidden]; over √Hidden, the weight of the router's own norm
	ExpertsScales                // [experts], factors of their outputs
)

// Idle returns the names of the matrices on which no prediction of the model depends, as a set:
// those of [Config.MTP], and the keys and values of blocks that read those of an earlier one.
// Only listed models have any.
func (c Config) Idle() map[string]bool {
	if !c.Listed() {
		return nil
	}
	idle := map[string]bool{}
	maps.Copy(idle, c.MTP())
	structure, _ := c.Structure()
	spare := structure.spareKeys()
	for _, m := range c.Matrices() {
		if spare[m.Name] {
			idle[m.Name] = true
		}
	}
	return idle
}

// spareKeys returns the names of the tensors for keys and values that a file may have although
// their attention reads those of an earlier block.
func (c Config) spareKeys() map[string]bool {
	spare := map[string]bool{}
	for _, br := range c.Branches() {
		if br.KeysFrom == "" {
			continue
		}
		for _, part := range []string{"attn_k", "attn_k_norm", "attn_v"} {
			spare[c.name(br.Block, part)+weightSuffix] = true
		}
	}
	return spare
}

// restructure turns a branch as Llama has it into the branch of a listed model.
func (c Config) restructure(br *Branch) {
	plain := br.Modules
	br.Modules = nil
	if br.Sub == MLP && c.GatedAttention { // Qwen3.5 has kept transformers' name
		br.Norm = c.name(br.Block, "post_attention_norm")
	}
	if br.Sub == Attention && c.DeltaNet.Blocks != nil && c.DeltaNet.Blocks[br.Block] {
		c.deltaNet(br)
		return
	}
	if br.Sub == Attention || c.Experts.Count == 0 {
		for _, m := range plain {
			if m.Role == Q && c.GatedAttention {
				m.Rows *= 2
			}
			c.addModule(br, ggmlRoles[m.Role], m.Role, m.Rows, m.Cols)
		}
		return
	}
	br.Kind, br.Tensors = KindExperts, []TensorSpec{{c.name(br.Block, "ffn_gate_inp.weight"), []int{c.Experts.Count, c.Hidden}}}
	n, fused := c.Experts.Count, c.listed.fusedExperts[br.Block]
	for _, m := range plain {
		switch {
		case !fused || m.Role == Down:
			c.addModule(br, ggmlRoles[m.Role]+"_exps", m.Role, n*m.Rows, m.Cols).Count = n
		case m.Role == Gate:
			c.addModule(br, fusedGateUp, "gate_up_proj", 2*n*m.Rows, m.Cols).Count = n
		}
	}
	if c.SharedFFN > 0 {
		br.Tensors = append(br.Tensors, TensorSpec{c.name(br.Block, "ffn_gate_inp_shexp.weight"), []int{c.Hidden}})
		for _, m := range plain {
			rows, cols := c.Shape(m.Role, Width{FFN: c.SharedFFN})
			c.addModule(br, ggmlRoles[m.Role]+"_shexp", m.Role, rows, cols)
		}
	}
}

// addModule adds a module with the name of its tensor to a branch, and returns it. It shares the
// input of the module before it, unless one of the two is a last one.
func (c Config) addModule(br *Branch, part string, role Role, rows, cols int) *Module {
	name := c.name(br.Block, part) + weightSuffix
	m := Module{Name: name, Tensor: name, Part: br.Name, Input: name, Block: br.Block, Role: role, Rows: rows, Cols: cols, Count: 1}
	if n := len(br.Modules); n > 0 && !role.Last() && !br.Modules[n-1].Last() {
		m.Input = br.Modules[n-1].Input
	}
	br.Modules = append(br.Modules, m)
	return &br.Modules[len(br.Modules)-1]
}

// Shape returns the dimensions of the module's tensor: rows and columns, of a stack after the
// number of its matrices.
func (m Module) Shape() []int {
	if m.Count > 1 {
		return []int{m.Count, m.Rows / m.Count, m.Cols}
	}
	return []int{m.Rows, m.Cols}
}

// ActiveWeights returns how many weights of a module a token is multiplied by.
func (c Config) ActiveWeights(m Module) int64 {
	n := int64(m.Rows) * int64(m.Cols)
	if m.Count > 1 && m.Count == c.Experts.Count {
		return n / int64(m.Count) * int64(c.Experts.Used)
	}
	return n
}
