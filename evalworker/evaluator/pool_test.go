package evaluator

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

func TestKnownDigestIsNotComputedAgain(t *testing.T) {
	ref, p := modeltest.Folder(t), NewPool(Options{})
	t.Cleanup(p.Close)
	p.KnowDigest(ref, "known")
	s, err := p.Acquire(t.Context(), Key{Ref: ref})
	require.NoError(t, err)
	p.Release(s)
	require.Equal(t, "known", s.Key.Digest)
	_, err = p.Acquire(t.Context(), Key{Ref: ref, Digest: "another"})
	require.ErrorIs(t, err, fault.ErrChanged)
}

// TestPool checks that no more models are loaded than there are slots.
func TestPool(t *testing.T) {
	a, b := modeltest.Folder(t), modeltest.Folder(t)
	p := NewPool(Options{Slots: 2, Threads: 2})
	defer p.Close()
	get := func(ref string) *Slot {
		t.Helper()
		s, err := p.Acquire(t.Context(), Key{Ref: ref})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	one, two := get(a), get(a)
	full, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.Acquire(full, Key{Ref: a}); !errors.Is(err, context.Canceled) {
		t.Errorf("a third slot of two: %v", err)
	}
	p.Release(one)
	if s := get(a); s != one {
		t.Error("an idle slot that has the model was not used")
	}
	p.Release(one)
	p.Release(two)
	three := get(b) // replaces the model that has been idle the longest
	if four := get(a); four != two {
		t.Error("the slot used last was thrown out")
	}
	if n := len(p.checkpoints); n != 2 {
		t.Errorf("%d open model files, want 2", n)
	}
	p.Release(three)
	p.Release(two)
	get(b)
	get(b)
	if n := len(p.checkpoints); n != 1 {
		t.Errorf("%d open model files, want 1", n)
	}
	if _, err := NewPool(Options{}).Acquire(t.Context(), Key{Ref: a, Digest: "0123456789abcdef"}); !errors.Is(err, fault.ErrChanged) {
		t.Errorf("a model of another digest: %v", err)
	}
}

// TestTeachers checks that the dense model's predictions for a window are cached within the memory
// limit, and that they are the same when they are computed again.
func TestTeachers(t *testing.T) {
	ref := modeltest.Folder(t)
	windows := [][]int32{{1, 2, 3, 4}, {5, 6, 7, 8}, {9, 10, 11, 12}}
	for _, limit := range []int64{1 << 30, 1} {
		p := NewPool(Options{Teachers: limit})
		defer p.Close()
		s, err := p.Acquire(t.Context(), Key{Ref: ref})
		if err != nil {
			t.Fatal(err)
		}
		computed := 0
		for range 2 {
			for _, w := range windows {
				teacher, err := s.Teacher(t.Context(), [][]int32{w}, func() { computed++ })
				if err != nil {
					t.Fatal(err)
				}
				outcomes, err := s.Score(t.Context(), [][]int32{w}, teacher, []model.Variant{nil}, nil)
				if err != nil || outcomes[0].Err != nil || outcomes[0].Windows[0].KL != 0 {
					t.Fatalf("the dense model against itself: %+v, %v", outcomes, err)
				}
			}
		}
		kept, runs := 1, 6
		if limit > 1 {
			kept, runs = 3, 3
		}
		if len(s.teachers.kept) != kept || computed != runs {
			t.Errorf("with %d bytes for teachers %d of 3 windows are kept and %d were computed, want %d and %d", limit, len(s.teachers.kept), computed, kept, runs)
		}
		p.Release(s)
	}
}
