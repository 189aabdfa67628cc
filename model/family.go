package model

import (
	"cmp"
	"strings"

	"github.com/paretopress/paretopress/internal/ordered"
)

// families lists the architectures whose structure is known, each defined in a file of its own. See
// conversions for others.
var families = []*family{&llama, &mistral, &qwen2, &qwen3, &gpt2, &gemma3}

// family describes what sets the models of an architecture apart.
type family struct {
	name  string // model_type in config.json
	class string // class in transformers
	gguf  string // general.architecture in GGUF files
	names *names // of units and tensors
	pairs bool   // GGUF files store the rows of queries and keys in rotary pairs

	qkvBias bool // q_proj, k_proj and v_proj always add a bias
	qkNorm  bool // each head of q and k passes an RMSNorm before rotation

	// Defaults of transformers for members absent from config.json.
	kvHeads   int // 0: as many as there are query heads
	headDim   int // 0: the hidden size divided by the number of heads
	positions int

	// Families with the members of Llama in config.json read and write those that only they have.
	read  func(j *configJSON, c *Config) error
	write func(c Config, o *ordered.Object) error
	// Others read and write all of it.
	parse func(data []byte) (Config, error)
	json  func(c Config) (ordered.Object, error)

	folder   *folder                      // names in Hugging Face folders; nil: the model's own names
	metadata func(m *ggufMeta, c *Config) // completes a configuration read from a GGUF file; nil: nothing to do
	// Sets keys of GGUF files that only the family has; nil: there are none.
	keys func(c Config, set func(key string, value any))
}

// familyOf returns a family by its name in config.json, or nil.
func familyOf(name string) *family {
	for _, f := range families {
		if f.name == name {
			return f
		}
	}
	return nil
}

// family returns the family of a model, or the Llama family if it names no architecture.
func (c Config) family() *family { return cmp.Or(familyOf(c.Arch), &llama) }

// ggufFamily returns a family by the architecture in a GGUF file, or nil.
func ggufFamily(arch string) *family {
	if arch == GGUFDeci {
		return &llama
	}
	for _, f := range families {
		if f.gguf == arch {
			return f
		}
	}
	return nil
}

// familyNames lists the families, and then those of more, for error messages.
func familyNames(more ...*conversion) string {
	var names []string
	for _, f := range families {
		names = append(names, f.name)
	}
	for _, f := range more {
		names = append(names, f.names[0])
	}
	return strings.Join(names, ", ")
}

// Families returns the model_type of every family whose Hugging Face checkpoints can be opened.
func Families() []string { return strings.Split(familyNames(conversions...), ", ") }
