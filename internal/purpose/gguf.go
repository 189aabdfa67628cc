package purpose

import (
	"cmp"
	"strings"

	"github.com/paretopress/paretopress/model/gguf"
)

// poolings are the values of llama.cpp's enum llama_pooling_type that give one vector for a text.
var poolings = map[int]string{1: "mean", 2: "cls", 3: "last"}

// poolingRank is the value that gives one score for a text.
const poolingRank = 4

// CheckGGUF returns an [*Error] if a GGUF file does not hold a causal text generator.
func CheckGGUF(g *gguf.File) error {
	// Older converters wrote no pooling_type, so only the name and the tags give their files away.
	e := cmp.Or(
		byContent(g),
		series.match("its general.name is %q", g.Metadata.String("general.name")).
			unless("rename it with gguf-new-metadata --general-name"),
		byTags("general.tags has %q", g.Metadata.Strings("general.tags")).
			unless("remove the tags with gguf-new-metadata --remove-metadata general.tags"),
	)
	if e != nil && e.kind != imageDiffusion {
		e.tools = "llama.cpp's llama-quantize"
	}
	return e.asError()
}

// CheckGGUFStart is like [CheckGGUF] for the first bytes of a file.
func CheckGGUFStart(data []byte) error { return CheckGGUF(gguf.ParseStart(data)) }

// byContent judges the keys and tensors that change what llama.cpp computes.
func byContent(g *gguf.File) *Error {
	arch := g.Metadata.String("general.architecture")
	pooling, _ := g.Int(arch+".pooling_type", 0) // a value of another type is no evidence
	if pooling == poolingRank {
		return reranker.because("its pooling_type is rank")
	}
	for _, t := range g.Tensors {
		if strings.HasPrefix(t.Name, "cls.") || strings.HasPrefix(t.Name, "decision.") {
			return scorer.because("it has the tensor %q", t.Name)
		}
	}
	named := architectures.match("its architecture is %q", arch)
	switch {
	case g.Has(arch + ".classifier.output_labels"):
		return scorer.because("it has the key classifier.output_labels")
	case poolings[pooling] != "":
		return embedder.because("its pooling_type is %s", poolings[pooling])
	case named == nil && !g.Bool(arch+".attention.causal", true):
		return nonCausal.because("its key attention.causal is false")
	}
	return named
}
