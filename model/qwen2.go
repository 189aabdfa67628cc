package model

import (
	"errors"
	"slices"

	"github.com/paretopress/paretopress/internal/ordered"
)

// qwen2 has biases on queries, keys and values, and optionally a sliding window in its last layers.
//
// Yang et al., Qwen2 Technical Report, arXiv 2407.10671.
var qwen2 = family{
	types: []string{"qwen2"}, classes: []string{"Qwen2ForCausalLM"}, gguf: "qwen2", units: checkpointNames,
	defaults: Config{KVHeads: 32, MaxPositions: 32768, NormEps: 1e-6, RopeTheta: 1e4, QKVBias: true},
	params:   qwenParams,
	block:    denseBlock, tensors: llamaTensors, mlx: &mlxFamily{settings: mlxQwen},
}

// qwenParams adds the sliding window to Llama's parameters. The layers with full attention are those
// before max_window_layers, or those that layer_types gives.
func qwenParams(p *params) {
	llamaParams(p)
	p.ropeScaling()
	sliding := p.SlidingWindow > 0
	p.rows([]param{{json: "use_sliding_window", value: &sliding}, {json: "sliding_window"}, {json: "attention_bias"}})
	if sliding {
		p.row(param{json: "sliding_window", value: &p.SlidingWindow, def: 4096, null: 0})
	}
	if p.SlidingWindow > 0 {
		p.row(param{json: "max_window_layers", value: &p.FullLayers, def: 28})
		p.FullLayers = min(max(p.FullLayers, 0), p.Layers)
	}
	if !p.has("layer_types") {
		return
	}
	windowed := p.layerTypes("sliding_attention", p.windowed())
	first := slices.Index(append(windowed, true), true)
	p.unsupportedIf(slices.Contains(windowed[first:], false), "layer_types with full attention after sliding attention")
	p.malformedIf(first < p.Layers && p.SlidingWindow == 0, "layer_types with sliding attention, and no sliding_window")
	if p.SlidingWindow > 0 {
		p.FullLayers = first
	}
}

func mlxQwen(c Config, _ *ordered.Object) error {
	return errors.Join(c.notInMLX(c.SlidingWindow > 0, "a sliding window"), c.notInMLX(c.OutBias, "attention_bias"))
}
