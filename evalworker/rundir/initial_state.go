package rundir

import (
	"encoding/json"
	"sync/atomic"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// initialState is the state of a guided search before its first step.
type initialState struct {
	job   string // the digest of everything that the state depends on
	state []byte
}

// lastInitial caches the most recent initial state. Computing it takes 15 knapsack solutions for
// each size, on one thread. Most searches end before their first step, so the log never holds this
// state, and every report and file of the run needs it again.
var lastInitial atomic.Pointer[initialState]

// newOptimizer is [search.New] with a cache.
func newOptimizer(method string, job search.Job) (search.Optimizer, error) {
	encoded, err := json.Marshal(job)
	if err != nil || method != jobs.MethodGuided { // search.New explains numbers that are not finite.
		return search.New(method, job)
	}
	digest := durable.Digest(encoded)
	if last := lastInitial.Load(); last != nil && last.job == digest {
		return search.Restore(job.Space, job.Table, last.state)
	}
	o, err := search.New(method, job)
	if err != nil {
		return nil, err
	}
	state, err := o.State()
	if err != nil {
		return nil, err
	}
	lastInitial.Store(&initialState{digest, state})
	return o, nil
}
