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
// their heads were left out. Only listed models have any; see [Config.Listed].
func (c Config) MTP() (matrices map[string]bool) {
	if !c.Listed() {
		return nil
	}
	for _, t := range c.listed.tensors {
		block, _, ok := strings.Cut(t.Name, mtpPart)
		if !ok {
			continue
		}
		for _, m := range c.listed.matrices {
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
