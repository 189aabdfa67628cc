// Package purpose recognizes models that do not predict the next token: embedding models,
// rerankers, classifiers and non-causal models. Many of them have the architecture and the tensors
// of a text generator, so they would be compressed for the wrong objective without any error.
//
// The package reads only metadata, so a model can be refused before its weights are downloaded.
package purpose

import (
	"fmt"
	"regexp"

	"github.com/paretopress/paretopress/internal/fault"
)

// kind is a kind of model, with the tools that can quantize it.
type kind struct{ name, tools string }

const llamaTools = "llama.cpp (convert_hf_to_gguf.py, then llama-quantize)"

var (
	embedder       = kind{"an embedding model", llamaTools}
	reranker       = kind{"a reranker", llamaTools}
	classifier     = kind{"a classifier", "bitsandbytes or Optimum"}
	scorer         = kind{"a classifier, reranker or reward model", "bitsandbytes or Optimum"}
	encoder        = kind{"a non-causal encoder for embeddings or classification", llamaTools}
	encoderDecoder = kind{"an encoder-decoder model", "bitsandbytes or Optimum"}
	nonCausal      = kind{"a non-causal model", llamaTools}
	diffusion      = kind{"a non-causal diffusion model", llamaTools}
	imageDiffusion = kind{"a diffusion model for images or video", "stable-diffusion.cpp"}
)

// Error is the refusal of a model. Its text is one line that says what the model is, how that is
// known and what to use instead. It matches [fault.ErrUnsupported].
type Error struct {
	kind
	evidence string
	remedy   string // what to change if the evidence is wrong; empty if it cannot be
}

func (e *Error) Error() string {
	text := fmt.Sprintf("this is %s (%s), and paretopress compresses only causal text generators: quantize it with %s",
		e.name, e.evidence, e.tools)
	if e.remedy != "" {
		text += "; if it does generate text, " + e.remedy
	}
	return text
}

func (e *Error) Unwrap() error { return fault.ErrUnsupported }

// because returns the refusal of a model of this kind.
func (k kind) because(format string, args ...any) *Error {
	return &Error{kind: k, evidence: fmt.Sprintf(format, args...)}
}

// unless adds a remedy to a refusal, which may be nil.
func (e *Error) unless(remedy string) *Error {
	if e != nil {
		e.remedy = remedy
	}
	return e
}

// asError keeps a nil pointer from becoming an error that is not nil.
func (e *Error) asError() error {
	if e == nil {
		return nil
	}
	return e
}

// rules recognize a kind of model by a name. The first one that matches counts.
type rules []struct {
	pattern *regexp.Regexp
	kind    kind
}

// match returns the refusal for a name that a rule matches, or nil. The evidence is a format with
// one verb, for that name.
func (rs rules) match(evidence string, names ...string) *Error {
	for _, r := range rs {
		for _, name := range names {
			if r.pattern.MatchString(name) {
				return r.kind.because(evidence, name)
			}
		}
	}
	return nil
}

// architectures match the model_type of a checkpoint and the general.architecture of a GGUF file.
// Note that pangu-embedded is a text generator.
var architectures = rules{
	{regexp.MustCompile(`[-_]embed(ding)?\d*$|^(nvembed|model2vec)$`), embedder},
	{regexp.MustCompile(`berta?([-_](v\d|moe|xl))?$|^(electra|mpnet|longformer|t5encoder)$`), encoder},
	{regexp.MustCompile(`^(u?m|long)?t5$`), encoderDecoder},
	{regexp.MustCompile(`^(flux|sd1|sd3|sdxl|wan|ltxv|hyvid|qwen_image)$`), imageDiffusion},
	{regexp.MustCompile(`(?i)^(dream|rnd1|llada.*|sdar.*)$|diffusion`), diffusion},
	{regexp.MustCompile(`bidirec`), nonCausal},
}

// series match the names of published models whose other metadata can be those of a text generator.
// llama.cpp's converter recognizes Qwen3-Reranker by its name too.
var series = rules{
	{regexp.MustCompile(`(?i)\b(qwen[\d.]+([-_ ]vl)?|bge|mxbai|jina)[-_ ]rerank`), reranker},
	{regexp.MustCompile(`(?i)\b(qwen[\d.]+([-_ ]vl)?[-_ ]embedding|gte[-_ ]qwen|e5[-_ ]mistral)`), embedder},
}

// tasks match the hub's tags. They leave out text-classification, which is also the task of models
// that generate their verdict as text, such as Llama Guard.
var tasks = rules{
	{regexp.MustCompile(`^(text-ranking|cross-encoder|reranker)$`), reranker},
	{regexp.MustCompile(`^(sentence-similarity|sentence-transformers)$`), embedder},
}

// generative matches the hub's tasks of text generators.
var generative = regexp.MustCompile(`^(text(2text)?-generation|.*-to-text|any-to-any)$`)
