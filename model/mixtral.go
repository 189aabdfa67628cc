package model

import (
	"errors"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// mixtral is Mistral with experts in place of each MLP. llama.cpp runs it as architecture llama.
//
// A. Q. Jiang et al., Mixtral of Experts, arXiv 2401.04088.
var mixtral = family{
	types: []string{"mixtral"}, classes: []string{"MixtralForCausalLM"}, gguf: "llama",
	defaults: Config{KVHeads: 8, MaxPositions: 131072, NormEps: 1e-5, RopeTheta: 1e6, PairedHeads: true, Experts: Experts{Count: 8, Used: 2}},
	params: func(p *params) {
		p.common()
		p.noBiases()
		p.vocabKey()
		p.wholeRotary()
		p.mixture("num_local_experts")
		window := 0
		if p.dir == fromJSON && p.get("sliding_window", &window) && window > 0 && window < p.MaxPositions {
			p.warnings = append(p.warnings, fmt.Sprintf("the sliding window of %d positions is left out, "+
				"since llama.cpp has none for this architecture: results differ in longer texts", window))
		}
	},
	block: mixtureBlock, ropeTensors: true,
	tensors: slices.Concat(llamaTensors,
		routerTensors("block_sparse_moe.gate", "mlp.gate"),
		separateExperts("block_sparse_moe.experts", "w1", "w3", "w2"), separateExperts("mlp.experts", "w1", "w3", "w2"),
		expertTensors("block_sparse_moe.experts"), expertTensors("mlp.experts"),
	),
	mlx: &mlxFamily{experts: "block_sparse_moe.switch_mlp", settings: func(c Config, _ *ordered.Object) error {
		return errors.Join(c.notInMLX(c.RopeScaling != nil, "rope_scaling"), c.notInMLX(c.HeadDim*c.Heads != c.Hidden, "head_dim"))
	}},
}
