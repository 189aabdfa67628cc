package model

import (
	"cmp"
	"path"
	"strconv"
	"strings"
)

// Units, and the tensors of a [Checkpoint], have Hugging Face's names in the Llama family. In all
// others they have ggml's, which mean the same in every architecture: the name of a sub-block that
// has no tensor of its own is blk.0.attn or blk.0.ffn.

// ggml's names of parts outside the blocks.
const (
	ggmlEmbedding = "token_embd"
	ggmlPositions = "position_embd"
	ggmlNorm      = "output_norm"
	ggmlHead      = "output"
)

// ggml's names of parts in a block.
var (
	ggmlRoles = map[Role]string{
		Q: "attn_q", K: "attn_k", V: "attn_v", QKV: "attn_qkv", O: "attn_output", OutputGate: "attn_gate",
		Gate: "ffn_gate", Up: "ffn_up", Down: "ffn_down",
	}
	ggmlSubs  = [...]string{Attention: "attn", MLP: "ffn"}
	ggmlNorms = [...]string{Attention: "attn_norm", MLP: "ffn_norm"}
	ggmlAfter = [...]string{Attention: "post_attention_norm", MLP: "post_ffw_norm"}
)

// names are what a naming calls the parts that ggml calls otherwise.
type names struct {
	block string            // precedes the number of a block
	parts map[string]string // by ggml's names
}

var (
	// ggml names all parts as GGUF files do.
	ggml = names{block: "blk."}
	// llamaNames are those of Llama's checkpoints.
	llamaNames = names{block: "model.layers.", parts: map[string]string{"attn": "self_attn", "ffn": "mlp"}}
)

func init() {
	for _, r := range llamaTensors {
		llamaNames.parts[r.gguf] = r.checkpoint
	}
}

// of returns the name of a part, in a block or, with a negative number, outside the blocks.
func (n *names) of(block int, part string) string {
	part = cmp.Or(n.parts[part], part)
	if block < 0 {
		return part
	}
	return n.block + strconv.Itoa(block) + "." + part
}

// toGGML returns ggml's name of a tensor with a name of this naming, or "".
func (n *names) toGGML(name string) string {
	kind, prefix := path.Ext(name), ""
	part := strings.TrimSuffix(name, kind)
	if rest, ok := strings.CutPrefix(part, n.block); ok {
		number, in, _ := strings.Cut(rest, ".")
		part, prefix = in, ggml.block+number+"."
	}
	for from, to := range n.parts {
		if to == part && kind != "" {
			return prefix + from + kind
		}
	}
	return ""
}

// Suffixes of the two tensors of a module or a norm.
const (
	weightSuffix = ".weight"
	biasSuffix   = ".bias"
)

// WeightOf returns the name of the tensor with a unit's weights.
func WeightOf(unit string) string { return strings.TrimSuffix(unit, weightSuffix) + weightSuffix }

// BiasOf returns the name of the tensor with a unit's bias, which the model need not have.
func BiasOf(unit string) string { return strings.TrimSuffix(unit, weightSuffix) + biasSuffix }

// splitTensor splits ggml's name of a tensor into its block, -1 for none, its part and what
// follows: ".weight" or ".bias".
func splitTensor(name string) (block int, part, kind string, ok bool) {
	block, part = -1, name
	if rest, in := strings.CutPrefix(name, "blk."); in {
		number, after, _ := strings.Cut(rest, ".")
		var err error
		if block, err = strconv.Atoi(number); err != nil || strconv.Itoa(block) != number || block < 0 {
			return 0, "", "", false
		}
		part = after
	}
	dot := strings.LastIndexByte(part, '.')
	if dot < 0 || part[dot:] != ".weight" && part[dot:] != ".bias" || strings.Contains(part[:dot], ".") {
		return 0, "", "", false
	}
	return block, part[:dot], part[dot:], true
}

// name returns what the model calls a part, given by ggml's name, in a block or, with a negative
// number, outside the blocks.
func (c Config) name(block int, part string) string {
	if c.LikeLlama() {
		return llamaNames.of(block, part)
	}
	return ggml.of(block, part)
}

// unit is like name for a matrix.
func (c Config) unit(block int, part string) string {
	if c.GGUFLayout() {
		part += weightSuffix
	}
	return c.name(block, part)
}

// LikeLlama reports whether the model's units and tensors have the names of Llama's checkpoints.
func (c Config) LikeLlama() bool { return c.table == nil && c.family().units == checkpointNames }

// GGUFLayout reports whether the model has the tensors of its GGUF file, whatever it was opened
// from: with the same names, types and order of rows, and with units that are named like their
// tensors. [Checkpoint.Parts] then describes that file. Only Llama, Mistral, Qwen2, Qwen3, GPT-2 and
// Gemma 3 have another layout. The layout does not limit what can be done with a model.
func (c Config) GGUFLayout() bool { return c.table != nil || c.family().units == tensorNames }

// LastNorm returns the name of the norm after the last block, without ".weight".
func (c Config) LastNorm() string { return c.name(-1, ggmlNorm) }

// BlockOf returns the number of the block that a part belongs to, by its name; false if it is in none.
func BlockOf(name string) (block int, ok bool) {
	InBlock(name, func(n int) int { block, ok = n, true; return n })
	return block, ok
}

// InBlock returns the name of a part of a block in another block, and the name of any other part
// as it is.
func InBlock(name string, block func(int) int) string {
	for _, prefix := range []string{"model.layers.", "blk."} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			number, part, _ := strings.Cut(rest, ".")
			if n, err := strconv.Atoi(number); err == nil {
				return prefix + strconv.Itoa(block(n)) + "." + part
			}
		}
	}
	return name
}

// PositionTensor returns the name of the embeddings of positions.
func (c Config) PositionTensor() string { return c.name(-1, ggmlPositions) + ".weight" }

// fromGGML returns what the model calls a tensor of a GGUF file, or "" if it is none of a part that
// models have.
func (c Config) fromGGML(name string) string {
	block, part, kind, ok := splitTensor(name)
	if !ok {
		return ""
	}
	return c.name(block, part) + kind
}

// GGUFName returns the name in GGUF files of a tensor of a [Checkpoint], or "" if it has none.
func GGUFName(name string) string {
	if own := llamaNames.toGGML(name); own != "" {
		return own
	}
	if _, _, _, ok := splitTensor(name); ok {
		return name
	}
	return ""
}

// Kind returns what llama.cpp calls the matrices of a kind, whatever their block, such as attn_v,
// ffn_down, token_embd or output, by the name of one as a unit or as a tensor. It is "" if llama.cpp
// has no name for it.
func Kind(name string) string {
	_, part, _, _ := splitTensor(GGUFName(WeightOf(name)))
	return part
}
