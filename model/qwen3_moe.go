package model

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// qwen3MoE is Qwen3 with experts in place of each MLP.
//
// A. Yang et al., Qwen3 Technical Report, arXiv 2505.09388.
var qwen3MoE = family{
	types: []string{"qwen3_moe"}, classes: []string{"Qwen3MoeForCausalLM"}, gguf: "qwen3moe",
	defaults: Config{
		KVHeads: 4, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 1e4, QKNorm: true,
		Experts: Experts{Count: 128, Used: 8}, ExpertFFN: 768,
	},
	params: func(p *params) {
		p.common()
		p.noBiases()
		p.wholeRotary()
		qwen3Mixture(p, false)
	},
	block: mixtureBlock,
	tensors: slices.Concat(llamaTensors, routerTensors("mlp.gate"),
		separateExperts("mlp.experts", "gate_proj", "up_proj", "down_proj"), expertTensors("mlp.experts")),
	mlx: &mlxFamily{experts: "mlp.switch_mlp", settings: func(c Config, o *ordered.Object) error {
		o.Set("intermediate_size", cmp.Or(c.FFN, c.ExpertFFN)) // mlx-lm requires it, but does not use it.
		return c.notInMLX(c.RopeScaling != nil, "rope_scaling")
	}},
}

// qwen3Mixture lists the parameters of the experts. normalized is the default of norm_topk_prob.
func qwen3Mixture(p *params, normalized bool) {
	p.mixture("num_experts")
	p.rows([]param{
		{json: "norm_topk_prob", only: true, def: normalized, other: "routing weights whose sum is not 1"},
		{json: "decoder_sparse_step", only: 1, other: "layers without experts"},
		{json: "mlp_only_layers", only: []int{}, other: "layers without experts"},
		{json: "use_sliding_window", only: false, other: "a sliding window", optional: true},
		{json: "sliding_window"},
	})
}
