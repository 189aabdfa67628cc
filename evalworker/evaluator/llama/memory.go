package llama

import (
	"context"
	"fmt"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/model"
)

// Measure loads a GGUF file with llama.cpp and returns what that says of its memory at a context of n
// tokens, whose keys and values have the named types. It computes batch tokens together, 512 if that
// is 0.
func Measure(ctx context.Context, o Options, ck *model.Checkpoint, n, batch int, keys, values string) (export.Memory, error) {
	a := llama.MemoryArgs{Path: ck.GGUFPath(), Context: n, Batch: batch}
	if a.Path == "" {
		return export.Memory{}, fault.Job("--measure: llama.cpp can only load GGUF files")
	}
	for _, of := range []struct {
		name string
		to   *int32
	}{{keys, &a.Keys}, {values, &a.Values}} {
		t, err := export.ParseCacheType(of.name)
		if err != nil {
			return export.Memory{}, err
		}
		*of.to = int32(t)
	}
	child, err := Open(ctx, o)
	if err != nil {
		return export.Memory{}, err
	}
	defer child.Close()
	if d := pick(child.Library.Devices, o.Device); d.GPU {
		a.Device = d.Name
	}
	var use llama.MemoryUse
	if err := child.Call(ctx, llama.MethodMemory, a, &use); err != nil {
		return export.Memory{}, fmt.Errorf("--measure: %w", err)
	}
	return export.Memory(use), nil
}
