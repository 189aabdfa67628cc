package model

// mistral3 is Ministral 3, and the text model of Mistral Small 3.1 and its successors. Ministral 3
// adds YaRN to Mistral, and queries that grow with their position. Its class can express both
// models, so both are exported as ministral3.
//
// https://huggingface.co/docs/transformers/model_doc/ministral3
var mistral3 = family{
	types:   []string{"ministral3", "mistral3"},
	classes: []string{"Ministral3ForCausalLM", "Mistral3ForConditionalGeneration"}, gguf: "mistral3",
	defaults: Config{KVHeads: 8, HeadDim: 128, MaxPositions: 262144, NormEps: 1e-5, RopeTheta: 1e4, PairedHeads: true},
	params:   mistral3Params, block: denseBlock, tensors: llamaTensors, mlx: &mlxFamily{},
	yarnMultiplier: true, ropeTensors: true,
}

func mistral3Params(p *params) {
	if string(p.json.Get("model_type")) == `"mistral3"` { // The text model has Mistral's defaults.
		p.HeadDim, p.MaxPositions, p.NormEps, p.SlidingWindow = 0, 131072, 1e-6, 4096
	} else if p.dir == fromJSON {
		p.malformedIf(!p.has("rope_parameters") && !p.has("rope_scaling"), "rope_parameters is missing")
	}
	p.common()
	p.dense()
	p.noBiases()
	p.vocabKey()
	p.wholeRotary()
	p.uniformWindow()

	s := or(p.RopeScaling, RopeScaling{})
	p.row(param{json: "llama_4_scaling"}) // vLLM's copy of llama_4_scaling_beta
	p.row(param{gguf: "attention.temperature_scale", value: &s.QueryGrowth, optional: true})
	switch p.dir {
	case fromJSON:
		s.QueryGrowth = p.rounded(p.ropeSettings().QueryGrowth)
	case toJSON:
		writeMinistral3Rope(p, s)
	}
	p.unsupportedIf(s.QueryGrowth != 0 && s.Type != "yarn", "llama_4_scaling_beta (attention.temperature_scale) without YaRN")
	if p.RopeScaling != nil {
		p.RopeScaling = &s
	}
}

func writeMinistral3Rope(p *params, s RopeScaling) {
	rope := p.ropeParameters()
	rope.Set("llama_4_scaling_beta", pythonFloat(s.QueryGrowth))
	if rope.Get("original_max_position_embeddings") == nil {
		rope.Set("original_max_position_embeddings", p.MaxPositions)
	}
	if s.Type == "yarn" && s.Attention == 1 { // The published models say it in this way, which mlx-lm understands too.
		rope.Remove("attention_factor")
		rope.Set("mscale", pythonFloat(1))
		rope.Set("mscale_all_dim", pythonFloat(1))
	}
	p.setRopeParameters(rope)
}
