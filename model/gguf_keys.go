package model

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// idleKeys lists the keys of an architecture, without its name, that do not change what the models
// of this package compute; those that end in a dot or an underscore stand for all that begin so.
// They are the ones that llama.cpp's and Ollama's converters write for text, and that llama.cpp
// reads for other architectures, pictures, classifiers or experts only. An unknown key may be a new
// part of the arithmetic.
var idleKeys = []string{
	"vocab_size", "vocab_size_unpadded", "tensor_data_layout",
	"attention.layer_norm_epsilon", "attention.layer_norm_rms_epsilon", "attention.group_norm_epsilon", "attention.head_dim",
	"embedding_length_out", "pooling_type", "classifier.", "classifier_", "decision.", "dense_",
	"expert_", "experts_per_group", "norm_top_k_prob", "interleave_moe_layer_step", "leading_dense_block_count", "moe_",
	"rope.dimension_sections", "rope.mrope_section", "rope.section_order", "rope.scaling.finetuned", "rope.scaling.original_context_length", "rope.scaling.alpha",
	"rope.scaling.yarn_", "rope.scaling.beta_", "rope.scaling.extrapolation_factor",
	"vision.", "mm.",
}

// idle reports whether a key has no effect by its name.
func idle(key string) bool {
	return slices.ContainsFunc(idleKeys, func(known string) bool {
		return key == known || strings.HasPrefix(key, known) && strings.ContainsRune("._", rune(known[len(known)-1]))
	})
}

// checkKeys returns an error that names the first key that may change the arithmetic and that
// nothing has read.
func (m *ggufMeta) checkKeys() error {
	for _, entry := range m.g.Metadata {
		key, own := strings.CutPrefix(entry.Key, m.prefix)
		// Such keys describe a rotation of inputs, of which one kind is known.
		rotated := strings.HasPrefix(entry.Key, "prism.") && !slices.Contains(knownRotationKeys, strings.TrimPrefix(entry.Key, RotationKeys))
		if rotated || own && !m.read[key] && !idle(key) && !m.off(key) {
			return fault.Unsupported("metadata key %s, which changes what the model computes", entry.Key)
		}
	}
	return nil
}

// off reports whether the value of a key says that what it is about is not used: 0, and for factors
// also 1.
func (m *ggufMeta) off(key string) bool {
	name := m.prefix + key
	if key == "attention.causal" {
		return m.g.Bool(name, false)
	}
	x, err := m.g.Float(name, 0)
	factor := strings.HasSuffix(key, "scale") || strings.HasSuffix(key, "factor")
	return err == nil && (x == 0 || x == 1 && factor)
}
