package evaluator

import (
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/model"
)

// CanTeach returns an error unless a model can be the teacher of another one in a run or a
// training. Their embeddings may differ in padding and in the order of their tokens.
func CanTeach(teacher, m *model.Checkpoint) error {
	_, err := teacherRows(teacher, m, false)
	return err
}

// teacherRows returns the teacher's row for each row of a student, or -1 for a row that is left
// out. See [Key.SharedTokens] for sharedTokens.
func teacherRows(teacher, student *model.Checkpoint, sharedTokens bool) ([]int32, error) {
	match, err := pairing.Compare(teacher, student)
	if err != nil {
		return nil, err
	}
	if sharedTokens {
		return match.OriginalRows(), nil
	}
	return match.TeacherRows()
}

// Ignore leaves some tokens out of the slot's scores, as [engine.Model.Ignore] does. The caller
// must restore them, by passing nil, before it releases the slot.
func (s *Slot) Ignore(tokens []int32) {
	if e, ok := s.Evaluator.(interface{ Ignore(tokens []int32) }); ok {
		e.Ignore(tokens)
	}
}

// Pair tells a runtime how the tokens of the loaded model, which is the match's file, correspond to
// those of the model that taught. Until the next Load, the runtime normalizes all predictions but
// its answers over the paired tokens. Passages are always in the ids of the loaded model.
func Pair(rt Runtime, match *pairing.Match) {
	if r, ok := rt.(interface{ Pair(match *pairing.Match) }); ok {
		r.Pair(match)
	}
}
