package search

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// OwnPrefix begins the name of a method that a program has added by [Register].
const OwnPrefix = "own:"

// Method makes the optimisers of a search method.
type Method struct {
	// New begins a search. The job's space and target are valid.
	New func(Job) (Optimizer, error)
	// Restore returns the optimiser whose State returned state. Every step of a run restores it
	// anew, so the state must hold all that it needs of the job.
	Restore func(space *Space, table *Table, state []byte) (Optimizer, error)
}

var own = map[string]Method{}

// Register adds a method that [New], and so a job, knows as "own:" and the name. Call it from an
// init function: it is not safe for concurrent use. It panics if the name is taken.
func Register(name string, m Method) {
	if _, taken := own[OwnPrefix+name]; taken || m.New == nil || m.Restore == nil {
		panic("search: method " + name + " is registered twice, or lacks a function")
	}
	own[OwnPrefix+name] = m
}

// Registered returns the names of the methods that [Register] has added, with their prefix.
func Registered() []string { return slices.Sorted(maps.Keys(own)) }

// IsOwn reports whether a name is that of an added method, which this program may lack.
func IsOwn(method string) bool { return strings.HasPrefix(method, OwnPrefix) }

// ownOptimizer adds the name of its method to the state of an optimiser.
type ownOptimizer struct {
	Optimizer
	method string
}

type ownState struct {
	Method string          `json:"method"`
	State  json.RawMessage `json:"state"`
}

// State implements [Optimizer].
func (o ownOptimizer) State() ([]byte, error) {
	state, err := o.Optimizer.State()
	if err != nil {
		return nil, err
	}
	return json.Marshal(ownState{o.method, state})
}

func restoreOwn(space *Space, table *Table, state []byte) (Optimizer, error) {
	var s ownState
	if err := json.Unmarshal(state, &s); err != nil {
		return nil, fmt.Errorf("search: reading a state: %w", err)
	}
	m, ok := own[s.Method]
	if !ok {
		return nil, fmt.Errorf("search: method %s belongs to another program, and only that program can continue the search", s.Method)
	}
	o, err := m.Restore(space, table, s.State)
	return ownOptimizer{o, s.Method}, err
}
