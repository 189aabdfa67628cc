package model

import (
	"cmp"
	"math"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// graniteMoE is IBM's Granite 3 with experts: Mixtral's blocks with four constant factors.
//
// https://huggingface.co/docs/transformers/model_doc/granitemoe
var graniteMoE = family{
	types: []string{"granitemoe"}, classes: []string{"GraniteMoeForCausalLM"}, gguf: "granitemoe",
	defaults: Config{MaxPositions: 2048, NormEps: 1e-6, RopeTheta: 1e4, PairedHeads: true, Experts: Experts{Count: 8, Used: 2}},
	params: func(p *params) {
		graniteParams(p)
		p.mixture("num_local_experts")
	},
	block: mixtureBlock, ropeTensors: true,
	tensors: slices.Concat(llamaTensors,
		routerTensors("block_sparse_moe.router.layer", "block_sparse_moe.router"),
		stackedExperts("block_sparse_moe.input_linear.weight", "block_sparse_moe.output_linear.weight"),
		expertTensors("block_sparse_moe.experts"),
	),
	mlx: &mlxFamily{experts: "block_sparse_moe.switch_mlp", settings: mlxGranite},
}

func graniteParams(p *params) {
	p.common()
	p.rows([]param{
		{json: "attention_multiplier", gguf: "attention.scale", value: &p.AttentionScale, def: 1.0, ggufDef: 0.0},
		{json: "embedding_multiplier", gguf: "embedding_scale", value: &p.EmbeddingScale, def: 1.0, ggufDef: 1.0},
		{json: "residual_multiplier", gguf: "residual_scale", value: &p.ResidualScale, def: 1.0, ggufDef: 1.0},
		{json: "logits_scaling", gguf: "logit_scale", value: &p.LogitDivisor, def: 1.0, ggufDef: 1.0},
		{json: "mlp_bias", only: false, optional: p.Experts.Count > 0},
		{gguf: "rope.scaling.finetuned", only: true, optional: true}, // false switches the rotation off.
	})
	if p.dir == fromGGUF { // llama.cpp takes 0 for a factor that is absent.
		p.AttentionScale = cmp.Or(p.AttentionScale, 1/math.Sqrt(float64(p.HeadDim)))
	}
	p.notInLlamaCpp(p.inJSON() && p.AttentionScale*p.EmbeddingScale*p.ResidualScale*p.LogitDivisor == 0, "a multiplier of 0")
	p.attentionBias()
	p.vocabKey()
	p.wholeRotary()
}

// mlxGranite avoids a bug: mlx-vlm 0.8.6 applies embedding_multiplier to the prompt but not to
// generated tokens. Only RMS norms read the residual stream, so dividing all of it by the multiplier
// gives an equal model.
func mlxGranite(c Config, o *ordered.Object) error {
	if c.EmbeddingScale > 0 && c.EmbeddingScale != 1 {
		o.Set("embedding_multiplier", pythonFloat(1))
		o.Set("residual_multiplier", c.ResidualScale/c.EmbeddingScale)
		o.Set("rms_norm_eps", c.NormEps/(c.EmbeddingScale*c.EmbeddingScale))
	}
	return c.notInMLX(c.HeadDim*c.Heads != c.Hidden, "head_dim")
}
