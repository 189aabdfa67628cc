package model

import (
	"fmt"
	"strings"
)

// Names of the units outside the blocks in the Llama family. Other families have ggml's names: see
// [IsEmbedding] and [IsHead].
const (
	Embedding = "model.embed_tokens" // also the head if the two are tied
	Head      = "lm_head"
)

// Sub is one of the two sub-blocks of a transformer block.
type Sub int

// The sub-blocks, in forward order.
const (
	Attention Sub = iota
	MLP
)

// Subs lists the sub-blocks of a block in forward order.
var Subs = [...]Sub{Attention, MLP}

// String returns the sub-block's part of a Hugging Face name.
func (s Sub) String() string { return [...]string{"self_attn", "mlp"}[s] }

// Norm returns the name, in its block, of the norm whose output the sub-block reads.
func (s Sub) Norm() string { return [...]string{"input_layernorm", "post_attention_layernorm"}[s] }

// Role is the function of a linear module in its sub-block. In the Llama family it is the last
// element of its Hugging Face name.
type Role string

// The roles of linear modules.
const (
	Q    Role = "q_proj"
	K    Role = "k_proj"
	V    Role = "v_proj"
	QKV  Role = "qkv_proj" // queries, keys and values in one matrix, rows after rows
	O    Role = "o_proj"
	Gate Role = "gate_proj"
	Up   Role = "up_proj"
	Down Role = "down_proj"

	GateUp     Role = "gate_up_proj" // all rows of the gate, and then those of up
	OutputGate Role = "output_gate"  // gates of the output of the heads
)

// Inputs lists the linear modules of a sub-block in forward order, grouped by their input. Runtimes
// such as vLLM merge each group into one matrix.
func (s Sub) Inputs() [][]Role { return inputs[s] }

var inputs = [...][][]Role{{{Q, K, V}, {O}}, {{Gate, Up}, {Down}}}

// Roles lists the linear modules of a sub-block of the Llama family in forward order.
// [Config.Modules] lists the modules of any model.
func (s Sub) Roles() []Role { return roles[s] }

var roles = [...][]Role{{Q, K, V, O}, {Gate, Up, Down}}

// Sub returns the sub-block that modules of the role belong to.
func (r Role) Sub() Sub {
	switch r {
	case Gate, Up, GateUp, Down:
		return MLP
	}
	return Attention
}

// Last reports whether the role is the last of its sub-block, whose output is added to the residual
// stream. The heads or channels of the sub-block are the columns of its matrix; in the matrices of
// all other roles they are the rows.
func (r Role) Last() bool { return r == O || r == Down }

// SubBlock returns the name of a sub-block of the Llama family, such as model.layers.0.mlp.
func SubBlock(block int, sub Sub) string { return fmt.Sprintf("model.layers.%d.%v", block, sub) }

// IsSubBlock reports whether unit names a sub-block.
func IsSubBlock(unit string) bool {
	return IsMLP(unit) || strings.HasSuffix(unit, "."+Attention.String()) || strings.HasSuffix(unit, "."+ggmlSubs[Attention])
}

// IsMLP reports whether unit names an MLP.
func IsMLP(unit string) bool {
	return strings.HasSuffix(unit, "."+MLP.String()) || strings.HasSuffix(unit, "."+ggmlSubs[MLP])
}

// IsEmbedding reports whether unit names the token embeddings.
func IsEmbedding(unit string) bool {
	return unit == Embedding || strings.TrimSuffix(unit, weightSuffix) == ggmlEmbedding
}

// IsHead reports whether unit names an untied head.
func IsHead(unit string) bool {
	return unit == Head || strings.TrimSuffix(unit, weightSuffix) == ggmlHead
}

// SubOf returns the kind of a sub-block, given its name.
func SubOf(unit string) Sub {
	if IsMLP(unit) {
		return MLP
	}
	return Attention
}

// Split returns the name of the sub-block of a linear module, and its role there.
func Split(module string) (sub string, role Role) {
	module = strings.TrimSuffix(module, weightSuffix)
	at := max(strings.LastIndexByte(module, '.'), 0)
	block, part := module[:at], strings.TrimPrefix(module[at:], ".")
	for role, name := range ggmlRoles {
		if part == name {
			return block + "." + ggmlSubs[role.Sub()], role
		}
	}
	return block, Role(part)
}

// IsInBlock reports whether a matrix belongs to a block, and is neither embedding nor head.
func IsInBlock(name string) bool { return !IsEmbedding(name) && !IsHead(name) }
