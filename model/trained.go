package model

import (
	"slices"
	"strings"
)

// TrainedModules lists the modules that fine-tuning changes, in forward order. Routers and
// [Config.Idle] matrices, such as an MTP head, are not among them. The gates of a delta net that have
// one row for each head are listed only for dense methods, because an adapter's rank often exceeds
// their number of rows.
func (c Config) TrainedModules(dense bool) []Module {
	return slices.DeleteFunc(c.BranchModules(), func(m Module) bool {
		return !dense && slices.Contains([]Role{"alpha", "beta", "beta_alpha"}, m.Role)
	})
}

// LoadedTensors is like [Config.StoredTensors] for the model that transformers 5 has in memory after
// it has loaded the checkpoint with the class that config.json names. PEFT adapters refer to these
// tensors. A GGUF file counts as the checkpoint that it is exported as.
func (c *Checkpoint) LoadedTensors() []StoredTensor {
	list := c.config.storedTensors(func(name string, rows []tensorRow) tensorRow {
		for _, r := range slices.Backward(rows) { // The newest names come last.
			stacked := strings.HasSuffix(name, "_exps.weight") && !strings.Contains(r.checkpoint, "*")
			if stacked || c.stored[r.checkpoint].Name != "" {
				return r
			}
		}
		return rows[0]
	})
	if c.folder != nil && c.pictures || c.config.family().container != nil {
		for i, t := range list {
			if rest, ok := strings.CutPrefix(t.Name, "model."); ok {
				list[i].Name = "model.language_model." + rest
			}
		}
	}
	return list
}
