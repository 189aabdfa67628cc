package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/model/gguf"
)

// A GGUF file can store matrices as W·R, with R a Hadamard matrix for each block of columns, and
// have llama.cpp multiply their inputs by R. That spreads large inputs and weights over the block.
// The keys are those of load_hparams_hadamard in llama.cpp's llama-model.cpp.

// RotationKeys begins the keys that describe the rotation.
const RotationKeys = "prism.hadamard."

// RotationSince is the oldest version of llama.cpp that is known to apply the rotation.
const RotationSince = "0.7.0"

// knownRotationKeys are those that [Config.WriteRotation] writes.
var knownRotationKeys = []string{"version", "block_size", "transform", "axis", "sign_mode", "weight_names", "inverse_weight_names", "tied_output"}

const (
	rotationTransform = "normalized-sylvester-walsh-hadamard"
	rotationAxis      = "input-last-dimension"
	rotationSigns     = "identity"
	// mostRotated is the largest block. llama.cpp holds R whole, and multiplies by it where it has
	// no fast transform.
	mostRotated = 1024
)

// rotationGuard follows the architecture in a key that a rotated file has as a list of zeros. A
// llama.cpp from before it took such a list refuses the file, where it would otherwise ignore the
// rotation and write nonsense. Versions 0.4.0 and 0.5.0 accept the list, so it does not stop them.
const rotationGuard = ".expert_used_count"

// RotationBlock returns the size of the blocks in which the model's matrices can be rotated, or an
// error that says why they cannot.
func (c Config) RotationBlock() (int, error) {
	if c.GGUFLayout() || !slices.Contains([]string{"llama", "mistral", "qwen3"}, c.Arch) {
		return 0, fmt.Errorf("only dense models of the Llama and Qwen3 families can be rotated, and this one is %s", c.Arch)
	}
	block := mostRotated
	for _, m := range c.Matrices() {
		for m.Cols%block != 0 {
			block /= 2
		}
	}
	if block < 32 {
		return 0, fmt.Errorf("the rows of the model's matrices have no common divisor of 32 or more")
	}
	return block, nil
}

// WriteRotation sets the keys of the model's file, in which the named tensors are rotated.
func (c Config) WriteRotation(meta *gguf.Metadata, block int, tensors []string) {
	meta.Set(meta.String("general.architecture")+rotationGuard, make([]int32, c.Layers))
	embedding, version := ggmlEmbedding+weightSuffix, uint32(1)
	if slices.Contains(tensors, embedding) { // its rows are rotated back when they are looked up
		meta.Set(RotationKeys+"inverse_weight_names", []string{embedding})
		if c.TieEmbeddings {
			version = 2
			meta.Set(RotationKeys+"tied_output", true)
		}
	}
	meta.Set(RotationKeys+"version", version)
	meta.Set(RotationKeys+"block_size", uint32(block))
	meta.Set(RotationKeys+"transform", rotationTransform)
	meta.Set(RotationKeys+"axis", rotationAxis)
	meta.Set(RotationKeys+"sign_mode", rotationSigns)
	meta.Set(RotationKeys+"weight_names", slices.DeleteFunc(slices.Clone(tensors), func(name string) bool { return name == embedding }))
}

// rotates reports whether a file has rotated matrices.
func rotates(g *gguf.File) bool { return g.Has(RotationKeys + "version") }

// Rotated reports whether the model is a GGUF file with rotated matrices. See [RotationSince].
func (c *Checkpoint) Rotated() bool { return len(c.parts) > 0 && rotates(c.parts[0]) }

// unrotate returns the tensors of a file as the model has them, and takes the rotation out of the
// checkpoint's keys.
func (c *Checkpoint) unrotate(g *gguf.File, tensors []Tensor) ([]Tensor, error) {
	if !rotates(g) {
		return tensors, nil
	}
	for _, want := range [][2]string{{"transform", rotationTransform}, {"axis", rotationAxis}, {"sign_mode", rotationSigns}} {
		if got := c.meta.String(RotationKeys + want[0]); got != want[1] {
			return nil, fault.Unsupported("metadata key %sversion, of a rotation with the %s %q", RotationKeys, want[0], got)
		}
	}
	block, err := g.Int(RotationKeys+"block_size", 0)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Concat(c.meta.Strings(RotationKeys+"weight_names"), c.meta.Strings(RotationKeys+"inverse_weight_names")) {
		at := slices.IndexFunc(tensors, func(t Tensor) bool { return t.Name == name })
		if at < 0 || !packed.CanRotate(tensors[at].Cols(), block) {
			return nil, fault.Malformed("tensor %s is missing, or cannot be rotated in blocks of %d", name, block)
		}
		tensors[at].rotation = block
	}
	c.meta = slices.DeleteFunc(slices.Clone(c.meta), func(e gguf.Entry) bool {
		return strings.HasPrefix(e.Key, RotationKeys) || strings.HasSuffix(e.Key, rotationGuard)
	})
	return tensors, nil
}

// Rotation returns the size of the blocks in which the tensor is stored rotated; 0 if it is not.
// DecodeRows rotates it back.
func (t Tensor) Rotation() int { return t.rotation }
