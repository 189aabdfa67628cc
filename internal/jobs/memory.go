package jobs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
)

// DefaultContext is the context, in tokens, of a job with [Run.Memory] that names none, unless the
// model was trained for a shorter one.
const DefaultContext = 8192

// Cache is how llama.cpp, or another runtime, keeps the context of a model.
type Cache struct {
	Runtime string `json:"runtime,omitempty"` // vllm or mlx; empty: llama.cpp
	Context int    `json:"context"`           // tokens
	Keys    string `json:"cache_keys"`
	Values  string `json:"cache_values"`
	Batch   int    `json:"batch,omitempty"` // tokens that llama.cpp computes together; 0: its default, 512
	// Single says that more than one text at a time would take more memory, since each has sliding
	// windows or states of its own.
	Single bool `json:"single,omitempty"`
}

// Start returns the command that starts a server of a model with the cache.
func (c Cache) Start(path string) string {
	server := map[string]string{"": "llama-server -m ", DeployableVLLM: "vllm serve ", DeployableMLX: "mlx_lm.server --model "}[c.Runtime]
	return server + ShellWord(path) + " " + c.Flags()
}

// Flags returns the server's flags for the cache.
func (c Cache) Flags() string {
	if c.Runtime == DeployableMLX { // it has no limit for the context, and would keep ten earlier ones
		return "--prompt-cache-size 1 --prompt-concurrency 1 --decode-concurrency 1"
	}
	if c.Runtime == DeployableVLLM {
		flags := fmt.Sprintf("--max-model-len %d", c.Context)
		if c.Keys != "f16" {
			flags += " --kv-cache-dtype " + c.Keys
		}
		return flags
	}
	flags := fmt.Sprintf("-c %d", c.Context)
	if c.Batch > 0 {
		flags += fmt.Sprintf(" -ub %d", c.Batch)
	}
	if c.Single {
		flags += " -np 1"
	}
	if c.Keys != "f16" || c.Values != "f16" {
		flags += fmt.Sprintf(" -fa on -ctk %s -ctv %s", c.Keys, c.Values) // values in blocks need flash attention
	}
	return flags
}

// PricedCache is a cache with what it costs.
type PricedCache struct {
	Cache

	KL float64 `json:"cache_kl"` // that it adds to the KL divergence of the weights, in nats a token
}

// Shares say how the memory of a run's model is shared out, in bytes.
type Shares struct {
	PricedCache

	Memory       int64 `json:"memory_bytes"`  // that the job gives
	WeightsBytes int64 `json:"weights_bytes"` // at most, of the whole file
	CacheBytes   int64 `json:"cache_bytes"`
	ComputeBytes int64 `json:"compute_bytes"`
	Priced       int   `json:"priced_tokens"` // length of the text that the types were priced on
	// CacheReads is how many numbers of the cache the heads of a token are multiplied with when the
	// context is half full. Only a job with a device has it.
	CacheReads float64 `json:"cache_reads,omitempty"`
	// Others are caches that fit into the same memory beside the same weights, each with the
	// longest context, which ascends with the cost.
	Others []PricedCache `json:"others"`
}

// ReadShares reads how a run shares out its memory, nil if it has not done so.
func ReadShares(folder string) (*Shares, error) {
	s := new(Shares)
	err := durable.ReadJSON(filepath.Join(folder, jobdir.Memory), s)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return s, err
}

// shared returns the job of a folder with the target that its memory leaves to the weights, if it
// has been shared out.
func (j Run) shared(folder string) (Run, error) {
	if j.Memory == "" {
		return j, nil
	}
	s, err := ReadShares(folder)
	if s != nil {
		j.Target = s.Target()
	}
	return j, err
}

// Target returns the target of a search for the weights.
func (s Shares) Target() string {
	return search.TargetSize + "=" + strconv.FormatInt(s.WeightsBytes, 10)
}

// ContextTokens returns the context of a valid job with [Run.Memory] on a model that was trained
// for so many tokens; 0: nobody knows.
func (j Run) ContextTokens(trained int) int {
	n, err := ParseContext(j.Context)
	if err == nil {
		return n
	}
	if trained > 0 {
		return min(trained, DefaultContext)
	}
	return DefaultContext
}

// validateMemory checks the options for a budget of memory.
func (j Run) validateMemory() error {
	if j.Memory == "" {
		if j.Context != "" || len(j.CacheTypes) > 0 {
			return errors.New("--context, --cache-types: these settings need --memory")
		}
		return nil
	}
	if bytes, err := ParseSize(j.Memory); err != nil {
		return fault.Setting("memory", "%w", err)
	} else if bytes == 0 {
		return fault.Setting("memory", "%s is too small; give a size such as 8GB", j.Memory)
	}
	if j.Context != "" {
		if _, err := ParseContext(j.Context); err != nil {
			return fault.Setting("context", "%w", err)
		}
	}
	switch {
	case j.Target != "" || len(j.Sizes) > 0:
		return fault.Setting("memory", "the memory limit already determines the model's size; leave out --size, --target and --write")
	case !j.Runtime().Memory || !j.Quantizes() || j.Method != MethodGuided:
		with := Runtimes(func(r Runtime) bool { return r.Memory })
		return fault.Setting("memory", "a memory limit needs --deployable %s, --space %s or %s, and --method %s", strings.Join(with, " or "), SpaceQuant, SpaceJoint, MethodGuided)
	case j.Heal != "" && j.HealMethod != "scales":
		return fault.Setting("heal-method", "%s adds an adapter to the weights, which --memory does not account for; use --heal-method scales", j.HealMethod)
	}
	return nil
}
