package cli

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/price"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// memoryOptions say at what context to tell a model's memory.
type memoryOptions struct {
	context      string // tokens; "": not at all
	keys, values string // types of the cache
	batch        int    // llama-server's -ub; 0: usualBatch
	measure      bool   // by llama.cpp too
}

// usualBatch is llama-server's -ub unless somebody sets it.
const usualBatch = 512

// memoryReport is what llama.cpp holds of a model.
type memoryReport struct {
	jobs.Cache
	price.Memory
	Total    int64         `json:"total_bytes"`
	Measured *price.Memory `json:"measured,omitempty"` // what llama.cpp says, with --measure
}

// llamaCaches names types of llama.cpp's cache.
const llamaCaches = "f16, q8_0, q5_1, q5_0, q4_1, q4_0, iq4_nl"

// memory returns the memory of a model at a context, nil if none is given.
func (s *session) memory(ctx context.Context, ck *model.Checkpoint, o memoryOptions) (*memoryReport, error) {
	if o.context == "" {
		return nil, nil
	}
	n, err := jobs.ParseContext(o.context)
	if err != nil {
		return nil, fault.BadSetting("context", "%w", err)
	}
	r := &memoryReport{Cache: jobs.Cache{Context: n, Keys: o.keys, Values: o.values, Batch: o.batch}}
	if r.Memory, err = price.MemoryAt(ck, &r.Cache); err != nil {
		return nil, fault.AsUsage(err)
	}
	r.Total = r.Memory.Total()
	if !o.measure {
		return r, nil
	}
	measured, err := llama.Measure(ctx, s.resolver.LlamaOptions(), ck, n, o.batch, o.keys, o.values)
	r.Measured = &measured
	return r, err
}

// printMemory prints what the model at ref takes, if that was asked for.
func (s *session) printMemory(r *memoryReport, ref string) {
	if r == nil {
		return
	}
	s.Printf("\nmemory at %d tokens of context, with KV cache keys in %s and values in %s\n", r.Context, r.Keys, r.Values)
	rows := [][]string{{"weights", ui.Megabytes(r.Weights)}, {"KV cache", ui.Megabytes(r.Memory.Cache)}, {"buffers", ui.Megabytes(r.Compute)}, {"total", ui.Megabytes(r.Total)}}
	head := []string{"", ">expected"}
	if m := r.Measured; m != nil {
		head = append(head, ">llama.cpp")
		for i, n := range []int64{m.Weights, m.Cache, m.Compute, m.Total()} {
			rows[i] = append(rows[i], ui.Megabytes(n))
		}
	}
	ui.Table(s.Stdout, head, rows)
	file := "FILE"
	if filepath.Ext(ref) == ".gguf" && !strings.HasPrefix(ref, "hf:") {
		file = jobs.ShellWord(ref)
	}
	s.Printf("\nllama-server -m %s %s\n", file, r.Flags())
}
