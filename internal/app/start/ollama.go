package start

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/model"
)

// Ollama says what Ollama needs in order to run a model, beyond what llama.cpp needs. It follows
// github.com/ollama/ollama at version 0.33: server/create.go, fs/ggml/ggml.go and parser/parser.go.
type Ollama struct {
	Renderer string `json:"renderer,omitempty"` // the built-in chat template that the Modelfile must name
	Since    string `json:"since,omitempty"`    // Earlier versions cannot load the architecture.
	Refusal  string `json:"refusal,omitempty"`  // why it cannot run the model, as a sentence without a period
}

// ollamaSince has the architectures that Ollama 0.24 fails to load from files in llama.cpp's layout,
// with the version that began to leave them to llama.cpp. Qwen3.5 fails only with an MTP head.
var ollamaSince = map[string]string{
	"qwen35": "0.30", "qwen35moe": "0.30", "qwen3vl": "0.30", "qwen3vlmoe": "0.30", "muse-glimmer": "0.32.8",
}

// emptyThought matches what the templates of the larger Gemma 4 models add when thinking is off.
var emptyThought = regexp.MustCompile(`<\|channel>thought(\\n|\n)<channel\|>`)

// OllamaFor returns what Ollama needs for any GGUF file of a model, whatever its quantization types.
func OllamaFor(ck *model.Checkpoint) Ollama {
	template := ck.Metadata().String("tokenizer.chat_template")
	if v, err := ck.Vocabulary(); err == nil {
		template = v.ChatTemplate
	}
	return ollamaFor(ck.Config(), template)
}

func ollamaFor(c model.Config, template string) Ollama {
	o := Ollama{Since: ollamaSince[c.GGUFArch()]}
	// Ollama ignores the template of a Gemma 4 file. Unless the Modelfile names one of its own two, it
	// guesses from the model's name and its number of parameters.
	switch {
	case c.GGUFArch() != "gemma4":
	case template != "" && !strings.Contains(template, "<|turn>"):
		o.Refusal = "Ollama would replace this model's chat template with the standard one of Gemma 4"
	case emptyThought.MatchString(template), template == "" && c.PerLayerDim == 0:
		o.Renderer = "gemma4-large"
	default:
		o.Renderer = "gemma4-small"
	}
	return o
}

// unknownToOllama lists the types whose size Ollama does not know, so that it refuses the file with
// "size overflow".
var unknownToOllama = []string{"f8_e4m3", "q2_0", "tq1_0", "tq2_0"}

// WithTypes returns what Ollama needs for a file whose tensors have the given types of ggml.
func (o Ollama) WithTypes(types []string) Ollama {
	unknown := slices.DeleteFunc(slices.Clone(unknownToOllama), func(t string) bool { return !slices.Contains(types, t) })
	if o.Refusal == "" && len(unknown) > 0 {
		o.Refusal = "Ollama 0.31.2 and later cannot import tensors of type " + strings.Join(unknown, " or ")
	}
	return o
}

// VersionNote names the version of Ollama that the model needs, or is empty if no architecture
// demands one.
func (o Ollama) VersionNote() string {
	if o.Since == "" {
		return ""
	}
	return fmt.Sprintf("this architecture needs Ollama %s or later", o.Since)
}

// ReadFile fills in what the model's GGUF file says about running it.
func (m *Model) ReadFile() error {
	ck, err := model.OpenAny(m.Path)
	if err != nil {
		return err
	}
	var types []string
	for _, part := range ck.Parts() {
		for _, t := range part.Tensors {
			types = append(types, t.Type.String())
		}
	}
	m.Ollama = OllamaFor(ck).WithTypes(types)
	g, _ := ck.Generation() // It fails only without a vocabulary, and there are no settings then.
	m.Sampling = g.Sampling
	return ck.Close()
}
