package model

import (
	"bytes"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// unread lists the ends of names of tensors that a folder may hold although nothing reads them: the
// result is the same without them. Any other tensor that the configuration does not require gets a
// warning or an error: see [Checkpoint.leaveOutExtras].
var unread = []string{
	".rotary_emb.inv_freq",            // follow from the configuration; old versions of transformers stored them
	".attn.bias", ".attn.masked_bias", // GPT-2's causal masks
	// How activations were rounded, see [Checkpoint.RoundedInputs].
	".input_scale", ".input_global_scale", ".input_zero_point", ".output_scale", ".output_zero_point",
}

// unreadGGUF is like [unread] for the names in GGUF files. Unlike llama.cpp's "rope_freqs", which
// change the computation, the others only repeat the metadata.
var unreadGGUF = []string{".attn_rot_embd.weight", ".attn_rot_embd"}

// endsInAny reports whether a name ends in one of a list.
func endsInAny(name string, ends []string) bool {
	return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(name, end) })
}

// oddTensors returns the error for tensors that are no part of the model, if there are any.
func (c *Checkpoint) oddTensors(odd []string) error {
	if len(odd) == 0 {
		return nil
	}
	more := ""
	if len(odd) > 1 {
		more = " and others"
	}
	return fault.Unsupported("tensor %s%s: paretopress does not implement this part of architecture %s, and leaving it out would change the model", slices.Min(odd), more, c.config.Arch)
}

// placeholder reports whether a tensor belongs to a sub-block that the model lacks, for which
// llama.cpp's architecture deci needs tensors all the same.
func (c *Checkpoint) placeholder(name string) bool {
	for b := range len(c.config.Absent) / 2 {
		for _, sub := range Subs {
			if !c.config.Has(b, sub) && (strings.HasPrefix(name, c.config.SubBlock(b, sub)+".") || name == c.config.name(b, ggmlNorms[sub])+".weight") {
				return true
			}
		}
	}
	return false
}

// decideHead decides whether the head is the embedding. If the files have both, their weights
// count and not tie_word_embeddings, as in transformers 5 and llama.cpp's converter. If they have
// only one of them, a tied model uses it for both.
func (c *Checkpoint) decideHead() {
	first, last := c.config.FolderTensor(ggmlEmbedding+weightSuffix).Name, Head+weightSuffix
	embedding, head := c.tensors[first], c.tensors[last]
	switch {
	case !c.config.TieEmbeddings || head.Name == "":
	case embedding.Name == "":
		head.Name = first
		c.tensors[first] = head
		delete(c.tensors, last)
	default:
		c.config.TieEmbeddings = embedding.equal(head)
	}
}

// equal reports whether two tensors have the same values. It stops at the first difference.
func (t Tensor) equal(other Tensor) bool {
	if !slices.Equal(t.Shape, other.Shape) || !t.decodable() || !other.decodable() {
		return false
	}
	if t.kind == other.kind && t.compressed == nil && other.compressed == nil {
		return bytes.Equal(t.data, other.data)
	}
	a, b := make([]float32, t.Cols()), make([]float32, t.Cols())
	for r := range t.Rows() {
		t.DecodeRows(r, 1, a)
		other.DecodeRows(r, 1, b)
		if !slices.Equal(a, b) {
			return false
		}
	}
	return true
}
