package model

// qwen3 normalizes the heads of queries and keys.
//
// Yang et al., Qwen3 Technical Report, arXiv 2505.09388.
var qwen3 = family{
	types: []string{"qwen3"}, classes: []string{"Qwen3ForCausalLM"}, gguf: "qwen3", units: checkpointNames,
	defaults: Config{KVHeads: 32, HeadDim: 128, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 1e4, QKNorm: true},
	params: func(p *params) {
		qwenParams(p)
		p.attentionBias()
	},
	block: denseBlock, tensors: llamaTensors, mlx: &mlxFamily{settings: mlxQwen},
}
