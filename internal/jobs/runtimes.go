package jobs

import "slices"

// Runtimes that a result can be made deployable to.
const (
	// llama.cpp: units, including embeddings and head, have ggml types, and sizes are counted as in
	// the GGUF file
	DeployableGGUF = "gguf"
	DeployableMLX  = "mlx" // mlx-lm and LM Studio on Apple's machines: likewise, with MLX's affine types
	// compressed-tensors formats that vLLM has kernels for; modules that it fuses into one matrix
	// are one unit
	DeployableVLLM         = "vllm"
	DeployableTransformers = "transformers" // compressed-tensors formats that Hugging Face transformers unpacks
)

// Runtime is what jobs must know of a runtime that they write for. Its levels and their sizes are
// in package space, and its files in package export.
type Runtime struct {
	Name   string // as Run.Deployable has it
	Format string // in which export writes for it
	Suffix string // of the names of its files or folders
	// Presets says that it has mixes of types that people know. Its jobs are compared with them,
	// and can write several sizes.
	Presets bool
	Memory  bool // what it holds beside the weights is known, so a job can have Run.Memory

	methods []string // that round its types
	types   []string // by default
}

var runtimes = []Runtime{
	{
		Name: DeployableGGUF, Format: "gguf", Suffix: ".gguf", Presets: true, Memory: true, methods: []string{QuantGPTQ, QuantCD, QuantRTN, QuantImatrix},
		// Types that are worse than another one of at most their size are left out: iq4_nl replaces
		// q4_0. iq3_s replaces q3_K of the same size, which is faster on CPUs and has up to 13 %
		// more KL in a mix. q4_1 is there for models whose weights lie on its grid, since they were
		// published so. Every default pays for some size: see "paretopress bank survey". All other
		// types of ggml together would lower the estimated KL of a mix by less than a tenth, down
		// to 2.8 bits a weight; below that iq1_m pays too.
		types: []string{"q8_0", "q6_K", "q5_K", "q5_1", "q5_0", "q4_1", "q4_K", "iq4_nl", "iq4_xs", "mxfp4", "iq3_s", "iq3_xxs", "q2_K", "iq2_s", "iq2_xxs"},
	},
	{
		Name: DeployableMLX, Format: "mlx", Suffix: "-mlx", Presets: true, Memory: true, methods: []string{QuantCD, QuantRTN, QuantImatrix},
		types: []string{"8b-g32", "8b-g64", "8b-g128", "6b-g32", "6b-g64", "6b-g128", "5b-g32", "5b-g64", "5b-g128", "4b-g32", "4b-g64", "4b-g128", "3b-g32", "3b-g64", "3b-g128", "2b-g32", "2b-g64", "2b-g128"},
	},
	{Name: DeployableVLLM, Format: "hf", Memory: true, methods: tensorsMethods, types: tensorsTypes},
	{Name: DeployableTransformers, Format: "hf", methods: tensorsMethods, types: tensorsTypes},
}

// Of compressed-tensors. 8b-gall-sym replaces int8 and fp8, which are worse at its size.
var (
	tensorsMethods = []string{QuantGPTQ, QuantCD, QuantRTN, QuantActOrder}
	tensorsTypes   = []string{"dense", "8b-gall-sym", "4b-g32", "4b-g64", "4b-g128", "4b-g128-sym", "4b-gall-sym"}
)

// Runtimes returns the names of the runtimes that match; with nil, of all.
func Runtimes(match func(Runtime) bool) (names []string) {
	for _, r := range runtimes {
		if match == nil || match(r) {
			names = append(names, r.Name)
		}
	}
	return names
}

// Runtime returns the runtime that the job writes for; the zero Runtime if there is none.
func (j Run) Runtime() Runtime {
	if at := slices.IndexFunc(runtimes, func(r Runtime) bool { return r.Name == j.Deployable }); at >= 0 {
		return runtimes[at]
	}
	return Runtime{}
}

// DefaultTypes returns the default types of a quant space that is deployable to a runtime. If types
// have the same size in a matrix, only the first is used, unless another is faster on the job's
// device.
func DefaultTypes(deployable string) []string {
	return slices.Clone(Run{Deployable: deployable}.Runtime().types)
}
