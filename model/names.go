package model

import (
	"cmp"
	"fmt"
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
		Q: "attn_q", K: "attn_k", V: "attn_v", QKV: "attn_qkv", O: "attn_output",
		Gate: "ffn_gate", Up: "ffn_up", Down: "ffn_down",
	}
	ggmlSubs  = [...]string{Attention: "attn", MLP: "ffn"}
	ggmlNorms = [...]string{Attention: "attn_norm", MLP: "ffn_norm"}
	ggmlAfter = [...]string{Attention: "post_attention_norm", MLP: "post_ffw_norm"}
)

// names are what a naming calls the parts that ggml calls otherwise.
type names struct {
	inside, outside map[string]string // parts in a block, and outside the blocks
	block           string            // format of the prefix that names in a block have
}

// ggml names all parts as GGUF files do.
var ggml = names{block: "blk.%d."}

// of returns the name of a part, in a block or, with a negative number, outside the blocks.
func (n *names) of(block int, part string) string {
	if block < 0 {
		return cmp.Or(n.outside[part], part)
	}
	return fmt.Sprintf(n.block, block) + cmp.Or(n.inside[part], part)
}

// toGGML returns ggml's name of a tensor with a name of this naming, or "".
func (n *names) toGGML(name string) string {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 {
		return ""
	}
	part, kind, parts, prefix := name[:dot], name[dot:], n.outside, ""
	before, _, _ := strings.Cut(n.block, "%d")
	if rest, ok := strings.CutPrefix(part, before); ok {
		number, in, _ := strings.Cut(rest, ".")
		part, parts, prefix = in, n.inside, "blk."+number+"."
	}
	for from, to := range parts {
		if to == part {
			return prefix + from + kind
		}
	}
	return ""
}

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
	if c.Listed() {
		return ggml.of(block, part)
	}
	return c.family().names.of(block, part)
}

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
	_, part, _, _ := splitTensor(GGUFName(strings.TrimSuffix(name, weightSuffix) + weightSuffix))
	return part
}
