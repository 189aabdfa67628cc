package model

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
)

// Many models, such as Gemma 4 and Qwen3-VL, also read pictures, and some sound. In their checkpoints
// the text model is a part of another, in config.json as in the names of the tensors.

// textConfig returns the config.json of the text model in such a folder, and any other unchanged.
func textConfig(data []byte) (text []byte, nested bool) {
	all, err := ordered.Parse(data)
	f := familyOf(strings.Trim(string(all.Get("model_type")), `"`))
	converted := f != nil && f.units == tensorNames
	if err != nil || !converted && string(all.Get("model_type")) != `"gemma3"` {
		return data, false
	}
	o, err := ordered.Parse(all.Get("text_config"))
	if err != nil {
		return data, false
	}
	missing := func(key string, value any) {
		if o.Get(key) == nil {
			o.Set(key, value)
		}
	}
	for _, m := range all { // such as the numbers of special tokens
		switch m.Key {
		case "text_config", "vision_config", "audio_config", "architectures", "model_type", "mm_tokens_per_image", "boi_token_index", "eoi_token_index", "image_token_index":
		default:
			missing(m.Key, m.Value)
		}
	}
	if converted {
		// Mistral 3 holds several kinds of text models, some of which have no family.
		if inner := string(o.Get("model_type")); f != &mistral3 || inner == "" || inner == `"mistral"` {
			o.Set("model_type", all.Get("model_type"))
		}
		if f == &qwen3VL || f == &qwen3VLMoE {
			missing(deepstackKey, deepstackLayers(all.Get("vision_config")))
		}
		for _, key := range []string{"architectures", "eos_token_id", "tie_word_embeddings"} {
			// transformers goes by the outer model's.
			if value := all.Get(key); value != nil && string(value) != "null" && string(value) != "false" {
				o.Set(key, value)
			}
		}
	} else {
		o.Set("architectures", gemma3.classes)
		o.Set("model_type", gemma3.textType())
		// The defaults of transformers, which the model of 4B relies on.
		missing("hidden_size", 2304)
		missing("intermediate_size", 9216)
		missing("num_hidden_layers", 26)
		missing("num_attention_heads", 8)
		missing("num_key_value_heads", 4)
	}
	if text, err = o.File(); err != nil {
		return data, false
	}
	return text, true
}

// deepstackKey keeps the one setting of Qwen3-VL's vision encoder that the text model's GGUF file
// needs to work with the encoder's file (mmproj).
const deepstackKey = "vision_deepstack_layers"

func deepstackLayers(visionConfig []byte) int {
	var vision struct {
		Indexes []int `json:"deepstack_visual_indexes"`
	}
	_ = json.Unmarshal(visionConfig, &vision) // Without an encoder there are no such layers.
	return len(vision.Indexes)
}

// declaresEncoder reports whether a config.json describes a vision or audio encoder. Text-only MLX
// models have a text_config without one.
func declaresEncoder(data []byte) bool {
	all, _ := ordered.Parse(data) // what is not an object declares nothing
	vision, _ := ordered.Parse(all.Get("vision_config"))
	audio, _ := ordered.Parse(all.Get("audio_config"))
	return len(vision)+len(audio) > 0
}

// nestText moves the settings of a text model into text_config, as a multimodal checkpoint has them.
// mlx-lm reads both forms of Qwen3.5's config.json, but mlx-vlm only this one.
func nestText(text ordered.Object, modelType string) (outer ordered.Object) {
	for _, m := range slices.Clone(text) {
		switch m.Key {
		case "architectures", "dtype", "torch_dtype":
			outer.Set(m.Key, m.Value)
			text.Remove(m.Key)
		case "model_type", "tie_word_embeddings", "vocab_size", "bos_token_id", "eos_token_id", "pad_token_id":
			outer.Set(m.Key, m.Value)
		}
	}
	outer.Set("model_type", modelType)
	outer.Set("text_config", text)
	return outer
}
