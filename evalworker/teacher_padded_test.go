package evalworker

import (
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
)

// TestPaddedTeacher checks that a model teaches itself with another number of rows in its
// embedding, and with its tokens in another order.
func TestPaddedTeacher(t *testing.T) {
	plain, padded := modeltest.Version{}.Folder(t), modeltest.Version{Padding: 32}.Folder(t)
	swapped := modeltest.Version{Swapped: [][2]int{{2, 700}}}.Folder(t)
	pool := evaluator.NewPool(evaluator.Options{})
	defer pool.Close()
	windows := [][]int32{{1, 2, 3, 4, 5, 6, 7}, {9, 8, 7, 6}}
	for _, key := range []evaluator.Key{{Ref: plain, Teacher: padded}, {Ref: padded, Teacher: plain}, {Ref: plain, Teacher: swapped}, {Ref: plain}} {
		s, err := pool.Acquire(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		teacher, err := s.Teacher(t.Context(), windows, func() {})
		if err != nil {
			t.Fatal(err)
		}
		scores, err := s.Score(t.Context(), windows, teacher, []model.Variant{nil}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, w := range scores[0].Windows {
			if w.KL > 1e-6 || w.KL < -1e-6 {
				t.Errorf("%s from %s: KL %v", key.Ref, key.Teacher, w.KL)
			}
		}
		pool.Release(s)
	}
}
