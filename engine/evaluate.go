package engine

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// evaluation runs candidates through the model, batch by batch. Candidates share the computation of
// their common prefix: their plans form a trie, which is walked depth first, and the residual
// stream is kept at its branches.
type evaluation struct {
	m       *Model
	plans   []plan
	teacher *teaching // for the windows of the call; nil: none
	// sink receives the results of the head for a batch.
	sink func(b *batch, f *output) error
	// failed holds the error of each candidate that has no output.
	failed []error

	b       *batch
	keys    [][sha256.Size]byte // digests of the windows of the batch
	at      int                 // number of sub-blocks already applied to b.x; -1: b.x is invalid
	path    [sha256.Size]byte   // path of the last of them
	pending []*output           // waiting for the head
	idle    []*output           // free for reuse
}

// evaluate runs candidates over windows. If a candidate's weights cause an output that is not
// finite, only that candidate fails.
func (m *Model) evaluate(ctx context.Context, windows [][]int32, teacher *teaching, plans []plan, sink func(*batch, *output) error) ([]error, error) {
	if err := m.check(windows); err != nil {
		return nil, err
	}
	m.beginForward()
	e := &evaluation{m: m, plans: plans, teacher: teacher, sink: sink, failed: make([]error, len(plans))}
	all := make([]int, len(plans))
	for i := range all {
		all[i] = i
	}
	for _, s := range m.spans(windows) {
		e.begin(windows, s)
		for _, group := range e.split(e.remaining(all), func(p plan) [sha256.Size]byte { return p.root }) {
			if err := e.walk(ctx, group, 0); err != nil {
				return nil, err
			}
		}
		if err := e.flush(ctx); err != nil {
			return nil, err
		}
	}
	return e.failed, nil
}

// begin prepares a batch.
func (e *evaluation) begin(windows [][]int32, s span) {
	e.b = e.m.layout(windows, s)
	e.b.x = grow(e.b.x, e.m.stateSize(e.b.rows))
	e.keys = e.keys[:0]
	for _, w := range e.b.windows {
		e.keys = append(e.keys, windowDigest(w))
	}
	e.invalidate()
}

// invalidate marks the residual stream as invalid.
func (e *evaluation) invalidate() { e.at, e.path = -1, [sha256.Size]byte{} }

// remaining returns the candidates of a group that have not failed.
func (e *evaluation) remaining(group []int) []int {
	return slices.DeleteFunc(slices.Clone(group), func(c int) bool { return e.failed[c] != nil })
}

// walk runs a group of candidates, which agree on the sub-blocks before depth, to the end.
func (e *evaluation) walk(ctx context.Context, group []int, depth int) error {
	if len(group) == 0 {
		return nil
	}
	first := e.plans[group[0]]
	for depth < len(first.steps) && e.agree(group, depth) {
		depth++
	}
	switch err := e.reach(ctx, first, depth, len(group) > 1); {
	case errors.Is(err, model.ErrNotFinite):
		for _, c := range group {
			e.failed[c] = err
		}
		return nil
	case err != nil:
		return err
	}
	if depth < len(first.steps) {
		for _, part := range e.split(group, func(p plan) [sha256.Size]byte { return p.steps[depth].path }) {
			if err := e.walk(ctx, part, depth); err != nil {
				return err
			}
		}
		return nil
	}
	for _, part := range e.split(group, func(p plan) [sha256.Size]byte { return sha256.Sum256([]byte(p.head.key)) }) {
		if err := e.queue(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// agree reports whether all candidates of a group have the same sub-block at depth.
func (e *evaluation) agree(group []int, depth int) bool {
	path := e.plans[group[0]].steps[depth].path
	return !slices.ContainsFunc(group[1:], func(c int) bool { return e.plans[c].steps[depth].path != path })
}

// split divides a group by a key of their plans, in the order of their first members.
func (e *evaluation) split(group []int, key func(plan) [sha256.Size]byte) [][]int {
	var parts [][]int
	index := make(map[[sha256.Size]byte]int)
	for _, c := range group {
		k := key(e.plans[c])
		i, ok := index[k]
		if !ok {
			i = len(parts)
			index[k] = i
			parts = append(parts, nil)
		}
		parts[i] = append(parts[i], c)
	}
	return parts
}

// reach computes the residual stream after the first depth sub-blocks of a plan, starting from the
// present state, a kept state or the embeddings. If other candidates share this prefix, the states
// along it are kept.
func (e *evaluation) reach(ctx context.Context, p plan, depth int, shared bool) error {
	if err := e.start(p, depth); err != nil {
		return err
	}
	for e.at < depth {
		if err := e.m.advance(ctx, e.b, e.at, p.steps[e.at]); err != nil {
			e.invalidate()
			return err
		}
		e.path = p.steps[e.at].path
		e.at++
		if shared && (e.m.ends(e.at) || e.at == depth) {
			e.saveStates()
		}
	}
	return nil
}

// start sets the residual stream to the deepest available state of a plan, at most depth sub-blocks
// deep.
func (e *evaluation) start(p plan, depth int) error {
	for at := depth; at > 0; at-- {
		if path := p.steps[at-1].path; e.at == at && e.path == path || e.restoreStates(path) {
			e.at, e.path = at, path
			return nil
		}
	}
	if e.at == 0 && e.path == p.root {
		return nil
	}
	e.invalidate()
	if err := e.m.embed(e.b, p.embedding); err != nil {
		return err
	}
	e.at, e.path = 0, p.root
	return nil
}

// saveStates saves the residual stream of each window.
func (e *evaluation) saveStates() {
	e.m.dropActivations()
	for i := range e.b.windows {
		key := stateKey(e.keys[i], e.path)
		if size := e.m.stateSize(len(e.b.windows[i])); !e.m.states.has(key) && 4*int64(size) <= e.m.states.limit {
			state := e.m.freeState(size)
			x, carried := e.window(i)
			copy(state[copy(state, x):], carried)
			e.m.states.put(key, state)
		}
	}
}

// restoreStates restores the saved states of a path if there is one for every window, and reports
// whether it did.
func (e *evaluation) restoreStates(path [sha256.Size]byte) bool {
	for i := range e.b.windows {
		if !e.m.states.has(stateKey(e.keys[i], path)) {
			return false
		}
	}
	for i := range e.b.windows {
		state, _ := e.m.states.get(stateKey(e.keys[i], path))
		x, carried := e.window(i)
		copy(carried, state[copy(x, state):])
	}
	return true
}

// window returns the residual stream of a window of the batch, and what its positions carry.
func (e *evaluation) window(i int) (x, carried []float32) {
	hidden, first, n := e.m.config.Hidden, e.b.start[i], len(e.b.windows[i])
	return e.b.x[first*hidden:][:n*hidden], e.m.carried(e.b, first, n)
}

// queue adds the final states of a group of candidates to those waiting for the head.
func (e *evaluation) queue(ctx context.Context, group []int) error {
	f := new(output)
	if n := len(e.idle); n > 0 {
		f, e.idle = e.idle[n-1], e.idle[:n-1]
	}
	f.members, f.head, f.err = group, e.plans[group[0]].head, nil
	if err := e.m.finish(ctx, e.b, f); err != nil {
		return err
	}
	e.pending = append(e.pending, f)
	if int64(len(e.pending))*f.hidden.bytes() > e.m.pending || len(e.pending) == maxPending {
		return e.flush(ctx)
	}
	return nil
}

// maxPending bounds the number of outputs that pass the head together. Larger groups save work only
// as 1/n, while a crash loses the work of all pending candidates.
const maxPending = 16

// flush runs the head for the pending outputs.
func (e *evaluation) flush(ctx context.Context) error {
	if len(e.pending) == 0 {
		return nil
	}
	teacher := e.teacher
	if teacher != nil {
		teacher = &teaching{teacher.head, teacher.windows[e.b.first:][:len(e.b.windows)]}
	}
	if err := e.m.predict(ctx, e.b, e.pending, teacher); err != nil {
		return err
	}
	for _, f := range e.pending {
		if f.err != nil {
			for _, c := range f.members {
				e.failed[c] = f.err
			}
			continue
		}
		if err := e.sink(e.b, f); err != nil {
			return err
		}
	}
	e.idle, e.pending = append(e.idle, e.pending...), e.pending[:0]
	return nil
}

// freeState returns memory for a state of n numbers.
func (m *Model) freeState(n int) []float32 {
	if free, ok := m.free[n]; ok {
		delete(m.free, n)
		return free
	}
	return make([]float32, n)
}

// recycleState reuses the memory of a dropped state. It keeps one of each size, enough for the next
// state.
func (m *Model) recycleState(x []float32) { m.free[len(x)] = x }

// stateKey returns the key of the state of a window after the sub-blocks of a path.
func stateKey(window, path [sha256.Size]byte) string { return string(window[:]) + string(path[:]) }

// windowDigest returns a digest of the tokens of a window.
func windowDigest(w []int32) [sha256.Size]byte {
	b := make([]byte, 0, 4*len(w))
	for _, id := range w {
		b = binary.LittleEndian.AppendUint32(b, uint32(id))
	}
	return sha256.Sum256(b)
}
