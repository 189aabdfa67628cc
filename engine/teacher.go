package engine

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/paretopress/paretopress/model"
)

// Teacher holds the predictions of a model, from which the KL divergence of a candidate is computed
// exactly over the whole vocabulary. For each predicting position it keeps the final hidden state
// after the norm, the log-sum-exp of the logits and the most probable token, which takes
// 4·Hidden+12 bytes a token in exact numerics and 2·Hidden+12 in fast; a mixture adds 4 for each
// block. The logits, which would take 4·Vocab bytes, are recomputed with the head of the model that
// taught, so its checkpoint must stay open.
//
// A Teacher is immutable and may be used concurrently by several models of the same width,
// vocabulary and numerics.
type Teacher struct {
	numerics      Numerics
	hidden, vocab int
	mixture       mixture
	checkpoint    *model.Checkpoint                   // the one that has the head
	head          choice                              // without weights in what Only returns
	windows       map[[sha256.Size]byte]teacherStates // by the window's tokens
}

// mixture is what two models must share for their choices of experts to be comparable.
type mixture struct {
	model.Experts
	blocks int
}

// teaching is the part of a teacher for the windows of a call or of a batch.
type teaching struct {
	head    choice
	windows []teacherStates
}

// teacherStates are the teacher's states at the positions of a window, from some position on.
type teacherStates struct {
	hidden rows
	lse    []float64 // [positions]
	top    []int32   // [positions], the most probable tokens
	routes []float32 // [positions x carries.routes] of the whole window
}

// from returns the rows from position p on.
func (t teacherStates) from(p int) teacherStates {
	return teacherStates{hidden: t.hidden.from(p), lse: t.lse[p:], top: t.top[p:]}
}

// Teach runs a variant of the model, nil for the dense model, over windows and returns its
// predictions, for use as the teacher in Score and Gradient. Repeated windows are stored once.
// progress may be nil; otherwise it is called now and then with the number of windows done.
func (m *Model) Teach(ctx context.Context, windows [][]int32, v model.Variant, progress func(done int)) (*Teacher, error) {
	p, err := m.plan(v)
	if err != nil {
		return nil, err
	}
	t := m.newTeacher(p.head)
	var fresh [][]int32
	for _, w := range windows {
		key := windowDigest(w)
		if _, ok := t.windows[key]; !ok {
			t.windows[key] = teacherStates{}
			fresh = append(fresh, w)
		}
	}
	failed, err := m.evaluate(ctx, fresh, nil, []plan{p}, func(b *batch, f *output) error {
		for i, w := range b.windows {
			n := len(w) - 1
			rows := teacherStates{hidden: f.hidden.from(b.start[i]).clone(n), lse: make([]float64, n), top: make([]int32, n)}
			for j, p := range f.out[b.start[i]:][:n] {
				rows.lse[j], rows.top[j] = p.lse, p.top
			}
			rows.routes = slices.Clone(f.routes[b.start[i]*m.carries.routes.n:][:n*m.carries.routes.n])
			t.windows[windowDigest(w)] = rows
		}
		if progress != nil {
			progress(b.first + len(b.windows))
		}
		return nil
	})
	if err == nil {
		err = failed[0]
	}
	if err != nil {
		return nil, err
	}
	return t, nil
}

// newTeacher returns a teacher without windows whose predictions are made by a head of the model.
func (m *Model) newTeacher(head choice) *Teacher {
	return &Teacher{numerics: m.numerics, hidden: m.config.Hidden, vocab: m.config.Vocab, checkpoint: m.checkpoint, head: head,
		mixture: mixture{m.config.Experts, m.carries.routes.n}, windows: make(map[[sha256.Size]byte]teacherStates)}
}

// TeacherBytes returns the memory of a teacher for a window of n tokens.
func (m *Model) TeacherBytes(n int) int64 {
	hidden := 4 * pad(m.config.Hidden)
	if m.numerics != Exact {
		hidden = 2 * padBF16(m.config.Hidden)
	}
	return int64(hidden+12+4*m.carries.routes.n) * int64(n-1)
}

// Bytes returns the memory of the teacher's states.
func (t *Teacher) Bytes() int64 {
	var n int64
	for _, w := range t.windows {
		n += w.hidden.bytes() + 12*int64(len(w.lse)) + 4*int64(len(w.routes))
	}
	return n
}

// Top returns the most probable token at each position of a window but the last, or nil if the
// teacher does not have the window. It must not be changed.
func (t *Teacher) Top(window []int32) []int32 { return t.windows[windowDigest(window)].top }

// Only returns the part of a dense model's teacher for one of its windows, or nil if it does not have
// the window. It is of use to Join only, and may outlive the checkpoint.
func (t *Teacher) Only(window []int32) *Teacher {
	key := windowDigest(window)
	rows, ok := t.windows[key]
	if !ok {
		return nil
	}
	return &Teacher{windows: map[[sha256.Size]byte]teacherStates{key: rows}}
}

// Join returns a teacher for the windows of all given ones, which must hold predictions of this dense
// model, in the same numerics. It shares their memory.
func (m *Model) Join(teachers ...*Teacher) *Teacher {
	all := m.newTeacher(m.head)
	for _, t := range teachers {
		maps.Copy(all.windows, t.windows)
	}
	return all
}

// taught returns a teacher's part for windows.
func (m *Model) taught(t *Teacher, windows [][]int32) (*teaching, error) {
	c := m.config
	if t.hidden != c.Hidden || t.vocab != c.Vocab || t.numerics != m.numerics {
		return nil, fmt.Errorf("engine: a teacher of width %d, vocabulary %d and %v numerics cannot teach a model of width %d, vocabulary %d and %v numerics",
			t.hidden, t.vocab, t.numerics, c.Hidden, c.Vocab, m.numerics)
	}
	found := &teaching{head: t.head, windows: make([]teacherStates, len(windows))}
	if t.checkpoint != m.checkpoint {
		if t.checkpoint != m.teacher { // a new key: the cache may hold the head of the former one
			m.teacher = t.checkpoint
			m.teachers++
		}
		found.head.key = fmt.Sprint("teacher ", m.teachers, " ", t.head.key)
	}
	for i, w := range windows {
		var ok bool
		if found.windows[i], ok = t.windows[windowDigest(w)]; !ok {
			return nil, fmt.Errorf("engine: window %d is not one that the teacher was taught", i)
		}
	}
	return found, nil
}
