package export

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
)

// Preset is a mixture of types that llama-quantize gives a model.
type Preset struct {
	Name  string                     // as llama-quantize names it, such as Q4_K_M
	Types map[string]packed.GGMLType // by the name of the matrix
}

// Presets returns llama-quantize's presets of K-quants, of IQ types and Q8_0 for a model, from the
// smallest types to the largest. They follow ggml-org/llama.cpp b9222 (src/llama-quant.cpp), with an
// importance matrix.
func Presets(c model.Config) []Preset {
	var out []Preset
	matrices := placedMatrices(c)
	for _, p := range presets {
		types := map[string]packed.GGMLType{}
		for _, m := range matrices {
			types[m.Name] = fitting(p.choose(m), m.Cols)
		}
		out = append(out, Preset{p.name, types})
	}
	return out
}

// IsPreset reports whether [Presets] has a preset of this name.
func IsPreset(name string) bool {
	return slices.ContainsFunc(presets, func(p preset) bool { return p.name == name })
}

// PresetBytes returns the size of the GGUF file that a preset makes of a model, or of the weights
// that one of [MLXPresets] makes.
func PresetBytes(ck *model.Checkpoint, name string) (int64, error) {
	if slices.Contains(MLXPresets, name) {
		sizes, err := MLXBytes(ck)
		if err != nil {
			return 0, err
		}
		_, bytes := sizes.Preset(name)
		return bytes, nil
	}
	sizes, err := GGUFBytes(ck, nil, GGUFOptions{})
	if err != nil {
		return 0, err
	}
	all := Presets(ck.Config())
	at := slices.IndexFunc(all, func(p Preset) bool { return p.Name == name })
	if at < 0 {
		return 0, fmt.Errorf("export: llama.cpp has no preset %s", name)
	}
	sum := sizes.Fixed
	for unit, t := range all[at].Types {
		n, err := sizes.Unit(unit, t)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// preset says which types a preset has beside its own.
type preset struct {
	name      string
	base      packed.GGMLType
	of        rules           // A kind of matrix without a rule has the base type.
	falcon    rules           // These replace the others in the architecture falcon.
	head      packed.GGMLType // 0: Q6_K
	embedding packed.GGMLType // if it is not the head; 0: base
	low       bool            // whether value projections of a 70B model are like others
}

// rules has a chooser for each of some kinds of matrices.
type rules map[matrixKind]chooser

// chooser returns the type of a matrix.
type chooser func(m placedMatrix) packed.GGMLType

var presets = []preset{
	lowest("IQ1_S", packed.IQ1S, packed.Q2K, packed.IQ2XXS),
	lowest("IQ1_M", packed.IQ1M, packed.Q2K, packed.IQ2XXS),
	lowest("IQ2_XXS", packed.IQ2XXS, packed.Q2K, packed.IQ2XXS),
	lowest("IQ2_XS", packed.IQ2XS, packed.Q2K, packed.IQ2XS),
	lowest("IQ2_S", packed.IQ2XS, packed.IQ3S, packed.IQ3S),
	lowest("IQ2_M", packed.IQ2S, packed.IQ3S, packed.IQ3S),
	{name: "Q2_K", base: packed.Q2K, of: rules{
		attnV: grouped(packed.Q4K, packed.Q3K), attnOutput: always(packed.Q3K), ffnDown: always(packed.Q3K),
	}, falcon: rules{attnOutput: always(packed.Q2K)}},
	{name: "IQ3_XXS", base: packed.IQ3XXS, head: packed.Q5K, embedding: packed.IQ3S, of: rules{
		attnQ: always(packed.IQ2S), attnK: always(packed.IQ2S), attnV: grouped(packed.Q4K, packed.IQ3XXS),
		attnOutput: always(packed.IQ3S),
	}, falcon: rules{attnOutput: always(packed.IQ3XXS)}},
	{name: "IQ3_XS", base: packed.IQ3S, of: rules{
		attnQ: always(packed.IQ3XXS), attnK: always(packed.IQ3XXS), attnV: grouped(packed.Q4K, packed.IQ3S),
		ffnGate: middle(packed.IQ3XXS, packed.IQ3S), ffnUp: middle(packed.IQ3XXS, packed.IQ3S),
	}},
	{name: "Q3_K_S", base: packed.Q3K},
	{name: "IQ3_S", base: packed.IQ3S, of: rules{attnV: grouped(packed.Q4K, packed.IQ3S)}},
	{name: "IQ3_M", base: packed.IQ3S, of: rules{
		attnV: always(packed.Q4K), attnOutput: always(packed.Q4K), ffnDown: share(8, packed.Q4K, always(packed.IQ3S)),
	}, falcon: rules{attnOutput: always(packed.IQ3S)}},
	{name: "Q3_K_M", base: packed.Q3K, of: rules{
		attnV: first(2, packed.Q5K, packed.Q4K), attnOutput: always(packed.Q4K),
		ffnDown: share(16, packed.Q5K, always(packed.Q4K)),
	}, falcon: rules{attnOutput: always(packed.Q3K), ffnDown: share(16, packed.Q5K, spread(packed.Q4K, packed.Q3K))}},
	{name: "Q3_K_L", base: packed.Q3K, of: rules{
		attnV: always(packed.Q5K), attnOutput: always(packed.Q5K), ffnDown: always(packed.Q5K),
	}, falcon: rules{attnOutput: always(packed.Q4K), ffnDown: always(packed.Q4K)}},
	{name: "IQ4_XS", base: packed.IQ4XS, of: rules{attnV: grouped(packed.Q5K, packed.IQ4XS)}},
	{name: "IQ4_NL", base: packed.IQ4NL, of: rules{attnV: grouped(packed.Q5K, packed.IQ4NL)}},
	{name: "Q4_K_S", base: packed.Q4K, of: rules{
		attnV: first(4, packed.Q5K, packed.Q4K), ffnDown: share(8, packed.Q5K, always(packed.Q4K)),
	}, falcon: rules{ffnDown: always(packed.Q4K)}},
	{name: "Q4_K_M", base: packed.Q4K, of: rules{
		attnV: spread(packed.Q6K, packed.Q4K), ffnDown: spread(packed.Q6K, packed.Q4K),
	}, falcon: rules{ffnDown: share(16, packed.Q6K, spread(packed.Q5K, packed.Q4K))}},
	{name: "Q5_K_S", base: packed.Q5K},
	{name: "Q5_K_M", base: packed.Q5K, of: rules{
		attnV: spread(packed.Q6K, packed.Q5K), ffnDown: spread(packed.Q6K, packed.Q5K),
	}},
	{name: "Q6_K", base: packed.Q6K},
	{name: "Q8_0", base: packed.Q8_0, head: packed.Q8_0},
}

// lowest returns a preset of two bits and less: the matrices that matter most have the type more,
// o_proj has the type out.
func lowest(name string, base, more, out packed.GGMLType) preset {
	// Unlike the other presets, these count down projections even where a block has several.
	early := func(m placedMatrix) bool { return m.ordinal < m.count/8 }
	return preset{name: name, base: base, head: packed.Q5K, embedding: more, low: true, of: rules{
		attnV: grouped(packed.Q4K, more), attnOutput: always(out), ffnDown: when(early, more, always(base)),
	}}
}

// always returns the same type for every block.
func always(t packed.GGMLType) chooser {
	return func(placedMatrix) packed.GGMLType { return t }
}

// when returns the type then for the matrices of which a condition holds, and asks rest otherwise.
func when(holds func(m placedMatrix) bool, then packed.GGMLType, rest chooser) chooser {
	return func(m placedMatrix) packed.GGMLType {
		if holds(m) {
			return then
		}
		return rest(m)
	}
}

// grouped returns the type few if at least four query heads share a value head, else many.
func grouped(few, many packed.GGMLType) chooser {
	return when(func(m placedMatrix) bool { return m.sharing >= 4 }, few, always(many))
}

// first returns the type early for the first n matrices of a kind.
func first(n int, early, rest packed.GGMLType) chooser {
	return when(func(m placedMatrix) bool { return m.index < n }, early, always(rest))
}

// share returns the type early for the first of n parts of the blocks.
func share(n int, early packed.GGMLType, rest chooser) chooser {
	return when(func(m placedMatrix) bool { return m.index < m.count/n }, early, rest)
}

// spread returns the type more for the blocks that are favoured.
func spread(more, rest packed.GGMLType) chooser {
	return when(func(m placedMatrix) bool { return favoured(m.count, m.index) }, more, always(rest))
}

// middle returns the type rest for the outer blocks, less between them.
func middle(less, rest packed.GGMLType) chooser {
	return when(func(m placedMatrix) bool { return outer(m.count, m.index) }, rest, always(less))
}

// outer reports whether a block is in the first or the last eighth of the layers.
func outer(layers, block int) bool { return block < layers/8 || block >= 7*layers/8 }

// favoured reports whether the mixes of llama.cpp and of MLX give a block more bits: the outer
// blocks, and every third between them.
func favoured(layers, block int) bool { return outer(layers, block) || (block-layers/8)%3 == 2 }

// choose returns the type that the preset has for a matrix of any shape.
func (p preset) choose(m placedMatrix) packed.GGMLType {
	switch {
	case m.kind == outputHead && (m.falcon || m.Cols%p.base.Block() != 0):
		return packed.Q8_0
	case m.kind == outputHead:
		return cmp.Or(p.head, packed.Q6K)
	case m.kind == tokenEmbedding:
		return cmp.Or(p.embedding, p.base)
	}
	if own, ok := p.inMixture(m); ok {
		return own
	}
	t := p.base
	if choose := p.falcon[m.kind]; choose != nil && m.falcon {
		t = choose(m)
	} else if choose := p.of[m.kind]; choose != nil {
		t = choose(m)
	}
	if m.kind == attnV && m.is70B && !p.low && (t == packed.Q3K || t == packed.Q4K) {
		return packed.Q5K
	}
	return t
}

// inMixture returns the type that the preset has for a matrix because of the number of experts, if
// any. Most of these rules were made for Mixtral, which has eight.
func (p preset) inMixture(m placedMatrix) (_ packed.GGMLType, ok bool) {
	switch n := m.experts; {
	case p.low && (n >= 4 && m.kind == attnV || n == 8 && m.kind == attnK):
		return packed.Q4K, true
	case n != 8:
	case m.kind == attnV || m.kind == attnK:
		return packed.Q8_0, true
	case m.kind == attnOutput && (p.name == "Q3_K_L" || p.base == packed.Q6K || p.base == packed.Q8_0):
		return p.base, true
	case m.kind == attnOutput:
		return packed.Q5K, true
	case m.kind == ffnDown && p.name == "IQ3_M":
		return spread(packed.Q4K, p.base)(m), true
	}
	return 0, false
}

// fitting returns the type that takes the place of a type whose blocks do not divide the rows. Until
// early 2026, iq4_nl took the place of Q2_K and Q3_K as well, which has the same size as q4_0.
func fitting(t packed.GGMLType, cols int) packed.GGMLType {
	if cols%t.Block() == 0 {
		return t
	}
	switch t {
	case packed.Q2K, packed.Q3K:
		t = packed.Q4_0
	case packed.Q4K:
		t = packed.Q5_0
	case packed.Q5K:
		t = packed.Q5_1
	case packed.Q6K:
		t = packed.Q8_0
	default:
		t = packed.IQ4NL
	}
	if cols%t.Block() != 0 {
		return packed.F16
	}
	return t
}
