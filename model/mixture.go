package model

// maxExperts limits the experts of a block, like maxLayers.
const maxExperts = 1 << 12

// fusedGateUp is the stack in which each expert has the rows of its gate and then of its up matrix.
const fusedGateUp = "ffn_gate_up_exps"

// mixture lists the parameters of a mixture of experts, in which a token passes the experts with the
// largest logits of a router, weighted by the softmax of these logits. countKey is the family's
// usual key for the number of experts. Families that call it num_local_experts, as Mixtral does,
// have no separate key for an expert's width.
func (p *params) mixture(countKey string) {
	e := &p.Experts
	e.Groups, e.GroupsUsed = 1, 1
	for _, key := range []string{"num_experts", "num_local_experts"} {
		if key == countKey || p.has(key) {
			p.row(param{json: key, gguf: "expert_count", value: &e.Count})
		}
	}
	p.unsupportedIf(e.Count < 2 || e.Count > maxExperts, "the number of experts is %d, want 2 to %d", e.Count, maxExperts)
	p.row(param{json: "num_experts_per_tok", gguf: "expert_used_count", value: &e.Used, min: 1, max: e.Count})
	switch {
	case p.dir == fromGGUF:
		p.ExpertFFN = p.tensors["blk.0.ffn_down_exps.weight"].Cols()
		p.FusedExperts = p.hasTensor(fusedGateUp + weightSuffix)
		p.unsupportedIf(most(p.file, p.name("expert_group_count")) > 1, "experts in groups (expert_group_count)")
		for _, key := range []string{"expert_weights_scale", "expert_gating_func"} {
			p.unsupportedIf(!p.off(key), "metadata key %s, which changes how experts are chosen", p.name(key))
		}
	case countKey == "num_local_experts":
		p.ExpertFFN = p.FFN
	default:
		p.row(param{json: "moe_intermediate_size", gguf: "expert_feed_forward_length", value: &p.ExpertFFN, min: 1, max: maxWidth})
	}
}

// Indices in [Branch.Tensors] of experts.
const (
	ExpertsRouter     = iota // [experts, Hidden]
	ExpertsSharedGate        // [1, Hidden]; only with a shared expert
)

// mixtureBlock is a block of attention and experts.
func mixtureBlock(c Config, b int) []Branch { return []Branch{c.attention(b), c.experts(b)} }

// experts describes the branch with a block's experts, and with the shared one if there is one.
func (c Config) experts(b int) Branch {
	br, n := c.newBranch(b, MLP), c.Experts.Count
	br.Kind = KindExperts
	br.Tensors = []TensorSpec{{c.name(b, "ffn_gate_inp.weight"), []int{n, c.Hidden}}}
	if c.FusedExperts {
		c.addModule(&br, fusedGateUp, GateUp, n*2*c.ExpertFFN, c.Hidden).Count = n
	} else {
		c.addModule(&br, "ffn_gate_exps", Gate, n*c.ExpertFFN, c.Hidden).Count = n
		c.addModule(&br, "ffn_up_exps", Up, n*c.ExpertFFN, c.Hidden).Count = n
	}
	c.addModule(&br, "ffn_down_exps", Down, n*c.Hidden, c.ExpertFFN).Count = n
	if c.SharedFFN > 0 {
		br.Tensors = append(br.Tensors, TensorSpec{c.name(b, "ffn_gate_inp_shexp.weight"), []int{1, c.Hidden}})
		c.addModules(&br, MLP.Roles(), "_shexp", Width{FFN: c.SharedFFN})
	}
	return br
}

// routerTensors returns a row for each name that the router has had in transformers.
func routerTensors(modules ...string) (rows []tensorRow) {
	for _, module := range modules {
		rows = append(rows, tensorRow{gguf: "ffn_gate_inp", checkpoint: module, f32: true})
	}
	return rows
}

// expertTensors returns the rows of both layouts in which transformers saves a module of experts.
func expertTensors(module string) []tensorRow {
	return append(stackedExperts(module+".gate_up_proj", module+".down_proj"),
		separateExperts(module, "gate_proj", "up_proj", "down_proj")...)
}

// stackedExperts returns the rows of experts in two stacks.
func stackedExperts(gateUp, down string) []tensorRow {
	return []tensorRow{
		{gguf: "ffn_gate_up_exps.weight", checkpoint: gateUp},
		{gguf: "ffn_gate_exps.weight", checkpoint: gateUp, half: 1},
		{gguf: "ffn_up_exps.weight", checkpoint: gateUp, half: 2},
		{gguf: "ffn_down_exps.weight", checkpoint: down},
	}
}

// separateExperts returns the rows of experts that have three tensors each.
func separateExperts(module, gate, up, down string) []tensorRow {
	return []tensorRow{
		{gguf: "ffn_gate_exps", checkpoint: module + ".*." + gate},
		{gguf: "ffn_up_exps", checkpoint: module + ".*." + up},
		{gguf: "ffn_down_exps", checkpoint: module + ".*." + down},
	}
}
