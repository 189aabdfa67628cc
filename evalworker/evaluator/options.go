package evaluator

import (
	"context"
	"os"
	"runtime"

	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Options limit the resources of evaluations. They do not affect results. Defaults are in brackets.
type Options struct {
	Slots   int // concurrent evaluations, each with its own loaded model [1]
	Threads int // threads that compute, divided among the slots [GOMAXPROCS]
	// Cache is the memory, in bytes, for data that would otherwise be computed again: decoded
	// weights, hidden states that candidates share, predictions of the dense models. Negative: as
	// little as possible. [[DefaultCache] of [Allowance]]
	Cache int64
	// Teachers is the part of Cache for predictions of the dense models, in bytes. It limits how
	// many windows are scored at a time. [a quarter of Cache, at least 64 MiB]
	Teachers int64
	// Hub is the client for models named hf:owner/name. [configured by the process's environment]
	Hub *hub.Client
	// Evaluators are those that there are beside [Engine], by name. They also score models of which no
	// more is known than the list of their matrices.
	Evaluators map[string]Loader
	// Commands are the command lines that may measure the fitness of jobs, by the names that jobs
	// give. A worker is sent no candidates of a job with another one. [none]
	Commands map[string]string
	// Try runs a GGUF file that has just been written. [files are not run]
	Try Trier
	// Check replaces the step that times the files of a finished run and checks their answers.
	Check func(context.Context, payload.CheckFilesInput, payload.Reporter) (payload.Checked, error)
	// Llama says where that step looks for llama.cpp. The program must import the module's root
	// package, which serves llama.cpp's child processes. [without Check, the step is left out]
	Llama *Libraries
}

// Libraries says where llama.cpp's libraries are.
type Libraries struct {
	Folder   string              // If it is empty, the usual places are searched.
	Getenv   func(string) string // reads the environment, such as [os.Getenv]; it must not be nil
	Required bool                // If the libraries do not load, the engine does not take their place.
}

// WithDefaults returns the options with zero fields replaced by their defaults.
func (o Options) WithDefaults() Options {
	if o.Slots < 1 {
		o.Slots = 1
	}
	if o.Threads < 1 {
		o.Threads = runtime.GOMAXPROCS(0)
	}
	if o.Cache == 0 {
		o.Cache = DefaultCache(Allowance())
	}
	if o.Teachers == 0 {
		o.Teachers = max(64<<20, o.Cache/4)
	}
	if o.Hub == nil {
		o.Hub = hub.New(os.Getenv)
		o.Hub.CheckConfig = model.CheckConfig
	}
	return o
}
