package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/price"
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
	measured, err := llama.Measure(ctx, s.llamaOptions(), ck, n, o.batch, o.keys, o.values)
	r.Measured = &measured
	return r, err
}

// printShares prints how a run has shared out its memory, and what else fits into it beside the
// same weights.
func (s *session) printShares(f front.Front) {
	m := f.Shares
	if m == nil {
		return
	}
	weights, kl := 0.0, ">KL OF THE CACHE" // until the weights are measured
	if best, ok := f.Best(); ok && best.HeldOut != nil {
		weights, kl = best.HeldOut.KL.Value, ">KL"
	}
	server, buffers := "LLAMA-SERVER", "buffers "+megabytes(m.ComputeBytes)
	if m.Runtime == jobs.DeployableVLLM {
		server, buffers = "VLLM SERVE", "without vLLM's buffers"
	}
	s.printf("\nmemory  %s at %d tokens of context: weights at most %s, cache %s, %s\n", megabytes(m.Memory), m.Context, megabytes(m.WeightsBytes), megabytes(m.CacheBytes), buffers)
	s.printf("        keys in %s and values in %s add %s to the KL, on a text of %d tokens\n", m.Keys, m.Values, small(m.KL), m.Priced)
	var rows [][]string
	for _, c := range m.Others {
		rows = append(rows, []string{fmt.Sprint(c.Context), small(weights + c.KL), c.Flags()})
	}
	s.printf("\n")
	table(s.Stdout, []string{">LONGEST CONTEXT", kl, server}, rows)
}

// printMemory prints what the model at ref takes, if that was asked for.
func (s *session) printMemory(r *memoryReport, ref string) {
	if r == nil {
		return
	}
	s.printf("\nmemory at %d tokens of context, keys in %s, values in %s\n", r.Context, r.Keys, r.Values)
	rows := [][]string{{"weights", megabytes(r.Weights)}, {"cache", megabytes(r.Memory.Cache)}, {"buffers", megabytes(r.Compute)}, {"together", megabytes(r.Total)}}
	head := []string{"", ">expected"}
	if m := r.Measured; m != nil {
		head = append(head, ">llama.cpp")
		for i, n := range []int64{m.Weights, m.Cache, m.Compute, m.Total()} {
			rows[i] = append(rows[i], megabytes(n))
		}
	}
	table(s.Stdout, head, rows)
	file := "FILE"
	if filepath.Ext(ref) == ".gguf" && !strings.HasPrefix(ref, "hf:") {
		file = jobs.ShellWord(ref)
	}
	s.printf("\nllama-server -m %s %s\n", file, r.Flags())
}
