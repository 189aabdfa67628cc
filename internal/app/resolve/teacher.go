package resolve

import (
	"context"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/pairing"
)

// settleTeacher returns the teacher that a new job uses. It refuses one whose vocabulary does not
// fit the model, and names the differences between their tokenizers.
func (rs *Resolver) settleTeacher(ctx context.Context, model, teacher string) (string, error) {
	teacher, err := rs.teacherFor(ctx, model, teacher)
	if err != nil || teacher == "" {
		return teacher, err
	}
	student, errStudent := rs.OpenAny(ctx, model)
	original, errOriginal := rs.OpenAny(ctx, teacher)
	if errStudent != nil || errOriginal != nil {
		return teacher, nil // The checks of the job report these errors.
	}
	match, err := pairing.Compare(original, student)
	if err == nil {
		_, err = match.TeacherRows()
	}
	if err != nil {
		return teacher, fault.Setting("teacher", "%w", err)
	}
	for _, text := range match.Report().Texts() {
		rs.Say("warning the teacher reads the model's tokens, although the model differs from it: %s", text)
	}
	return teacher, nil
}
