package paretopress

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/llama"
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

// Options control where a call works, which resources it uses and how it reports. The zero value is
// valid. Environment variables such as HF_TOKEN and PARETOPRESS_LLAMA apply as for the command.
type Options struct {
	// Out is the run directory or, if it ends in .gguf, the path of the output file. By default the
	// run directory is in Data. While one job writes to Out, a different job gets [ErrOutputTaken].
	// Afterwards, a different job may replace the GGUF file.
	Out string
	// Data is the data directory. It holds runs, and the compressed matrices that later runs reuse.
	// The default is PARETOPRESS_DATA, or ~/.local/share/paretopress.
	Data string
	// Client makes [Compress] run as a workflow on a Temporal server. This process works on the job,
	// and other workers that see the same directories can help. Each job has its own task queue. If
	// the server stops responding, the call reports that and waits until its context ends.
	Client client.Client
	// Threads is the number of compute threads. The default is one for each CPU.
	Threads int
	// MaxMemory is the memory budget of the call, such as "6GB", not counting mapped model files. The
	// default is three quarters of the free memory. It does not configure the garbage collector; use
	// [runtime/debug.SetMemoryLimit] for that.
	MaxMemory string
	// Progress, if not nil, receives progress reports, one at a time. It must return quickly. It runs
	// on the library's goroutines, so a panic in it ends the program unless it recovers by itself.
	Progress func(Progress)
	// Logger receives notes at level Info and warnings at level Warn. If nil, they are discarded.
	Logger *slog.Logger
	// MaxMemoryBytes is MaxMemory as a number of bytes. If it is not zero, it overrides MaxMemory.
	MaxMemoryBytes int64
}

// resolver returns the resolver of a call, whose models the caller must close.
func (o Options) resolver(names fieldNames) (rs *resolve.Resolver, err error) {
	if o.Logger != nil {
		o.Logger = slog.New(logHandler{o.Logger.Handler(), names})
	}
	if o.MaxMemoryBytes != 0 {
		o.MaxMemory = sizeText(o.MaxMemoryBytes)
	}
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
