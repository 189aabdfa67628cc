package model

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// table lists the tensors of a model in the [Config.GGUFLayout], in the order of its file.
type table struct {
	tensors  []TensorSpec
	matrices []Module // those that can be quantized
	only     bool     // No family describes the model.
	first    Width    // heads of the first block, if no family describes the model
}

// Listed reports whether no family describes the model, so that it is known only by the list of its
// GGUF tensors and by some numbers of its metadata: see [OpenAny]. It then has no branches, the
// engine cannot compute it, and it can only be quantized.
func (c Config) Listed() bool { return c.table != nil && c.table.only }

// Structure returns the configuration, and whether the model's arithmetic is known, which is the
// opposite of [Config.Listed].
func (c Config) Structure() (_ Config, known bool) { return c, !c.Listed() }

// setTable gives the model of a family the table of its GGUF file.
func (c *Config) setTable(g *gguf.File) error {
	listing, err := listedConfig(g)
	if err == nil {
		c.table = &table{tensors: listing.table.tensors, matrices: listing.table.matrices}
	}
	return err
}

// tableMatrices returns the matrices of the table, with the roles and shapes that the branches give.
func (c Config) tableMatrices() []Module {
	known := map[string]Module{}
	for _, br := range c.Branches() {
		for _, m := range br.Modules {
			known[m.Name] = m
		}
	}
	all := slices.Clone(c.table.matrices)
	for i, m := range all {
		all[i] = cmp.Or(known[m.Name], m)
	}
	return all
}

// openListed opens a GGUF file as the list of its matrices. The checkpoint then owns the file.
// why says why it fits no family, and is the error if the file has no matrix.
func openListed(f *file, why error) (*Checkpoint, error) {
	return openParts(f, func(c *Checkpoint, g *gguf.File) (err error) {
		if c.config, err = listedConfig(g); err != nil {
			return err
		}
		if len(c.config.table.matrices) == 0 {
			return why
		}
		if f := ggufFamily(g); f != nil {
			c.lost = append(c.lost, fmt.Sprintf("the file does not fit the family %s (%v), so llama.cpp has to evaluate it, "+
				"and it can only be quantized", f.types[0], cause(why)))
		}
		c.tensors = byName(ggufWeights(g))
		c.prepare(&tokenizer.GGUF{File: g, Rows: c.config.Vocab})
		return nil
	})
}

// listedConfig lists the matrices of a GGUF file, and reads the numbers that people know a model
// by.
func listedConfig(g *gguf.File) (Config, error) {
	arch, err := g.String("general.architecture", "")
	if err != nil {
		return Config{}, err
	}
	number := func(key string) int { return most(g, arch+"."+key) }
	c := Config{
		Arch: arch, Hidden: number("embedding_length"), FFN: number("feed_forward_length"), MaxPositions: number("context_length"),
		Heads: number("attention.head_count"), KVHeads: number("attention.head_count_kv"), TieEmbeddings: true, table: &table{only: true},
	}
	c.table.first = Width{
		Heads: firstOf(g, arch+".attention.head_count"), KVHeads: firstOf(g, arch+".attention.head_count_kv"),
	}
	mixed := slices.ContainsFunc(g.Tensors, func(t gguf.Tensor) bool { return t.Type != packed.F32 && isMatrix(t) })
	for _, t := range g.Tensors {
		c.table.tensors = append(c.table.tensors, TensorSpec{t.Name, t.Shape})
		outside := t.Name == ggmlEmbedding+weightSuffix || t.Name == ggmlHead+weightSuffix
		// Who converts a model keeps in float32 what a runtime needs so, or what is too small to round.
		if !isMatrix(t) || t.Type == packed.F32 && mixed && !outside {
			continue
		}
		last := len(t.Shape) - 1
		m := Module{Name: t.Name, Tensor: t.Name, Input: t.Name, Block: -1, Rows: elements(t.Shape[:last]), Cols: t.Shape[last], Count: elements(t.Shape[:last-1])}
		if in := blockName.FindStringSubmatch(t.Name); in != nil {
			if m.Block, err = strconv.Atoi(in[1]); err != nil || m.Block >= maxLayers {
				return Config{}, fault.Malformed("tensor %s: want at most %d blocks", t.Name, maxLayers)
			}
			c.Layers = max(c.Layers, m.Block+1)
		}
		switch t.Name {
		case ggmlEmbedding + weightSuffix:
			c.Vocab = m.Rows
		case ggmlHead + weightSuffix:
			c.TieEmbeddings = false
		}
		c.table.matrices = append(c.table.matrices, m)
	}
	if c.Experts = ggufExperts(g, arch); len(c.ExpertOutputs()) == 0 { // some dense models have the keys too
		c.Experts = Experts{}
	}
	for i, m := range c.table.matrices {
		if m.Name == c.HeadUnit() { // its input is the last hidden state
			c.table.matrices[i].Block = c.Layers
		}
	}
	return c, nil
}

// blockName finds the number of a block in the name of a tensor.
var blockName = regexp.MustCompile(`(?:^|\.)blk\.(\d+)\.`)

// noMatrix matches names of tensors with rows and columns that are not rounded: norms, routers,
// convolutions, embeddings of positions, and small ones that steer a block. llama.cpp keeps them
// too.
var noMatrix = regexp.MustCompile(`norm|_gate_inp|tid2eid|conv[^.]*\.weight$|position_embd|pos_embd|rel_pos|attn_rel_b|token_types|patch_|codebook|code_embd` +
	`|altup|laurel|per_layer_model_proj|indexer\.[kq]_proj|time_mix_(first|lerp|decay|[wvag]\d)`)

// isMatrix reports whether a tensor is a matrix that can be rounded, or a stack of them.
func isMatrix(t gguf.Tensor) bool {
	n := len(t.Shape)
	return t.Type.Known() && strings.HasSuffix(t.Name, weightSuffix) && n >= 2 && t.Shape[n-2] > 1 && t.Shape[n-1] > 1 && !noMatrix.MatchString(t.Name)
}

// most returns a number of the metadata, of a list with a value for each block the largest. It is 0
// if there is none.
func most(g *gguf.File, key string) int {
	if !g.IsArray(key) {
		n, _ := g.Int(key, 0)
		return n
	}
	list, _ := g.Ints(key)
	return max(0, slices.Max(append(list, 0)))
}

// firstOf returns a number of the metadata, or the first of a list with a value for each block. It
// is 0 if there is none.
func firstOf(g *gguf.File, key string) int {
	if !g.IsArray(key) {
		return most(g, key)
	}
	list, _ := g.Ints(key)
	return append(list, 0)[0]
}

// FirstSharing returns the number of query heads that share a KV head in the first block, which is
// what llama-quantize takes for the whole model. It is 0 if that block has no KV heads, or if the
// GGUF file does not give their number.
func (c Config) FirstSharing() int {
	w := c.Width(0)
	if c.Listed() {
		w = c.table.first
	}
	if w.KVHeads <= 0 {
		return 0
	}
	return w.Heads / w.KVHeads
}
