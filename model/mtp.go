package model

import "strings"

// mtpPart is in the names of the tensors that join a block for multi-token prediction to the model.
const mtpPart = ".nextn."

// MTP returns the names of the matrices in the model's heads for multi-token prediction (MTP; F.
// Gloeckle et al., arXiv 2404.19737; DeepSeek-V3, arXiv 2412.19437), as a set; nil if it has none.
// Such a head is a block after the last one, from which a runtime drafts further tokens. The
// model's own predictions do not depend on it, so no text measures what rounding does to it.
//
// Heads are known by their nextn tensors: some files have the key nextn_predict_layers although
// their heads were left out.
func (c Config) MTP() (matrices map[string]bool) {
	if c.table == nil {
		return nil
	}
	for _, t := range c.table.tensors {
		block, _, ok := strings.Cut(t.Name, mtpPart)
		if !ok {
			continue
		}
		for _, m := range c.table.matrices {
			if !strings.HasPrefix(m.Name, block+".") {
				continue
			}
			if matrices == nil {
				matrices = map[string]bool{}
			}
			matrices[m.Name] = true
		}
	}
	return matrices
}

// inMTP reports whether a block is an MTP head.
func (c Config) inMTP(block int) bool { return block >= c.Layers-c.MTPLayers && block < c.Layers }

// mtpLayers lists the number of MTP heads, which GGUF files count as blocks and config.json does not.
func (p *params) mtpLayers() {
	p.row(param{json: "mtp_num_hidden_layers", gguf: "nextn_predict_layers", value: &p.MTPLayers, optional: true, max: maxLayers})
	switch p.dir {
	case toJSON:
		p.set("num_hidden_layers", p.Layers-p.MTPLayers)
	case fromJSON:
		p.notInLlamaCpp(p.hasTensor("mtp.layers.1.input_layernorm.weight"), "several MTP heads")
		// Fine-tuning with transformers loses the head, and leaves its number in config.json.
		declared := p.MTPLayers > 0
		p.MTPLayers = 0
		if p.hasTensor("mtp.layers.0.input_layernorm.weight") || declared && p.tensors == nil {
			p.Layers, p.MTPLayers = p.Layers+1, 1
		}
	}
	p.malformedIf(p.MTPLayers >= p.Layers, "%d of %d blocks are MTP heads", p.MTPLayers, p.Layers)
	if p.MTPLayers > 0 { // The model's own predictions do not pass them.
		p.Absent = perLayer(2*p.Layers, func(i int) bool { return p.inMTP(i / 2) })
	}
}
