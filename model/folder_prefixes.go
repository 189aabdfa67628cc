package model

import (
	"regexp"
	"strings"
)

var (
	// encoderTensor matches the tensors of vision and audio encoders and of their projectors, under
	// any prefix outside the numbered layers.
	encoderTensor = regexp.MustCompile(`^(?:[A-Za-z_]\w*\.)*(?:visual|embed_(?:vision|audio)|(?:multi_modal|mm)_projector|` +
		`(?:vision|audio)_(?:tower|model|encoder|embedder|projector|projection|adapter))\.`)
	// mtpTensor does the same for heads for multi-token prediction.
	mtpTensor = regexp.MustCompile(`^(?:[A-Za-z_]\w*\.)*(?:mtp|mtp_layers|mtp_heads?|medusa_head)\.`)
	// decoderTensor matches the tensors that transformers keeps under "model.", without that prefix.
	decoderTensor = regexp.MustCompile(`^(?:layers\.|norm\.|rotary_emb\.|embed_tokens|per_layer_)`)
	// gpt2Prefix matches whatever stands before the names of GPT-2.
	gpt2Prefix = regexp.MustCompile(`^.*\.(transformer\.|lm_head\.)`)
	// gpt2Bare matches its tensors if nothing does.
	gpt2Bare = regexp.MustCompile(`^(?:h|wte|wpe|ln_f)\.`)
)

// optionalTensor reports whether a model predicts the same text without a tensor.
func optionalTensor(name string) bool {
	return encoderTensor.MatchString(name) || mtpTensor.MatchString(name)
}

// usualNames returns a function that gives a tensor the name that it has in a plain checkpoint of
// the text model. Checkpoints omit, repeat and add prefixes, depending on the class that held the
// model when it was saved. The name of the embedding shows which modules are such containers.
func (c *Checkpoint) usualNames() func(stored string) string {
	if c.config.family() == &gpt2 { // "model." alone marks MLX's layout, so it must stay
		return func(stored string) string {
			return gpt2Bare.ReplaceAllString(gpt2Prefix.ReplaceAllString(stored, "$1"), "transformer.$0")
		}
	}
	containers := map[string]bool{"model": true, "language_model": true}
	for name := range c.tensors {
		prefix, ok := strings.CutSuffix(name, ".embed_tokens.weight")
		if !ok || optionalTensor(name) || strings.Contains(prefix, "layers.") {
			continue
		}
		for module := range strings.SplitSeq(prefix, ".") {
			containers[module] = true
		}
	}
	return func(stored string) string {
		modules := strings.Split(stored, ".")
		for len(modules) > 1 && containers[modules[0]] {
			modules = modules[1:]
		}
		switch name := strings.Join(modules, "."); {
		case decoderTensor.MatchString(name):
			return "model." + name
		case modules[0] == "lm_head" || modules[0] == "mtp":
			return name
		}
		return stored
	}
}
