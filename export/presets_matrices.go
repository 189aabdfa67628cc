package export

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// matrixKind is one of the classes into which llama-quantize sorts matrices by their names.
type matrixKind int

const (
	otherMatrix matrixKind = iota
	outputHead             // This includes embeddings that are tied to the head.
	tokenEmbedding
	attnQ
	attnK
	attnV // This includes every matrix that computes values together with something else.
	attnOutput
	ffnGate
	ffnUp
	ffnDown
)

// kindsByName gives a tensor the kind of the first row whose text occurs in its name.
var kindsByName = []struct {
	text string
	kind matrixKind
}{
	{"attn_qkv.weight", attnV}, {"attn_qkv_gate.weight", attnV}, {"attn_kv_b.weight", attnV}, {"attn_v.weight", attnV},
	{"attn_k.weight", attnK}, {"attn_q.weight", attnQ}, {"attn_output.weight", attnOutput},
	{"ffn_up", ffnUp}, {"ffn_gate", ffnGate}, {"ffn_down", ffnDown},
}

// placedMatrix is a matrix with all that llama-quantize's rules ask about it and about its model.
type placedMatrix struct {
	model.Module
	kind    matrixKind
	ordinal int // It is the number of matrices of its kind before it.
	// The rules take the matrix for number index of count. That is its block among all blocks only if
	// every block has one matrix of its kind.
	index, count int

	sharing       int // query heads for each KV head
	experts       int
	is70B, falcon bool
}

// placedMatrices returns the matrices of a model in the order in which llama-quantize visits them.
func placedMatrices(c model.Config) []placedMatrix {
	matrices := c.Matrices()
	slices.SortFunc(matrices, func(a, b model.Module) int {
		return cmp.Or(cmp.Compare(a.Block, b.Block), cmp.Compare(a.Tensor, b.Tensor))
	})
	placed, seen := make([]placedMatrix, len(matrices)), map[matrixKind]int{}
	for i, m := range matrices {
		kind := kindOf(c, m)
		placed[i] = placedMatrix{
			Module: m, kind: kind, ordinal: seen[kind], index: seen[kind], count: c.Layers,
			sharing: c.FirstSharing(), experts: c.Experts.Count, is70B: is70B(c), falcon: c.GGUFArch() == "falcon",
		}
		seen[kind]++
	}
	for i, m := range placed {
		if m.kind == attnV {
			placed[i].count = seen[attnV]
		} else if m.experts > 1 {
			placed[i].index = m.Block
		}
	}
	return placed
}

func kindOf(c model.Config, m model.Module) matrixKind {
	embedding := m.Tensor == "token_embd.weight" || m.Tensor == model.PerLayerEmbedding
	switch {
	case m.Tensor == "output.weight" || embedding && c.TieEmbeddings:
		return outputHead
	case embedding:
		return tokenEmbedding
	}
	for _, row := range kindsByName {
		if strings.Contains(m.Tensor, row.text) {
			return row.kind
		}
	}
	return otherMatrix
}

// is70B reports whether llama.cpp calls a model 70B, which it decides by architecture and depth.
func is70B(c model.Config) bool {
	switch c.GGUFArch() {
	case "llama":
		return c.Layers == 80 && c.FirstSharing() > 1 && c.Experts.Count != 8
	case "qwen2", "olmo", model.GGUFDeci:
		return c.Layers == 80
	case "jais2":
		return c.Layers == 68
	}
	return false
}
