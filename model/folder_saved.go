package model

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/purpose"
)

// Programs that train or convert models leave their marks in the names of tensors.
var (
	// wrappers matches what torch.compile, DDP, FSDP, activation checkpointing, PEFT and TRL add to
	// a name without changing the tensor.
	wrappers = regexp.MustCompile(`^(?:_orig_mod\.|module\.|base_model\.model\.|pretrained_model\.)+|\b(?:_orig_mod|_fsdp_wrapped_module|_checkpoint_wrapped_module)\.`)
	// loraPart matches the tensors of a LoRA or DoRA adapter.
	loraPart = regexp.MustCompile(`\.lora_(?:A|B|embedding_A|embedding_B|magnitude_vector)\b`)
	// peftLayer matches the weights of modules that PEFT has replaced by its own.
	peftLayer = regexp.MustCompile(`\.(?:base_layer|original_module)\.`)
)

// unwrap gives tensors the names that they had before the model was wrapped for training, and drops
// what the text model does not need: vision and audio encoders, TRL's value head, and the remains
// of an adapter. It refuses classifiers, and weights that only PEFT can read.
func (c *Checkpoint) unwrap() error {
	tensors, usual, valueHead := map[string]Tensor{}, c.usualNames(), false
	for _, stored := range slices.Sorted(maps.Keys(c.tensors)) {
		t := c.tensors[stored]
		t.Name = usual(wrappers.ReplaceAllString(stored, ""))
		other, twice := tensors[t.Name]
		switch {
		case encoderTensor.MatchString(t.Name):
			c.pictures = true
		case peftLayer.MatchString(t.Name):
			return advise(fault.Malformed("the model was saved with a LoRA adapter that is not merged (tensor %s)", stored), mergeFirst)
		case loraPart.MatchString(t.Name):
			c.leftover = cmp.Or(c.leftover, stored)
		case strings.HasPrefix(t.Name, "v_head."):
			valueHead = true
		case twice && !t.identical(other) && !t.equal(other):
			return fault.Malformed("tensor %s occurs twice, with and without a prefix, and with different weights", t.Name)
		default:
			tensors[t.Name] = t
		}
	}
	if valueHead {
		c.lost = append(c.lost, "the value head (v_head) is left out, as in transformers: the result generates text and gives no rewards")
	}
	c.tensors = tensors
	return purpose.CheckTensors(slices.Sorted(maps.Keys(tensors)))
}

// checkLayers returns an error if the tensors of a folder are for another number of layers than its
// configuration. Either of the two may be the wrong one.
func (c *Checkpoint) checkLayers() error {
	want := c.config.Layers - c.config.MTPLayers
	layers, last := 0, "" // a tensor of the last layer
	for _, name := range slices.Sorted(maps.Keys(c.tensors)) {
		block, ok := BlockOf(strings.Replace(name, c.config.blockPrefix(), ggml.block, 1))
		if ok && block >= layers && !endsInAny(name, unread) {
			layers, last = block+1, name
		}
	}
	if layers == 0 || layers == want {
		return nil
	}
	key := c.config.family().jsonKey("num_hidden_layers")
	has := "1 layer"
	if layers > 1 {
		has = fmt.Sprintf("%d layers", layers)
	}
	cause := fmt.Sprintf("%s is %d, the file has %s", key, want, has)
	if layers < want {
		return advise(fault.Malformed("%s", cause), "set it to %d in config.json if layers were removed on purpose, or else add the weight files with the other layers", layers)
	}
	return advise(fault.Unsupported("%s (tensor %s)", cause, last), "set it to %d in config.json; export --config leaves layers out", layers)
}
