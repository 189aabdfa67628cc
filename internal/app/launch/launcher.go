package launch

import (
	"time"

	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/metrics"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
)

// Launcher reaches the Temporal server and the store of a command.
type Launcher struct {
	*ui.Console
	Catalog  *catalog.Catalog
	Resolver *resolve.Resolver

	Address, Namespace, Profile string // of the user's own server
	Here                        bool   // --address none: the server of the data folder
	recalled                    bool   // address, namespace and profile come from the job's folder

	Store      string         // through which machines exchange what runs need; empty: none
	Remote     *remote.Config // the same, opened
	StoreCache string         // size of this machine's copies of what is there
	looked     time.Time      // whether the store was emptied
	Team       Team
	Brought    Brought // from the store, for the command to read

	first   string           // id of the job that a new server has work for first; empty: the jobs of other commands need it, too
	daemon  *Daemon          // state of a command that stays; nil for others
	metrics *metrics.Metrics // of the workers; nil if nobody asked for them
}

// New returns a launcher, which becomes the site of the resolver.
func New(rs *resolve.Resolver) *Launcher { return Launcher{}.with(rs) }

// with returns a copy of the launcher for a resolver, whose site it becomes.
func (ln Launcher) with(rs *resolve.Resolver) *Launcher {
	ln.Console, ln.Catalog, ln.Resolver, rs.Site = rs.Console, rs.Catalog, rs, &ln
	return &ln
}

// quiet returns a copy that says nothing, for another goroutine.
func (ln *Launcher) quiet() *Launcher { return ln.with(ln.Resolver.Quiet()) }
