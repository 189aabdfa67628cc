package model

import "slices"

// granite is IBM's dense Granite: Llama's blocks with four constant factors. Checkpoints of
// Granite 4.0 call themselves hybrid even if they have no Mamba layers, and are exported as granite.
//
// https://huggingface.co/docs/transformers/model_doc/granite
var granite = family{
	types:   []string{"granite", "granitemoehybrid"},
	classes: []string{"GraniteForCausalLM", "GraniteMoeHybridForCausalLM"}, gguf: "granite",
	defaults: Config{MaxPositions: 2048, NormEps: 1e-6, RopeTheta: 1e4, PairedHeads: true},
	params: func(p *params) {
		graniteParams(p)
		if string(p.json.Get("model_type")) == `"granitemoehybrid"` {
			readGranite4(p)
		}
		p.dense()
		p.ignore("ssm.", "mamba_", "time_step_", "shared_intermediate_size", "position_embedding_type",
			"normalization_function", "layer_types", "num_experts_per_tok", "num_local_experts")
	},
	block: denseBlock, ropeTensors: true,
	tensors: slices.Concat(llamaTensors, []tensorRow{
		{gguf: "ffn_gate", checkpoint: "shared_mlp.input_linear", half: 1},
		{gguf: "ffn_up", checkpoint: "shared_mlp.input_linear", half: 2},
		{gguf: "ffn_down", checkpoint: "shared_mlp.output_linear"},
	}),
	mlx: &mlxFamily{settings: mlxGranite},
}

func readGranite4(p *params) {
	types := []string{"mamba"}
	p.get("layer_types", &types)
	for _, kind := range types {
		p.unsupportedIf(kind != "attention" && kind != "full_attention",
			"architecture granitemoehybrid with Mamba layers (layer_types has %q)", kind)
	}
	p.rows([]param{
		{json: "shared_intermediate_size", value: &p.FFN, def: 1024},
		{json: "num_local_experts", only: 0, def: 8},
		{json: "position_embedding_type", only: "rope", def: "nope"},
		{json: "normalization_function", only: "rmsnorm"},
	})
}
