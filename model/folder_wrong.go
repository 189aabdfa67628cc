package model

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
)

// whatFolder says what a folder without a config.json seems to be, and what to give instead, for
// the end of an error.
func whatFolder(open source, glob func(pattern string) []string, ref string) string {
	if data, err := open.read("adapter_config.json"); err == nil {
		var adapter struct {
			Base string `json:"base_model_name_or_path"`
		}
		_ = json.Unmarshal(data, &adapter) // the message does without the name
		return fmt.Sprintf(": it is an adapter of %s; %s", cmp.Or(adapter.Base, "a model"), mergeFirst)
	}
	if files := glob("*.gguf"); len(files) > 0 {
		more := ""
		if len(files) > 1 {
			more = fmt.Sprintf(", the first of %d", len(files))
		}
		return fmt.Sprintf(", but GGUF files: give one of them, as %s%s", path.Join(ref, files[0]), more)
	}
	for _, pattern := range []string{"snapshots/*/config.json", "*/config.json"} {
		if found := glob(pattern); len(found) > 0 {
			return ": the model is in " + path.Join(ref, path.Dir(found[len(found)-1]))
		}
	}
	if len(glob("params.json")) > 0 {
		return ", but params.json, as Meta and Mistral publish models: give the version for transformers, or a GGUF file"
	}
	return ": give the directory that save_pretrained of transformers wrote, or a .gguf file"
}

// whatWeights says which weights a folder has instead of safetensors, and what to do, for the end
// of an error.
func whatWeights(glob func(pattern string) []string) string {
	if found := glob("adapter_model.*"); len(found) > 0 {
		return fmt.Sprintf(", but %s, an adapter without its model: %s", found[0], mergeFirst)
	}
	for _, pattern := range []string{"*.bin", "*.pth", "*.safetensors"} {
		switch found := glob(pattern); {
		case len(found) > 1 && pattern == "*.safetensors":
			return fmt.Sprintf(", but %s and others: download the index too, which says which belong to the model", found[0])
		case len(found) > 0 && pattern == "*.safetensors":
			return fmt.Sprintf(", but %s: rename it if it holds the whole model", found[0])
		case len(found) > 0:
			return fmt.Sprintf(", but %s, which is not read: save the model as safetensors (save_pretrained of transformers)", found[0])
		}
	}
	return ": download the weights too"
}

// missingIn returns the refusal of a folder that lacks a tensor, which may be the head.
func missingIn(name string, head bool) error {
	err := fault.Malformed("tensor %s is missing", name)
	if head {
		return advise(err, "if the head is the embedding, set tie_word_embeddings to true in config.json; otherwise save the model again from AutoModelForCausalLM")
	}
	return advise(err, "check that config.json belongs to these weights, and that the whole model was saved (save_pretrained of transformers)")
}

// misshapenIn returns the refusal of a folder whose tensor, which may be the embeddings, does not
// have the shape that its configuration wants.
func misshapenIn(t Tensor, want []int, embedding bool) error {
	err := misshapen(t, want)
	switch {
	case len(t.Shape) < len(want) || slices.Contains(t.Shape, 0):
		return advise(err, "it seems to be one process's shard from training with FSDP or DeepSpeed: "+
			"gather the whole weights first (accelerate merge-weights, or zero_to_fp32.py)")
	case embedding && len(t.Shape) == 2 && t.Shape[1] == want[1]:
		return advise(err, "if tokens were added or removed, set vocab_size to %d in config.json", t.Shape[0])
	}
	return advise(err, "config.json describes another model: put the one that was saved with these weights beside them")
}

func misshapen(t Tensor, want []int) error {
	return fault.Malformed("tensor %s has shape %v, want %v", t.Name, t.Shape, want)
}
