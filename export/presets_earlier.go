package export

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/model/gguf"
)

// EarlierPresetExcess returns the bytes by which releases up to 624e9e46 overestimated a preset of
// llama.cpp for a model. It is negative if they underestimated it, and 0 for any other name. Runs
// store a size and not the preset's name, so this is how a run that such a release began is
// recognized.
func EarlierPresetExcess(c model.Config, name string) (bytes int64) {
	at := slices.IndexFunc(presets, func(p preset) bool { return p.name == name })
	if at < 0 {
		return 0
	}
	for _, m := range placedMatrices(c) {
		size := func(t packed.GGMLType) int64 { return gguf.Padded(fitting(t, m.Cols).Bytes(m.Rows, m.Cols)) }
		bytes += size(presets[at].chooseEarlier(c, m.Module)) - size(presets[at].choose(m))
	}
	return bytes
}

// earlierKinds has the kinds of matrices that those releases knew.
var earlierKinds = map[string]matrixKind{
	"attn_q": attnQ, "attn_k": attnK, "attn_v": attnV, "attn_output": attnOutput,
	"ffn_gate": ffnGate, "ffn_up": ffnUp, "ffn_down": ffnDown,
}

// earlierQKV has the types that those releases gave attn_qkv instead of a preset's base type.
var earlierQKV = map[string]packed.GGMLType{
	"IQ3_M": packed.Q4K, "Q3_K_M": packed.Q4K, "Q3_K_L": packed.Q4K, "Q4_K_M": packed.Q5K, "Q5_K_M": packed.Q6K,
}

// chooseEarlier is [preset.choose] as those releases had it: every rule went by the block.
func (p preset) chooseEarlier(c model.Config, m model.Module) packed.GGMLType {
	name := strings.TrimSuffix(strings.TrimSuffix(model.Kind(m.Tensor), "_exps"), "_shexp")
	if t, ok := earlierQKV[p.name]; ok && name == "attn_qkv" {
		return t
	}
	kind := earlierKinds[name]
	if m.Block == c.Layers {
		kind = outputHead
	} else if m.Block < 0 {
		kind = tokenEmbedding
	}
	return p.choose(placedMatrix{
		Module: m, kind: kind, ordinal: m.Block, index: m.Block, count: c.Layers,
		sharing: c.Heads / max(1, c.KVHeads), experts: c.Experts.Count, is70B: c.Layers == 80,
	})
}
