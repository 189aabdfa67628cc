package model

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// qwen3VL is the text model of Qwen3-VL. On text it computes the same as Qwen3.
//
// https://huggingface.co/docs/transformers/model_doc/qwen3_vl
var qwen3VL = family{
	types: []string{"qwen3_vl", "qwen3_vl_text"}, classes: []string{"Qwen3VLForConditionalGeneration"}, gguf: "qwen3vl",
	defaults: Config{KVHeads: 32, HeadDim: 128, MaxPositions: 128000, NormEps: 1e-6, RopeTheta: 5e5, QKNorm: true},
	params:   qwen3VLParams, block: denseBlock, tensors: llamaTensors, mlx: &qwen3VLMLX, textFamily: &qwen3,
}

// qwen3VLMoE has experts in place of each MLP.
var qwen3VLMoE = family{
	types:   []string{"qwen3_vl_moe", "qwen3_vl_moe_text"},
	classes: []string{"Qwen3VLMoeForConditionalGeneration"}, gguf: "qwen3vlmoe",
	defaults: Config{
		KVHeads: 16, MaxPositions: 128000, NormEps: 1e-6, RopeTheta: 5e5, QKNorm: true,
		Experts: Experts{Count: 60, Used: 4}, ExpertFFN: 1408,
	},
	params: qwen3VLParams, block: mixtureBlock, mlx: &qwen3VLMLX, transposedExperts: true, textFamily: &qwen3MoE,
	tensors: slices.Concat(llamaTensors, routerTensors("mlp.gate"), expertTensors("mlp.experts")),
}

func qwen3VLParams(p *params) {
	p.common()
	p.noBiases()
	p.wholeRotary()
	p.ropeSections(24, 20, 20)
	p.row(param{json: deepstackKey, gguf: "n_deepstack_layers", value: &p.deepstack, ggufDef: 0, max: maxLayers})
	if p.Experts.Count > 0 {
		qwen3Mixture(p, true)
	} else {
		p.dense()
	}
}

var qwen3VLMLX = mlxFamily{
	prefix: "language_model.", experts: "mlp.switch_mlp",
	settings: func(c Config, o *ordered.Object) (err error) {
		o.Set("rope_theta", pythonFloat(c.RopeTheta))
		o.Set("rope_scaling", o.Get("rope_parameters"))
		o.Remove("rope_parameters")
		if c.Experts.Count > 0 {
			err = cmp.Or(qwen3MoE.mlx.settings(c, o), c.notInMLX(c.TieEmbeddings, "tie_word_embeddings"))
		}
		*o = nestText(*o, c.family().types[0])
		return err
	},
}
