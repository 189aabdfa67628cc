package evaluator

import (
	"context"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/internal/machine"
)

// teachers is a least-recently-used cache of the dense models' predictions for windows, limited in
// bytes.
type teachers struct {
	limit int64
	busy  chan struct{} // holds a token while no goroutine computes a teacher

	mu    sync.Mutex
	kept  map[teacherKey]*keptTeacher
	bytes int64
	clock int64 // counts uses
}

// teacherKey identifies a teacher by its model and its window.
type teacherKey struct {
	model    string // digest
	rows     string // see Slot.rows
	numerics Numerics
	by       string // evaluator
	window   string // tokens, see [WindowKey]
}

// keptTeacher is the teacher of one window.
type keptTeacher struct {
	Teacher
	used int64
}

func newTeachers(limit int64) *teachers {
	t := &teachers{limit: limit, busy: make(chan struct{}, 1), kept: map[teacherKey]*keptTeacher{}}
	t.busy <- struct{}{}
	return t
}

// MaxTeacherWindows returns how many windows of seqLen tokens the cache can hold teachers for, at
// least one.
func (s *Slot) MaxTeacherWindows(seqLen int) int {
	return max(1, int(s.teachers.limit/s.TeacherBytes(seqLen)))
}

// MaxTexts returns how many texts of n tokens to generate at a time, at least one: as many as fit
// into the memory for teachers.
func (s *Slot) MaxTexts(n int) int { return max(1, int(s.teachers.limit/s.TextBytes(n))) }

// Teacher returns the predictions for windows of the slot's model or, if its key names another one,
// of that. It computes the parts that are not in the pool's cache and adds them to it, and calls
// progress from time to time while it computes.
func (s *Slot) Teacher(ctx context.Context, windows [][]int32, progress func()) (Teacher, error) {
	return s.CountedTeacher(ctx, windows, func(int) { progress() })
}

// CountedTeacher is like [Slot.Teacher], but tells progress how many windows it has computed.
func (s *Slot) CountedTeacher(ctx context.Context, windows [][]int32, progress func(done int)) (Teacher, error) {
	if s.teacher != nil {
		return s.teacher.CountedTeacher(ctx, windows, progress)
	}
	t, digest := s.teachers, s.Digest()
	keys := make([]teacherKey, len(windows))
	for i, w := range windows {
		keys[i] = teacherKey{digest, s.rows, s.Key.Numerics, s.Key.Evaluator, WindowKey(w)}
	}
	found := make([]Teacher, len(windows))
	if t.find(keys, found) {
		return s.Join(found...), nil
	}
	// One at a time: another slot probably needs the same windows.
	select {
	case <-t.busy:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { t.busy <- struct{}{} }()
	if t.find(keys, found) {
		return s.Join(found...), nil
	}
	var missing [][]int32
	for i, w := range windows {
		if found[i] == nil {
			missing = append(missing, w)
		}
	}
	elapsed := machine.Stopwatch()
	computed, err := s.Teach(ctx, missing, nil, progress)
	if err != nil {
		return nil, err
	}
	s.Speed = float64(len(missing)*len(missing[0])) / elapsed().Seconds()
	for i, w := range windows {
		if found[i] == nil {
			found[i] = computed.Only(w)
			t.keep(keys[i], found[i])
		}
	}
	return s.Join(found...), nil
}

// WindowKey returns the tokens of a window as a string, for use as a map key.
func WindowKey(window []int32) string {
	b := make([]byte, 0, 4*len(window))
	for _, id := range window {
		b = append(b, byte(id), byte(id>>8), byte(id>>16), byte(id>>24))
	}
	return string(b)
}

// find fills in the cached teachers and reports whether none is missing.
func (t *teachers) find(keys []teacherKey, found []Teacher) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, k := range keys {
		if e := t.kept[k]; e != nil {
			t.clock++
			e.used = t.clock
			found[i] = e.Teacher
		}
	}
	return !slices.Contains(found, nil)
}

// keep adds a teacher to the cache and evicts others while the cache is over its limit.
func (t *teachers) keep(key teacherKey, teacher Teacher) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clock++
	t.kept[key] = &keptTeacher{teacher, t.clock}
	t.bytes += teacher.Bytes()
	for t.bytes > t.limit && len(t.kept) > 1 {
		var oldest *keptTeacher
		var at teacherKey
		for k, e := range t.kept {
			if oldest == nil || e.used < oldest.used {
				oldest, at = e, k
			}
		}
		t.bytes -= oldest.Bytes()
		delete(t.kept, at)
	}
}
