package model

// mistral is llama with a sliding window.
//
// Jiang et al., Mistral 7B, arXiv 2310.06825.
var mistral = family{
	types: []string{"mistral"}, classes: []string{"MistralForCausalLM"}, gguf: "llama", units: checkpointNames,
	defaults: Config{KVHeads: 8, MaxPositions: 131072, NormEps: 1e-6, RopeTheta: 1e4},
	params: func(p *params) {
		llamaParams(p)
		p.ropeScaling()
		p.row(param{json: "sliding_window", value: &p.SlidingWindow, def: 4096, null: 0})
	},
	block: denseBlock, tensors: llamaTensors, mlx: &mlxFamily{}, ropeTensors: true,
}
