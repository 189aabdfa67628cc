package model

import "slices"

// smolLM3 is Llama without rotary positions in every fourth layer.
//
// https://huggingface.co/docs/transformers/model_doc/smollm3
var smolLM3 = family{
	types: []string{"smollm3"}, classes: []string{"SmolLM3ForCausalLM"}, gguf: "smollm3",
	defaults: Config{KVHeads: 4, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 2e6, TieEmbeddings: true, PairedHeads: true},
	params: func(p *params) {
		p.common()
		p.vocabKey()
		p.wholeRotary()
		p.noBiases()
		p.rows([]param{{json: "use_sliding_window", only: false, other: "a sliding window"}, {json: "sliding_window"}})
		p.notInLlamaCpp(slices.Contains(p.layerTypes("sliding_attention", p.windowed()), true), "a sliding window (layer_types)")
		smolLM3Rope(p)
	},
	block: denseBlock, tensors: llamaTensors, mlx: &mlxFamily{},
}

// smolLM3Rope lists the layers without rotary positions, for which no_rope_layers has a 0. llama.cpp's
// converter copies that list, but llama.cpp itself assumes every fourth layer.
func smolLM3Rope(p *params) {
	interval := 4
	p.row(param{json: "no_rope_layer_interval", value: &interval, min: 1, max: maxLayers})
	usual := perLayer(p.Layers, func(b int) bool { return (b+1)%interval == 0 })
	if p.reading() {
		p.Unrotated = usual
	}
	rotates := perLayer(p.Layers, func(b int) int { return map[bool]int{true: 1}[p.Rotates(b)] })
	if p.dir == toGGUF {
		p.set("attention.rope_pattern", perLayer(p.Layers, p.Rotates))
	} else {
		p.row(param{json: "no_rope_layers", gguf: "attention.rope_pattern", value: &rotates, optional: true})
	}
	p.malformedIf(len(rotates) < p.Layers, "no_rope_layers has %d entries for %d layers", len(rotates), p.Layers)
	p.Unrotated = perLayer(p.Layers, func(b int) bool { return rotates[b] == 0 })
	p.notInLlamaCpp(!p.inJSON() && !slices.Equal(p.Unrotated, usual), "no_rope_layers other than every fourth layer")
}
