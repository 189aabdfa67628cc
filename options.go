package paretopress

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/internal/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
	"github.com/paretopress/paretopress/workflows/payload"
)

func init() {
	if len(os.Args) != 2 || os.Args[1] != llama.Command {
		return
	}
	if err := llama.Serve(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Options say where a call works and whom it tells. None changes a result, and the zero value will
// do. Variables of the environment, such as HF_TOKEN and PARETOPRESS_LLAMA, count as they do for
// the command.
type Options struct {
	// Out is the folder of the run, or a path that ends in .gguf for its file. By default the
	// folder is in Data. A call never writes to, or returns, the Out of another call.
	Out string
	// Data is the folder for runs, and for levels that later runs use again. By default it is the
	// command's: PARETOPRESS_DATA, or ~/.local/share/paretopress.
	Data string
	// Client makes [Compress] a workflow on its Temporal server. This process works on it, and so
	// may other workers that see the same folders. The job has its own task queue, so that calls do
	// not work on each other's jobs. If the server is lost, the call says so through Logger and
	// Progress, and waits for it until the context ends.
	Client client.Client
	// Threads is the number of threads that compute; by default one for each CPU.
	Threads int
	// MaxMemory is the memory that the call plans with and sizes its caches by, such as 6GB, without
	// mapped model files; by default three quarters of what is free. Unlike --max-memory it leaves
	// the garbage collector alone, which belongs to your program: see [runtime/debug.SetMemoryLimit].
	MaxMemory string
	// Progress is called while work goes on, one call at a time. It must return soon.
	Progress func(Progress)
	// Logger gets the notes and warnings that the command prints; nil: nobody does.
	Logger *slog.Logger
}

// Progress says how far a step has come. The step "search" is the search as a whole, as the command
// and the Temporal UI show it: in tokens of its budget or seconds of its time, with the best KL so
// far in Note. The step "paused" is a workflow that somebody has paused. The step "disconnected"
// counts the seconds for which the Temporal server has not answered.
type Progress struct {
	Step        string // such as download, BuildLevels or Refine; steps may come again
	Done, Total int64  // Total is 0 while it is not known
	Unit        string // of both, such as blocks
	Note        string // what is being worked on; may be empty
}

// resolver returns the resolver of a call, whose models the caller must close.
func (o Options) resolver() (rs *resolve.Resolver, err error) {
	var mu sync.Mutex
	con := &ui.Console{Stdout: io.Discard, Stderr: io.Discard, Getenv: os.Getenv, Log: o.Logger, Watch: func(step string, now payload.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if o.Progress != nil {
			o.Progress(Progress{Step: step, Done: now.Done, Total: now.Total, Unit: now.Unit, Note: now.Note})
		}
	}}
	cat := &catalog.Catalog{Console: con}
	cat.Data = cmp.Or(o.Data, cat.DefaultData())
	rs = resolve.New(cat)
	if rs.Threads = o.Threads; o.Threads < 0 {
		return nil, fault.BadSetting("threads", "%d is negative", o.Threads)
	}
	if o.MaxMemory != "" {
		if rs.Cache.Most, err = resolve.ParseMaxMemory(o.MaxMemory); err != nil {
			return nil, fault.BadSetting("max-memory", "%w", err)
		}
	}
	return rs, cmp.Or(fault.AsUsage(kernel.Init()), cat.LocateData())
}
