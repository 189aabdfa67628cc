// Package host manages the models and banks (caches of compressed matrices) that this process keeps
// open. It also divides the work of filling a bank among the workers.
package host

import (
	"context"
	"sync"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Host holds the loaded models and the open banks of a process. It is safe for concurrent use.
type Host struct {
	Options evaluator.Options // with their defaults
	Pool    *evaluator.Pool
	Peers   Peers // nil without a store; set before any other use

	mu    sync.Mutex
	banks map[string]*bank.Bank // by folder
}

// Peers are the other machines of a store. Package remote implements them.
type Peers interface {
	// Machines returns the workers that have announced themselves lately.
	Machines() []payload.Machine
	// Exchange lets a bank send and fetch its content through the store.
	Exchange(b *bank.Bank)
	// IsCopy reports whether a run folder is a copy whose original is on another machine.
	IsCopy(folder string) bool
	// ClaimScores fails if the run's first scores came from another kernel or evaluator than kind.
	ClaimScores(ctx context.Context, r *rundir.Run, kind string) error
}

// New returns a host without any loaded models. The caller must close it.
func New(o evaluator.Options) *Host {
	o = o.WithDefaults()
	return &Host{Options: o, Pool: evaluator.NewPool(o), banks: map[string]*bank.Bank{}}
}

// Close frees the models and closes the banks. No other method may be running.
func (h *Host) Close() error {
	h.Pool.Close()
	err := h.EachBank((*bank.Bank).Close)
	clear(h.banks)
	return err
}
