package model

import (
	"fmt"
	"regexp"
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

// checkUnknownKeys looks at the keys that the family has not asked for.
func (p *params) checkUnknownKeys() {
	if p.inJSON() {
		p.checkUnknownJSON()
		return
	}
	for _, entry := range p.file.Metadata {
		key, own := strings.CutPrefix(entry.Key, p.prefix)
		// Such keys describe a rotation of inputs, of which one kind is known.
		rotated := strings.HasPrefix(entry.Key, "prism.") && !slices.Contains(knownRotationKeys, strings.TrimPrefix(entry.Key, RotationKeys))
		p.unsupportedIf(rotated || own && !p.known[key] && !beginsWithAny(key, p.ignored) && !idle(key) && !p.off(key),
			"metadata key %s, which is unknown and may change what the model computes", entry.Key)
	}
}

// off reports whether the value of a key says that what it is about is not used: 0, and for factors
// also 1.
func (p *params) off(key string) bool {
	name := p.prefix + key
	if key == "attention.causal" {
		return p.file.Bool(name, false)
	}
	x, err := p.file.Float(name, 0)
	factor := strings.HasSuffix(key, "scale") || strings.HasSuffix(key, "factor")
	return err == nil && (x == 0 || x == 1 && factor)
}

var (
	// idleJSON matches the keys of config.json that do not change what a model predicts for a text:
	// those for training, for the interface of transformers, for special tokens, pictures and sound,
	// and the notes of programs that have saved the model.
	idleJSON = regexp.MustCompile(`^_|^(output_router|output_attentions|output_hidden|return|use_cache|cache|unsloth|vision|video|` +
		`image|audio|id2|label2|mtp_use|language_model_only|quantization|init|transformers|pretraining|summary_|router_(aux|jitter))` +
		`|^((multimodal_)?projector_|spatial_merge_size$|out_hidden_size$)` +
		`|loss|grad_|gradient|flash|liger|^lora_|train_|training|checkpoint|optimizer|_implementation$|^pruned_vocabulary$` +
		`|(dtype|_version|_token_id|_token_index|dropout)$` +
		`|^(architectures|model_type|is_causal|problem_type|auto_map|model_name|chunk_size_feed_forward|max_window_layers)$`)
	// arithmeticJSON matches keys that change the arithmetic in the architectures that have them.
	arithmeticJSON = regexp.MustCompile(`cap(ping)?$|softcap|multiplier|scal(e|ar|ing)|limit|cl(i|am)p|alibi|sink|norm|bias|gate|gating|` +
		`rope|rotary|window|residual|attn|attention|logit|activation|expert|mlp|embed|layer_types`)
	switchedOff = regexp.MustCompile(`^(null|false|0|0\.0|""|\{\s*\}|\[(\s|,|"full_attention")*\])$`)

	// tolerant lists the families whose checkpoints opened with such keys in a released version. Their
	// stored runs must still open, so they only get a warning.
	tolerant = strings.Fields("llama mistral qwen2 qwen3 gpt2 gemma3_text granitemoe mixtral qwen3_moe qwen3_5 qwen3_5_moe gemma4")
)

// bringsCode reports whether config.json names custom code for the model. Phi's checkpoints name a
// copy of transformers' own module, which does not count.
func (p *params) bringsCode() bool {
	modules := string(p.json.Get("auto_map"))
	return strings.Contains(modules, "AutoModel") && !strings.Contains(modules, "modeling_phi3.Phi3ForCausalLM")
}

// checkUnknownJSON refuses the unknown keys of config.json that may change the arithmetic, judging
// by their names or because the checkpoint brings its own code. It warns of the others.
func (p *params) checkUnknownJSON() {
	var unknown, arithmetic []string
	for _, m := range p.json {
		switch {
		case p.known[m.Key] || m.Key == exactKey || idleJSON.MatchString(m.Key) || switchedOff.Match(m.Value):
		case arithmeticJSON.MatchString(m.Key):
			unknown, arithmetic = append(unknown, m.Key), append(arithmetic, m.Key)
		case p.of.units == tensorNames: // Checkpoints of the older families are full of harmless notes.
			unknown = append(unknown, m.Key)
		}
	}
	switch names, arch := strings.Join(unknown, ", "), p.of.types[0]; {
	case len(unknown) == 0:
	case p.bringsCode():
		err := fault.Unsupported("%s in config.json, a setting for the model's custom code (auto_map), "+
			"which architecture %s of llama.cpp does not implement", names, p.of.gguf)
		p.fail(advise(err, "remove auto_map from config.json if the model does not need its code"))
	case len(arithmetic) > 0 && !slices.Contains(tolerant, arch):
		err := fault.Unsupported("%s in config.json may ask for arithmetic that architecture %s lacks", strings.Join(arithmetic, ", "), arch)
		p.fail(advise(err, "if the model does not need that, edit config.json in a local copy"))
	default:
		p.warnings = append(p.warnings, fmt.Sprintf("config.json has %s, which architecture %s does not know and which is left out: "+
			"if that changes what the model computes, the file will behave differently from the original", names, arch))
	}
}
