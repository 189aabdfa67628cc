package model

import (
	"slices"
)

// Module is a linear layer: the matrix [Rows x Cols] that maps Cols inputs to Rows outputs, or a
// stack of such matrices that are stored as one tensor. Config lists those in the blocks as Modules
// and, with the embeddings and the head, as Matrices. No package but engine needs to know more of a
// model than these lists.
type Module struct {
	Name   string // of the unit, as configs, banks and runs have it: model.layers.0.self_attn.q_proj or blk.0.attn_qkv
	Tensor string // of its weights in GGUF files: blk.0.attn_q.weight
	Part   string // name of the sub-block that vanishes without it; "" outside the blocks
	Input  string // name of the first module that reads the same activations
	Block  int    // index of its block, from 0
	Role   Role
	Rows   int // of a stack: of all its matrices, one after the other
	Cols   int
	Count  int // matrices in the tensor: the experts of a mixture, else 1
}

// Last reports whether the module is the last of its sub-block, whose output is added to the residual
// stream.
func (m Module) Last() bool { return m.Role.Last() }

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

// Branch is a part of a block: it reads the residual stream through a norm, and its output is added
// to the residual stream. The branches of a block that have the same Sub form one sub-block, which
// is dropped as a whole.
type Branch struct {
	Name    string // of the unit that drops it: model.layers.0.mlp or blk.0.ffn
	Block   int
	Sub     Sub
	Norm    string // name of the norm before it, without ".weight"; "" for none
	After   string // name of the norm of its output; "" for none
	Modules []Module
	// QNorm and KNorm are the names of the norms of the heads of queries and keys; "" for none.
	QNorm, KNorm string
	Kind         BranchKind
	// Tensors are the small tensors that a branch of its kind has beside norms and modules.
	Tensors []TensorSpec
	// KeysFrom names the earlier attention whose keys and values this one reads; "": it has its
	// own.
	KeysFrom string
	// Two branches in a row may run side by side: both read the same residual stream, and the sum
	// of their outputs passes the norm After of the second. Beside names the norm that each output
	// passes before that sum; "": the branch runs alone.
	Beside string
	// Scale names the tensor of one number that multiplies the residual stream after the branch; ""
	// for none.
	Scale string
}

// BranchKind says what a branch computes.
type BranchKind int

// The kinds of branches.
const (
	KindPlain    BranchKind = iota // attention or an MLP, by its Sub
	KindExperts                    // stacks of gated MLPs, then perhaps one that all tokens share
	KindDeltaNet                   // see DeltaNet
	KindPerLayer                   // a gated MLP whose "up" is an embedding of the token for this block
)

// Roles lists the linear modules of a sub-block in forward order.
func (c Config) Roles(sub Sub) []Role {
	switch {
	case sub == Attention && c.FusedQKV:
		return []Role{QKV, O}
	case sub == Attention && c.SeparateGate:
		return []Role{Q, K, V, OutputGate, O}
	case sub == MLP && c.FusedGateUp:
		return []Role{GateUp, Down}
	case sub == MLP && c.Ungated:
		return []Role{Up, Down}
	}
	return sub.Roles()
}

// SubBlock returns the name of a sub-block, such as model.layers.0.mlp or blk.0.ffn.
func (c Config) SubBlock(block int, sub Sub) string { return c.name(block, ggmlSubs[sub]) }

// Branches lists the branches of all blocks in forward order, without those that the model lacks.
func (c Config) Branches() (all []Branch) {
	for b := range c.Layers {
		all = append(all, c.branchesOf(b)...)
	}
	return all
}

// branchesOf lists the branches that a block has.
func (c Config) branchesOf(b int) []Branch {
	if c.Listed() {
		return nil
	}
	return slices.DeleteFunc(c.family().block(c, b), func(br Branch) bool { return !c.Has(b, br.Sub) })
}

// Modules lists the linear modules of all blocks, in the order of [Config.Matrices]. It excludes the
// embedding and the head.
func (c Config) Modules() []Module {
	if c.table == nil {
		return c.BranchModules()
	}
	return slices.DeleteFunc(c.Matrices(), func(m Module) bool { return !c.Inside(m) })
}

// BranchModules lists the modules that the engine computes, in forward order: unlike
// [Config.Modules], without the [Config.Idle] ones. Of a [Config.Listed] model it lists all.
func (c Config) BranchModules() (all []Module) {
	if c.Listed() {
		return c.Modules()
	}
	for _, br := range c.Branches() {
		all = append(all, br.Modules...)
	}
	return all
}

// Inside reports whether a matrix is in a block, and not the embedding, the head or another outside
// the blocks.
func (c Config) Inside(m Module) bool { return m.Block >= 0 && m.Block < c.Layers }

// EmbeddingUnit returns the name of the embeddings of tokens, which are also the head if the two are
// tied.
func (c Config) EmbeddingUnit() string { return c.unit(-1, ggmlEmbedding) }

// HeadUnit returns the name of the unit that is multiplied by the last hidden state: the head or,
// if it has no weights of its own, the embeddings.
func (c Config) HeadUnit() string {
	if c.TieEmbeddings {
		return c.EmbeddingUnit()
	}
	return c.OwnHeadUnit()
}

// OwnHeadUnit returns the name of a head with weights of its own, which the model need not have.
func (c Config) OwnHeadUnit() string { return c.unit(-1, ggmlHead) }

// Matrices lists the matrices that can have a level: the linear modules and, without a role, the
// embedding and an untied head. An embedding that is only looked up has block -1, because it has no
// input to calibrate with. The matrix that is multiplied by the last hidden state has the number of
// blocks as its block. They are in the order of [Config.Tensors].
func (c Config) Matrices() []Module {
	if c.table != nil {
		return c.tableMatrices()
	}
	outside := func(name, tensor string, block int) Module {
		return Module{Name: name, Tensor: tensor + weightSuffix, Input: name, Block: block, Rows: c.Vocab, Cols: c.Hidden, Count: 1}
	}
	embedding := outside(c.EmbeddingUnit(), ggmlEmbedding, -1)
	if c.TieEmbeddings {
		embedding.Block = c.Layers
	}
	all := append([]Module{embedding}, c.Modules()...)
	if !c.TieEmbeddings {
		all = append(all, outside(c.HeadUnit(), ggmlHead, c.Layers))
	}
	return all
}

// SubBlocks lists the sub-blocks of a model in forward order.
func (c Config) SubBlocks() []string {
	var names []string
	for _, br := range c.Branches() {
		names = append(names, br.Name)
	}
	return slices.Compact(names)
}

// Shape returns the shape of the matrix of a role in a block of the given width.
func (c Config) Shape(r Role, w Width) (rows, cols int) {
	inner := w.FFN
	switch r {
	case GateUp:
		inner = 2 * w.FFN
	case Q, OutputGate, O:
		inner = w.Heads * c.HeadDim
	case K, V:
		inner = w.KVHeads * c.HeadDim
	case QKV:
		inner = (w.Heads + 2*w.KVHeads) * c.HeadDim
	}
	if r.Last() {
		return c.Hidden, inner
	}
	return inner, c.Hidden
}

// HasBias reports whether modules of a role add a bias.
func (c Config) HasBias(r Role) bool {
	switch r {
	case O:
		return c.OutBias
	case Q, K, V, QKV:
		return c.QKVBias
	}
	return c.MLPBias
}

// AddsNothing reports whether a sub-block adds nothing to the residual stream because a module on
// its only path is dropped. A dropped module still adds its bias.
func (c Config) AddsNothing(sub Sub, dropped func(Role) bool) bool {
	if sub == MLP {
		return !c.MLPBias && (!c.Ungated && dropped(Gate) || dropped(Up) || dropped(GateUp) || dropped(Down))
	}
	if c.FusedQKV {
		return !c.OutBias && (dropped(O) || !c.QKVBias && dropped(QKV))
	}
	return !c.OutBias && (dropped(O) || !c.QKVBias && dropped(V))
}

// Silent reports whether a branch adds nothing to the residual stream because a module on its only path
// is dropped, by its name.
func (c Config) Silent(br Branch, dropped func(module string) bool) bool {
	return c.AddsNothing(br.Sub, func(r Role) bool {
		return slices.ContainsFunc(br.Modules, func(m Module) bool { return m.Role == r && dropped(m.Name) })
	})
}

// Has reports whether a block has a sub-block.
func (c Config) Has(block int, sub Sub) bool { return c.Absent == nil || !c.Absent[2*block+int(sub)] }
