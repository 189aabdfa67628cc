package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/objective"
)

// KindOther is the kind of a model that somebody else has made, or another run.
const KindOther = "other file"

// AddOther adds a file that was measured as the run's own models were, with the sentence that
// compares it with them, whichever is better. It needs a name, bytes and scores, and keeps a
// Closeness that is set.
func (r *Run) AddOther(m Model) Model {
	m.ID, m.Kinds, m.Worth = m.Name, []string{KindOther}, r.beside(m)
	m.Closeness = cmp.Or(m.Closeness, objective.Closeness(m.KL.Value))
	r.Models = append(r.Models, m)
	return m
}

// beside compares a file with the run's best model that is no larger or, if all are larger, with the
// smallest.
func (r *Run) beside(other Model) string {
	own := slices.DeleteFunc(slices.Clone(r.Models), func(m Model) bool { return m.Kinds != nil || m.Searched })
	if len(own) == 0 {
		return ""
	}
	m := slices.MinFunc(own, func(a, b Model) int { return cmp.Compare(a.Bytes, b.Bytes) })
	for _, x := range own {
		if (x.Bytes <= other.Bytes || objective.SameSize(x.Bytes, other.Bytes)) && x.KL.Value < m.KL.Value {
			m = x
		}
	}
	size := "of the same size"
	if more := 100 * (float64(m.Bytes)/float64(other.Bytes) - 1); !objective.SameSize(m.Bytes, other.Bytes) {
		size = fmt.Sprintf("which is %.0f %% larger", max(1, more))
		if more < 0 {
			size = fmt.Sprintf("which is %.0f %% smaller", max(1, -more))
		}
	}
	name := m.ID
	for _, f := range r.Files {
		if f.ID == m.ID {
			name = f.Path
		}
	}
	ours := fmt.Sprintf("the run's %s, %s", name, size)
	switch {
	case other.TokenizerDifferences != nil:
		return fmt.Sprintf("Its KL divergence cannot rank it against %s, because %s.", ours, other.TokenizerDifferences[0])
	case max(m.KL.Value, other.KL.Value) < objective.AsGood:
		return fmt.Sprintf("So is %s. Choose by size and speed.", ours)
	case !objective.Ranks(m.KL, other.KL):
		return fmt.Sprintf("Within the measurement error it is equal to %s. Choose by size and speed.", ours)
	case other.KL.Value < objective.AsGood: // whose ratio would be one of noise
		return fmt.Sprintf("It is closer to the original than %s.", ours)
	case other.KL.Value < m.KL.Value:
		return fmt.Sprintf("It has %.1f times lower KL divergence than %s.", m.KL.Value/other.KL.Value, ours)
	case m.KL.Value < objective.AsGood:
		return fmt.Sprintf("It is farther from the original than %s.", ours)
	}
	return fmt.Sprintf("It has %.1f times the KL divergence of %s.", other.KL.Value/m.KL.Value, ours)
}
