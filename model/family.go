package model

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/model/gguf"
)

// families lists the model families, each of which is described in its own file. It is filled in
// init because the descriptions call methods that look up a model's family.
var families []*family

func init() {
	families = []*family{
		&llama, &mistral, &qwen2, &qwen3, &gpt2, &gemma3,
		&graniteMoE, &mixtral, &qwen3MoE, &qwen35, &qwen35MoE, &gemma4,
		&granite,
		&smolLM3,
		&qwen3VL, &qwen3VLMoE,
		&mistral3,
		&phi3,
		&museGlimmer,
	}
}

// family describes an architecture once for all formats: Hugging Face checkpoints, GGUF and MLX.
type family struct {
	types   []string // model_type in config.json, the usual one first
	classes []string // in transformers, the text model's first
	gguf    string   // general.architecture
	units   naming

	// defaults has the structure that all models of the family share, and the values that
	// transformers gives to the common parameters if config.json lacks them.
	defaults Config
	params   func(p *params)                    // lists the parameters, for reading and for writing
	block    func(c Config, block int) []Branch // lists the branches of a block
	tensors  []tensorRow                        // in the order of a converted GGUF file
	mlx      *mlxFamily                         // nil if mlx-lm lacks the family

	aliases     map[string]string // its own names for common keys of config.json; "" for none
	blockPrefix string            // precedes a block's number in a checkpoint; "" for "model.layers."
	layerWidths bool              // llama.cpp reads its heads and MLP width for each layer

	// transposedExperts is set if published checkpoints store each matrix in a stack of experts
	// column after column. As in transformers, the shape tells whether a checkpoint does.
	transposedExperts bool
	// ropeTensors is set if llama.cpp reads the factors of a rope scaling from tensors for the family.
	// Llama 3's scaling and LongRoPE need that.
	ropeTensors bool
	// yarnMultiplier is set if llama.cpp reads rope.scaling.yarn_log_multiplier for the family.
	yarnMultiplier bool

	// If transformers has no class for the text model alone, an exported checkpoint belongs to
	// textFamily, which computes the same, or else has a container around the text model.
	textFamily *family
	container  *container
	endsInFull bool // transformers gives the last layer full attention, whatever config.json says.
}

// naming says what a family calls its units. Stored runs contain these names, so a family can never
// change its naming. A new family uses tensorNames, which its GGUF files had before it was described.
type naming int

const (
	tensorNames     naming = iota // blk.0.attn_q.weight; see Config.GGUFLayout
	moduleNames                   // blk.0.attn_q
	checkpointNames               // model.layers.0.self_attn.q_proj
)

// arch returns [Config.Arch] for the family's models.
func (f *family) arch() string {
	if f.units == tensorNames {
		return f.gguf
	}
	return f.types[0]
}

// textType returns the model_type of a checkpoint that has no vision or audio encoder.
func (f *family) textType() string {
	if text := f.types[0] + "_text"; slices.Contains(f.types, text) {
		return text
	}
	return f.types[0]
}

// findFamily returns the first family that matches, or nil. Llama and Mixtral share a name, so for a
// model with experts it prefers a family that has them.
func findFamily(experts bool, matches func(*family) bool) (found *family) {
	for _, f := range families {
		if matches(f) && (found == nil || experts && f.defaults.Experts.Count > 0) {
			found = f
		}
	}
	return found
}

// familyOf returns the family with a model_type, or nil.
func familyOf(modelType string) *family {
	return findFamily(false, func(f *family) bool { return slices.Contains(f.types, modelType) })
}

// ggufFamily returns the family of a GGUF file, or nil.
func ggufFamily(g *gguf.File) *family {
	arch := g.Metadata.String("general.architecture")
	if arch == GGUFDeci {
		return &llama
	}
	return findFamily(most(g, arch+".expert_count") > 0, func(f *family) bool { return f.gguf == arch })
}

// family returns the family of a model. A configuration that names none is a Llama.
func (c Config) family() *family {
	return cmp.Or(findFamily(c.Experts.Count > 0, func(f *family) bool { return f.arch() == c.Arch }), families[0])
}

// Families returns the model_type of every family whose Hugging Face checkpoints can be opened.
func Families() (types []string) {
	for _, f := range families {
		types = append(types, f.types[0])
	}
	return types
}
