package price

import (
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// Memory is what llama.cpp holds while a model runs.
type Memory = export.Memory

// MemoryAt returns what llama.cpp holds of a model with a cache, and sets what follows for that.
// Errors name the flags.
func MemoryAt(ck *model.Checkpoint, c *jobs.Cache) (Memory, error) {
	k, err := export.ParseCacheType(c.Keys)
	if err != nil {
		return Memory{}, fault.Job("--cache-keys: %w", err)
	}
	v, err := export.ParseCacheType(c.Values)
	if err != nil {
		return Memory{}, fault.Job("--cache-values: %w", err)
	}
	if err := checkContext(ck, c.Context); err != nil {
		return Memory{}, err
	}
	h, err := export.MemoryOf(ck)
	if err != nil {
		return Memory{}, err
	}
	if c.Batch > 0 {
		h = h.Batch(c.Batch)
	}
	c.Single = h.Single()
	m, err := h.At(c.Context, k, v)
	if err != nil {
		return m, fault.Job("--cache-keys, --cache-values: %w", err)
	}
	return m, nil
}

// checkContext returns an error for a context that is longer than those that the model was trained
// on.
func checkContext(ck *model.Checkpoint, n int) error {
	if most := ck.Config().MaxPositions; most > 0 && n > most {
		return fault.Job("--context: %d tokens are more than the %d that the model was trained for; use %[2]d or less", n, most)
	}
	return nil
}
