package resolve

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime"

	"github.com/paretopress/paretopress/internal/hub"
	library "github.com/paretopress/paretopress/internal/llama"

	"github.com/paretopress/paretopress/evalworker/evaluator/llama"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/filecheck"
)

// Resolver completes requests on this machine. It keeps models open until [Resolver.CloseModels],
// and is for one goroutine.
type Resolver struct {
	*ui.Console
	Catalog *catalog.Catalog
	Site    Site
	Cache   CacheMemory
	Threads int    // that compute; 0: one for each CPU
	Llama   string // folder of llama.cpp's libraries; empty: to be found
	// Commands are those that this process may run: see [evalworker.Options].
	Commands map[string]string
	// Card finds the graphics card that llama.cpp would use, if there is one.
	Card func(context.Context) (library.Device, bool)
	// Ahead is the model of which a run was told before its weights were here; nil: none.
	Ahead *Undownloaded

	before func(*hub.Lacking) error // is asked before weights are downloaded; nil: nobody
	models filecheck.Models
	warned map[string]bool // folders of models whose warnings were printed
}

// New returns a resolver for jobs whose workers are on this machine.
func New(c *catalog.Catalog) *Resolver {
	rs := &Resolver{Console: c.Console, Catalog: c, Site: here{}, models: filecheck.Models{}, warned: map[string]bool{}}
	rs.Card = func(ctx context.Context) (library.Device, bool) { return llama.Card(ctx, rs.LlamaOptions()) }
	return rs
}

// Quiet returns a resolver with the same settings that says nothing, and shares nothing with rs
// that either changes.
func (rs *Resolver) Quiet() *Resolver {
	con := &ui.Console{Stdout: io.Discard, Stderr: io.Discard, Getenv: rs.Getenv}
	quiet := New(&catalog.Catalog{Console: con, Data: rs.Catalog.Data})
	quiet.Cache, quiet.Threads, quiet.Llama = rs.Cache, rs.Threads, rs.Llama
	return quiet
}

// ThreadCount returns the number of threads that compute in this process.
func (rs *Resolver) ThreadCount() int { return cmp.Or(rs.Threads, runtime.GOMAXPROCS(0)) }

// LimitFlags returns --max-memory as it was given, after a space, for suggested commands. Unlike
// --threads, no job remembers it.
func (rs *Resolver) LimitFlags() string {
	if rs.Cache.Most <= 0 {
		return ""
	}
	return fmt.Sprintf(" --max-memory %dMB", rs.Cache.Most/1e6)
}

// here is the [Site] of workers in this process.
type here struct{}

func (here) Elsewhere() bool                { return false }
func (here) Shared() (bool, *remote.Config) { return false, nil }

// Site is where the workers of new jobs are.
type Site interface {
	// Elsewhere reports whether jobs go to a server of the user's, whose workers may be anywhere.
	Elsewhere() bool
	// Shared reports whether the user has named a store, and returns it if it is open.
	Shared() (named bool, open *remote.Config)
}

// stored returns the open store of the workers, or nil.
func (rs *Resolver) stored() *remote.Config {
	_, open := rs.Site.Shared()
	return open
}
