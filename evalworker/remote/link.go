package remote

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/store"
)

// Config names a store, and where this machine keeps its copies.
type Config struct {
	Store *store.Store
	// Cache is a folder for copies of what is in the store: run folders, banks, models. It can be
	// deleted when no worker runs.
	Cache string
	// Limit bounds the cache, in bytes; 0: none. The least recently used entries go first, but none
	// that was used within the last hour.
	Limit int64
	// Needed, if not nil, reports whether a job on this machine reads a directory of the cache,
	// which then stays whatever the limit is.
	Needed func(dir string) bool
	// Card names the graphics card that llama.cpp computes on here; empty: none.
	Card string
	// Waits, if not nil, is told why a new job is held up.
	Waits func(why string)

	files   sync.Map // digests of local files, by [fileID]
	mu      sync.Mutex
	trimmed time.Time
	release func() // of the cache's lock
}

// Link connects a host to the other machines of a store. Until [Link.Connect] there is no store:
// every folder is here and nothing is sent. It is safe for concurrent use.
type Link struct {
	host   *host.Host
	config *Config         // nil: there is no store
	open   context.Context // until Close
	close  context.CancelFunc

	replicas sync.Map // a *Replica by its folder
	machines machines
	rate     atomic.Int64 // of the last evaluation, in tokens a second
}

// NewLink returns a link without a store. The caller must close it.
func NewLink(h *host.Host) *Link {
	l := &Link{host: h}
	l.open, l.close = context.WithCancel(context.Background())
	return l
}

// Connect gives the link and its host a store; nil means none. It must be called before any other
// method.
func (l *Link) Connect(c *Config) {
	if c != nil {
		l.config, l.host.Peers = c, l
	}
}

// Close ends all calls to the store and lets other processes trim the cache.
func (l *Link) Close() {
	l.close()
	if l.config != nil && l.config.release != nil {
		l.config.release()
	}
}

// Names in [Config.Cache].
const (
	cachedRuns    = "runs"
	cachedBanks   = "banks"
	cachedModels  = "models"
	cachedHosted  = "hosted"  // replicas that workers work in
	cachedBrought = "brought" // replicas that commands read
	cachedInputs  = "inputs"  // of replicas
)

// Connected reports whether there is a store.
func (l *Link) Connected() bool { return l.config != nil }

// IsCopy reports whether a run folder is a worker's copy, whose original is on another machine.
func (l *Link) IsCopy(folder string) bool {
	return l.config != nil && filepath.Dir(folder) == filepath.Join(l.config.Cache, cachedRuns)
}

// ErrWithoutStore is for a worker that has neither the run folder nor the run's store.
var ErrWithoutStore = fault.Job("the run uses --store, but this worker was started without it")
