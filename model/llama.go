package model

import "slices"

// llama is the architecture of Llama 2 and 3 and of SmolLM2.
//
// Touvron et al., Llama 2, arXiv 2307.09288.
var llama = family{
	types: []string{"llama"}, classes: []string{"LlamaForCausalLM"}, gguf: "llama", units: checkpointNames,
	defaults: Config{MaxPositions: 2048, NormEps: 1e-6, RopeTheta: 1e4},
	params: func(p *params) {
		llamaParams(p)
		p.ropeScaling()
		p.attentionBias()
		p.row(param{json: "mlp_bias", only: false})
	},
	block: denseBlock, tensors: llamaTensors, mlx: &mlxFamily{}, ropeTensors: true,
}

// llamaParams lists the parameters of Llama and its close relatives, except the rope scaling.
func llamaParams(p *params) {
	p.sizes()
	p.dense()
	p.normEps()
	p.headDim()
	p.wholeRotary()
	p.ropeBase()
	p.vocabKey()
	p.sorted()
	p.findBiases()
	p.row(param{gguf: "attention.sliding_window", value: &p.SlidingWindow, optional: true})
	for _, key := range []string{"attention.key_length_swa", "attention.value_length_swa", "rope.dimension_count_swa"} {
		if p.SlidingWindow > 0 {
			p.row(param{gguf: key, only: p.HeadDim, optional: true})
		}
		p.row(param{gguf: key})
	}
}

// Most families share Llama's names for the tensors that they have.
var (
	llamaTensors = slices.Concat(baseTensors, attentionTensors,
		[]tensorRow{{gguf: "ffn_norm", checkpoint: "post_attention_layernorm"}}, mlpTensors("", "mlp"))

	baseTensors = []tensorRow{
		{gguf: ggmlEmbedding, checkpoint: Embedding},
		{gguf: ggmlHead, checkpoint: Head},
		{gguf: ggmlNorm, checkpoint: "model.norm"},
		{gguf: "attn_norm", checkpoint: "input_layernorm"},
	}
	attentionTensors = []tensorRow{
		{gguf: "attn_q", checkpoint: "self_attn.q_proj", rows: rotaryPairs},
		{gguf: "attn_k", checkpoint: "self_attn.k_proj", rows: rotaryPairs},
		{gguf: "attn_v", checkpoint: "self_attn.v_proj"},
		{gguf: "attn_output", checkpoint: "self_attn.o_proj"},
		{gguf: "attn_q_norm", checkpoint: "self_attn.q_norm"},
		{gguf: "attn_k_norm", checkpoint: "self_attn.k_norm"},
	}
)

// mlpTensors returns the rows of a gated MLP, whose GGUF names end in suffix.
func mlpTensors(suffix, module string) []tensorRow {
	return []tensorRow{
		{gguf: "ffn_gate" + suffix, checkpoint: module + ".gate_proj"},
		{gguf: "ffn_up" + suffix, checkpoint: module + ".up_proj"},
		{gguf: "ffn_down" + suffix, checkpoint: module + ".down_proj"},
	}
}

// rotaryPairs is the order of the rows of queries and keys in a model with [Config.PairedHeads].
func rotaryPairs(c Config) func(int) int {
	if !c.PairedHeads {
		return nil
	}
	return c.PairedRows(ggmlRoles[Q])
}
