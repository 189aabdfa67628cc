package model

import (
	"fmt"
	"path"
	"slices"
)

// mergeFirst is the way on from a model whose adapter is not part of its weights.
const mergeFirst = "merge the two first (merge_and_unload of peft, then save_pretrained) and give the directory of the result"

// Warnings returns what the files of a folder hold and the checkpoint leaves out although it may
// matter, such as an adapter, and where the tokenizer's files contradict each other. Each is one
// line without a path, and names the way on.
func (c *Checkpoint) Warnings() (lines []string) {
	const unless = "unless the weights have it merged already, " + mergeFirst
	// transformers applies an adapter in the folder itself; our own exports have one below it.
	for _, config := range append(c.Glob("adapter_config.json"), c.Glob("adapter/adapter_config.json")...) {
		name := config
		if weights := c.Glob(path.Join(path.Dir(config), "adapter_model.*")); len(weights) > 0 {
			name = weights[0]
		}
		lines = append(lines, fmt.Sprintf("the PEFT adapter beside the weights (%s) is left out: %s", name, unless))
	}
	if c.leftover != "" {
		lines = append(lines, fmt.Sprintf("the LoRA adapter among the weights (tensor %s) is left out, as in transformers: %s", c.leftover, unless))
	}
	if _, err := c.members(GenerationFile); err != nil {
		lines = append(lines, GenerationFile+" cannot be read as a JSON object, so its sampling settings and end tokens are left out: repair or remove it")
	}
	if c.Rotated() {
		lines = append(lines, "its matrices are stored rotated: it runs in llama.cpp "+RotationSince+" and later only")
	}
	return slices.Concat(lines, c.tokenizerWarnings(), c.lost)
}

// Omissions returns those of the [Checkpoint.Warnings] that are about parts and settings which the
// model declares or stores but which cannot be used, such as an MTP head that does not fit.
func (c *Checkpoint) Omissions() []string { return slices.Clone(c.lost) }
