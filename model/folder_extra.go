package model

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

var (
	// auxiliaryTensor matches the scales of a quantized KV cache and the buffers that follow from
	// config.json. They may be anywhere in the model.
	auxiliaryTensor = regexp.MustCompile(`\.(?:self_attn|attn|[qkv]_proj|attn_[qkv])\.(?:[qkv]|kv|prob)_(?:scale|zero_point)$|` +
		`\.[qkv]_bmm_quantizer\.|\.rotary_emb\w*\.|` +
		`\.(?:inv_freq|(?:cos|sin)_cached|masked_bias|(?:causal|attention)_mask|position_ids|embed_scale|_extra_state)$`)
	// computedTensor matches the tensors of the modules that compute the predictions: the decoder
	// layers, the embeddings, the final norm and the output head.
	computedTensor = regexp.MustCompile(`^(?:model\.|transformer\.)?(?:(?:layers|blk|h)\.\d+|embed_tokens\w*|per_layer_\w+|` +
		`norm|lm_head|wte|wpe|ln_f|token_embd|position_embd|output_norm|output)\.`)
)

// leaveOutExtras removes tensors that the architecture has no place for, with a warning, as
// transformers does. It fails if one of them shows that the model needs other arithmetic.
func (c *Checkpoint) leaveOutExtras(extra []string) error {
	var ignored, refused []string
	for _, name := range extra {
		switch {
		case c.emptyGPTQBias(name):
		case mtpTensor.MatchString(name):
			return fault.Malformed("tensor %s is not part of a complete MTP head of this architecture", name)
		case auxiliaryTensor.MatchString(name), !computedTensor.MatchString(name):
			ignored = append(ignored, name)
		default:
			refused = append(refused, name)
		}
	}
	if len(refused) > 0 {
		return c.oddTensors(refused)
	}
	for _, name := range extra {
		delete(c.tensors, name)
	}
	if len(ignored) > 0 {
		c.lost = append(c.lost, fmt.Sprintf("architecture %s does not use these tensors, so they are left out, as in transformers: %s",
			c.config.Arch, summarizeNames(ignored)))
	}
	return nil
}

var moduleIndex = regexp.MustCompile(`\.\d+\.`)

// summarizeNames lists tensors in a line. Names that differ only in an index appear once, with a *.
func summarizeNames(names []string) string {
	const limit = 8
	var patterns []string
	for _, name := range names {
		if len(names) > limit {
			name = moduleIndex.ReplaceAllString(name, ".*.")
		}
		patterns = append(patterns, name)
	}
	slices.Sort(patterns)
	patterns = slices.Compact(patterns)
	if len(patterns) > limit {
		return strings.Join(patterns[:limit], ", ") + fmt.Sprintf(" and others (%d in all)", len(names))
	}
	return strings.Join(patterns, ", ")
}
