package model

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model/gguf"
)

// Factors is a low-rank change of a linear module (LoRA): Scale·B·A is added to its weights. In a
// stack of experts, each expert has its own A, and its own rows of B.
type Factors struct {
	Module           string // name of the unit
	Rows, Cols, Rank int
	Scale            float64   // α/r
	A, B             []float32 // Rank x Cols for each expert, and Rows x Rank, row-major
}

// Suffixes that GGUF files append to the name of a tensor for its factors.
const (
	GGUFFactorA = ".lora_a"
	GGUFFactorB = ".lora_b"
)

// Adapter reads a LoRA adapter for the model of a GGUF file, in the layout that llama.cpp loads
// with --lora: two matrices for each of some linear modules, and one α for all; α = 0 means a scale
// of 1. Factors are in the order of their modules' names, with rows in the model's order. Errors
// name the file, and the tensor if the model lacks it or has it in another shape; they match
// [ErrMalformed] or [ErrUnsupported] if the content is the cause.
func (c *Checkpoint) Adapter(path string) (factors []Factors, err error) {
	if err := c.open(); err != nil {
		return nil, err
	}
	f, err := mapFile(path)
	if err != nil {
		return nil, fmt.Errorf("model: adapter %w", err)
	}
	defer func() { err = errors.Join(err, f.release()) }()
	g, err := gguf.Parse(f.data)
	if err == nil {
		factors, err = c.factors(g)
	}
	if err != nil {
		return nil, fmt.Errorf("model: adapter %s: %w", path, err)
	}
	return factors, nil
}

// factors returns the factors in an adapter file.
func (c *Checkpoint) factors(g *gguf.File) ([]Factors, error) {
	arch := c.meta.String("general.architecture")
	for _, want := range [][2]string{{"general.type", "adapter"}, {"adapter.type", "lora"}, {"general.architecture", arch}} {
		have, err := g.String(want[0], "")
		if err != nil {
			return nil, err
		}
		if have != want[1] {
			return nil, fault.Malformed("%s is %q, want %q", want[0], have, want[1])
		}
	}
	alpha, err := g.Float("adapter.lora.alpha", 0)
	if err != nil {
		return nil, err
	}
	if math.IsNaN(alpha) || math.IsInf(alpha, 0) {
		return nil, fault.Malformed("adapter.lora.alpha is %v", alpha)
	}
	pairs := map[string][2]Tensor{}
	for _, t := range ggufWeights(g) {
		name, b := strings.CutSuffix(t.Name, GGUFFactorB)
		name, a := strings.CutSuffix(name, GGUFFactorA)
		if a == b || len(t.Shape) < 2 {
			return nil, fault.Unsupported("tensor %s of shape %v (want matrices with names that end with %s or %s)", t.Name, t.Shape, GGUFFactorA, GGUFFactorB)
		}
		pair, at := pairs[name], 0
		if b {
			at = 1
		}
		pair[at] = t
		pairs[name] = pair
	}
	var all []Factors
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		f, err := c.pair(name, pairs[name])
		if err != nil {
			return nil, err
		}
		f.Scale = 1
		if alpha != 0 {
			f.Scale = alpha / float64(f.Rank)
		}
		all = append(all, f)
	}
	return all, nil
}

// pair decodes the factors of a tensor of the model.
func (c *Checkpoint) pair(name string, p [2]Tensor) (Factors, error) {
	a, b := p[0], p[1]
	if a.Name == "" || b.Name == "" {
		return Factors{}, fault.Malformed("tensor %s has only one of its two LoRA factors", name)
	}
	modules := c.config.Modules()
	at := slices.IndexFunc(modules, func(m Module) bool { return m.Tensor == name })
	if at < 0 {
		return Factors{}, fault.Malformed("tensor %s is not a linear module of the model", name)
	}
	m, base := modules[at], c.tensors[WeightOf(modules[at].Name)]
	f := Factors{Module: m.Name, Rows: m.Rows, Cols: m.Cols, Rank: b.Cols()}
	wantA, wantB := m, m
	wantA.Rows, wantB.Cols = m.Count*f.Rank, f.Rank
	if f.Rank < 1 || f.Rank > min(f.Rows, f.Cols) || !slices.Equal(a.Shape, wantA.Shape()) || !slices.Equal(b.Shape, wantB.Shape()) {
		return f, fault.Malformed("the factors of tensor %s have shapes %v and %v, the tensor %v", name, a.Shape, b.Shape, base.Shape)
	}
	for _, t := range p {
		if err := t.Check(); err != nil {
			return f, err
		}
	}
	b.pairs = base.pairs // rows of queries and keys are in the same order as in the model
	f.A, f.B = Decode(a.Weights()).Data, Decode(b.Weights()).Data
	return f, nil
}
