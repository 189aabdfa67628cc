package level

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/prune"
	"github.com/paretopress/paretopress/quant"
)

// Need is what a method must know about the inputs of a module.
type Need int

// The needs; each includes the ones before it, and no knowledge of the inputs meets the last.
const (
	Nothing     Need = iota // the weights alone
	MeanSquares             // the mean square of each input feature: the diagonal of the Gram matrix
	Gram                    // the Gram matrix of the inputs
	Import                  // the weights that another tool has made
)

// String names what is needed.
func (n Need) String() string {
	return [...]string{"nothing", "mean squares", "Gram matrix", "bank import"}[n]
}

// Method is a way to store units: a row of the table.
type Method struct {
	Name        string   // first word of the names of its levels
	Examples    []string // names of levels
	Description string   // one line for people
	Needs       Need
	Loaded      string            // runtimes that load it, if the stored form does not determine them: see [Level.Loaded]
	Version     string            // version of the computation, as recorded by banks; changes whenever the stored weights change
	Activations quant.Activations // format of 8 bits that +a8 rounds inputs to; zero: there is none

	first  string                              // version in the first edition; empty: the same
	second string                              // version in the second edition; empty: the same as Version
	parse  func(name string) (Operator, error) // nil: not an operator
}

// Methods returns the table.
func Methods() []Method { return slices.Clone(methods) }

var methods = []Method{
	{Name: "dense", Examples: []string{"dense"}, Description: "the original weights, unchanged", Loaded: "everywhere"},
	{Name: "drop", Examples: []string{"drop"}, Description: "removes a sub-block or module", Loaded: "llama.cpp; elsewhere only whole layers"},
	{Name: "width", Examples: []string{"width-1024", "width-1024+q8_0"}, Description: "keeps the most important channels of an MLP", Loaded: "llama.cpp; elsewhere one width for all layers"},
	{Name: "groups", Examples: []string{"groups-2", "groups-2+q8_0"}, Description: "keeps the most important KV heads and their query heads", Loaded: "llama.cpp; elsewhere one count for all layers"},

	{Name: "magnitude", Examples: []string{"magnitude-0.50", "magnitude-2:4"}, Description: "prunes the smallest weights", Version: "magnitude/1", parse: operator(prune.Parse)},
	{Name: "sparsegpt", Examples: []string{"sparsegpt-0.50", "sparsegpt-2:4", "sparsegpt-2:4+gptq-4b-g128"}, Description: "prunes weights and updates the others to compensate", Needs: Gram, Version: "sparsegpt/3", first: "sparsegpt/2", parse: operator(prune.Parse)},
	{Name: "wanda", Examples: []string{"wanda-0.50", "wanda-2:4"}, Description: "prunes weights by their magnitude times that of their inputs", Needs: MeanSquares, Version: "wanda/1", parse: operator(prune.Parse)},
	{Name: "lowrank", Examples: []string{"lowrank-0.50"}, Description: "a low-rank product plus a sparse matrix, which share the parameter budget", Needs: Gram, Version: "lowrank/1", parse: operator(prune.ParseLowRank)},

	{Name: "rtn", Examples: []string{"rtn-4b-g64", "rtn-8b-gall-sym", "rtn-4b-g64-bf16"}, Description: "group-wise integers, rounded to nearest", Version: "rtn/1", Activations: quant.ActivationsINT8, parse: quantized},
	{Name: "gptq", Examples: []string{"gptq-3b-g64", "gptq-4b-g128-sym", "gptq-q4_K"}, Description: "group-wise integers or a ggml type; later columns compensate for errors", Needs: Gram, Version: "gptq/3", first: "gptq/2", Activations: quant.ActivationsINT8, parse: operator(quant.Parse)},
	{Name: "actorder", Examples: []string{"actorder-3b-g64"}, Description: "like gptq with static groups; columns with the largest inputs go first", Needs: Gram, Version: "actorder/2", first: "actorder/1", Activations: quant.ActivationsINT8, parse: operator(quant.Parse)},
	{Name: "cd", Examples: []string{"cd-3b-g64", "cd-4b-g128-sym", "cd-q3_K", "cd-4b-g64-bf16"}, Description: "like gptq, then codes and scales refined by coordinate descent", Needs: Gram, Version: "cd/4", first: "cd/2", second: "cd/3", Activations: quant.ActivationsINT8, parse: quantized},
	{Name: "awq", Examples: []string{"awq-4b-g128", "awq-3b-g64-sym"}, Description: "group-wise integers; columns are first scaled by activation magnitude", Needs: Gram, Version: "awq/2", first: "awq/1", parse: operator(quant.ParseAWQ)},
	{Name: "squeeze", Examples: []string{"squeeze-3b", "squeeze-4b", "squeeze-3b-s0.45"}, Description: "a codebook for each row by weighted k-means; outliers may keep 16 bits", Needs: MeanSquares, Version: "squeeze/2", parse: operator(quant.ParseSqueeze)},
	{Name: "lean", Examples: []string{"lean-3b"}, Description: "a codebook for each row by weighted k-means, errors absorbed by later columns", Needs: Gram, Version: "lean/4", first: "lean/3", parse: operator(quant.ParseLean)},
	{Name: "nupes", Examples: []string{"nupes-4b-g64", "nupes-3b-gall"}, Description: "power-law quantization, with an exponent for each matrix", Needs: Gram, Version: "nupes/3", first: "nupes/2", parse: operator(quant.ParseNUPES)},
	{Name: "bfp", Examples: []string{"bfp-4b-g32"}, Description: "block floating point: mantissas that share an exponent", Version: "bfp/1", parse: operator(quant.ParseBFP)},
	{Name: "dgq", Examples: []string{"dgq-4b-g128"}, Description: "group-wise integers whose scales are multiples of a row scale, for 8-bit products", Needs: Gram, Version: "dgq/3", first: "dgq/2", Activations: quant.ActivationsINT8, parse: operator(quant.ParseDGQ)},
	{Name: "roast", Examples: []string{"roast-4x"}, Description: "tiles that share their weights by a hash function (experimental: needs training)", Needs: MeanSquares, Version: "roast/1", parse: operator(quant.ParseROAST)},
	{Name: "ggml", Examples: ggmlTypes(), Description: "a ggml quantization type; minimizes the error of each block", Version: "ggml/2", parse: operator(quant.Parse)},
	{Name: "grid", Examples: []string{"grid-q4_0", "grid-q4_1", "grid-q8_0", "grid-4b-g128-sym", "grid-4b-g32"}, Description: "recovers the grid that the weights already lie on, as after quantization-aware training", Version: "grid/1", Activations: quant.ActivationsINT8, parse: operator(quant.ParseOnGrid)},
	{Name: "int8", Examples: []string{"int8", "int8+a8"}, Description: "8-bit integers with a scale for each row", Version: "int8/1", Activations: quant.ActivationsINT8, parse: operator(quant.Parse)},
	{Name: "fp8", Examples: []string{"fp8", "fp8+a8"}, Description: "FP8 E4M3 numbers with a scale for each row", Version: "fp8/1", Activations: quant.ActivationsFP8, parse: operator(quant.Parse)},
	{Name: "smooth", Examples: []string{"smooth-int8", "smooth-int8+a8"}, Description: "int8 with columns scaled to smooth the activations, which are quantized too", Needs: MeanSquares, Version: "smooth/1", Activations: quant.ActivationsINT8, parse: operator(quant.ParseSmooth)},
	{Name: "e5m2", Examples: []string{"e5m2"}, Description: "FP8 E5M2 numbers with a scale for each row", Version: "e5m2/1", parse: operator(quant.ParseE5M2)},
	{Name: "nf4", Examples: []string{"nf4"}, Description: "bitsandbytes' 4-bit NormalFloat; minimizes the error of each block of 64", Loaded: "transformers", Version: "nf4/1", parse: operator(quant.ParseBitsAndBytes)},
	{Name: "fp4", Examples: []string{"fp4"}, Description: "bitsandbytes' 4-bit floats; minimizes the error of each block of 64", Loaded: "transformers", Version: "fp4/1", parse: operator(quant.ParseBitsAndBytes)},
	{Name: "imatrix", Examples: []string{"imatrix-q4_K", "imatrix-iq4_nl", "imatrix-4b-g64-bf16"}, Description: "a ggml or MLX quantization type; errors are weighted by an importance matrix", Needs: MeanSquares, parse: quantized},
	{Name: "import", Examples: []string{"import-theirs.Q4_K_M-q4_K"}, Description: "a matrix imported unchanged from another tool", Needs: Import, parse: operator(parseImported)},
}

// recorded lists the methods whose versions every bank records. Versions of other methods are
// recorded only in banks with levels of them.
var recorded = []string{"magnitude", "sparsegpt", "wanda", "rtn", "gptq", "ggml", "int8", "fp8"}

// Edition numbers the arithmetic behind calibrated levels, as banks record it with the versions of the
// methods.
type Edition = obs.Edition

// The editions. A new bank has the one that [EditionFor] returns.
const (
	FirstEdition  = obs.FirstEdition
	SecondEdition = obs.SecondEdition
	ThirdEdition  = obs.ThirdEdition
	LatestEdition = SecondEdition // the latest in which every method can be built
)

// EditionFor returns the latest edition that can build some levels. The third keeps no full Gram
// matrix of a wide input, which only the method cd can do without.
func EditionFor(levels []Level) Edition {
	edition := SecondEdition
	for _, l := range levels {
		if l.Needs() != Gram {
			continue
		}
		if l.method.Name != "cd" {
			return SecondEdition
		}
		edition = ThirdEdition
	}
	return edition
}

// Versions returns the versions of the methods of some levels, as new banks record them.
func Versions(levels []Level) string { return VersionsIn(EditionFor(levels), levels) }

// VersionsIn returns the versions of the methods of some levels in an edition.
func VersionsIn(e Edition, levels []Level) string {
	var all []string
	for _, m := range methods {
		used := slices.ContainsFunc(levels, func(l Level) bool { return l.method != nil && l.method.Name == m.Name })
		if m.Version != "" && (used || slices.Contains(recorded, m.Name)) {
			all = append(all, m.version(e))
		}
	}
	return strings.Join(all, " ")
}

// EditionOf returns the edition of a bank that recorded some versions.
func EditionOf(versions string) Edition {
	switch all := strings.Fields(versions); {
	case slices.Contains(all, methodOf("gptq").first): // which every bank records
		return FirstEdition
	case slices.Contains(all, methodOf("cd").Version):
		return ThirdEdition
	}
	return SecondEdition
}

// version returns the version of a method in an edition.
func (m Method) version(e Edition) string {
	switch e {
	case FirstEdition:
		return cmp.Or(m.first, m.Version)
	case SecondEdition:
		return cmp.Or(m.second, m.Version)
	}
	return m.Version
}

// operator adapts the parser of a package to the type in the table.
func operator[T Operator](parse func(name string) (T, error)) func(string) (Operator, error) {
	return func(name string) (Operator, error) {
		op, err := parse(name)
		if err != nil {
			return nil, err
		}
		return op, nil
	}
}

// quantized parses the levels of the methods that MLX's layouts have too.
func quantized(name string) (Operator, error) {
	if quant.IsAffine(name) {
		return operator(quant.ParseAffine)(name)
	}
	return operator(quant.Parse)(name)
}

// ggmlTypes lists ggml's types as levels name them.
func ggmlTypes() []string {
	var names []string
	for _, t := range packed.GGMLTypes() {
		names = append(names, t.String())
	}
	return names
}

// methodOf finds a method by the word that a level's name begins with.
func methodOf(word string) *Method {
	if _, ok := packed.ParseGGMLType(word); ok {
		word = "ggml"
	} else if word == "ggml" {
		return nil
	}
	if at := slices.IndexFunc(methods, func(m Method) bool { return m.Name == word }); at >= 0 {
		return &methods[at]
	}
	return nil
}

// examples returns a level name for each method, and ggml's types.
func examples() []string {
	var names []string
	for _, m := range methods {
		if m.Name == "ggml" {
			names = append(names, m.Examples...)
		} else {
			names = append(names, m.Examples[0])
		}
	}
	return names
}
