package model

import (
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
)

// forPictures reports whether a tensor of a GGUF file encodes pictures. Ollama keeps these tensors
// in the file of the text model, llama.cpp in one of their own.
func forPictures(tensor string) bool {
	return strings.HasPrefix(tensor, "v.") || strings.HasPrefix(tensor, "mm.")
}

// fromOllama returns a Gemma 3 that Ollama converted with the metadata that llama.cpp's converter
// writes: Ollama's own lack some, and name others differently. Files of other origin stay as they
// are.
//
// What its files mean: https://github.com/ollama/ollama, llama/compat and, before that,
// model/models/gemma3.
func fromOllama(g *gguf.File) *gguf.File {
	const arch = "gemma3."
	global, local, epsilon := arch+"rope.global.freq_base", arch+"rope.local.freq_base", arch+"attention.layer_norm_rms_epsilon"
	if name, _ := g.String("general.architecture", ""); name+"." != arch || g.Has(epsilon) && !g.Has(global) && !g.Has(local) && !g.Has(arch+"mm.tokens_per_image") {
		return g
	}
	changes := map[string]any{global: nil, local: nil}
	missing := func(key string, value any) {
		if !g.Has(key) {
			changes[key] = value
		}
	}
	float := func(key string, def float64) float32 {
		x, err := g.Float(key, def)
		if err != nil {
			x = def
		}
		return float32(x)
	}
	missing(epsilon, float32(1e-6))
	missing(arch+"rope.freq_base", float(global, 1e6))
	if g.Has(local) {
		missing(arch+"rope.freq_base_swa", float(local, localTheta))
	}
	missing("tokenizer.ggml.add_space_prefix", false)
	if context, _ := g.Int(arch+"context_length", 0); context >= 1<<17 && !g.Has(arch+"rope.scaling.type") { // all sizes but the two smallest
		changes[arch+"rope.scaling.type"], changes[arch+"rope.scaling.factor"] = "linear", float32(8)
	}
	// The converter that wrote the key global also wrote a cap of 30 for models that have none.
	if g.Has(global) && float(arch+"final_logit_softcapping", 0) == 30 {
		changes[arch+"final_logit_softcapping"] = nil
	}
	return withoutExtraTokens(g.With(changes))
}

// withoutExtraTokens cuts the tokenizer to the tokens that have an embedding: those for pictures
// have none.
func withoutExtraTokens(g *gguf.File) *gguf.File {
	const keys = "tokenizer.ggml."
	tokens, err := g.Strings(keys + "tokens")
	if err != nil {
		return g // the tokenizer's reader reports it
	}
	for _, t := range g.Tensors {
		if t.Name != ggmlEmbedding+weightSuffix || len(t.Shape) != 2 || t.Shape[0] >= len(tokens) {
			continue
		}
		rows := t.Shape[0]
		changes := map[string]any{keys + "tokens": tokens[:rows]}
		if scores, err := g.Floats(keys + "scores"); err == nil && len(scores) > rows {
			changes[keys+"scores"] = scores[:rows]
		}
		if kinds, err := g.Ints(keys + "token_type"); err == nil && len(kinds) > rows {
			changes[keys+"token_type"] = kinds[:rows]
		}
		return g.With(changes)
	}
	return g
}
