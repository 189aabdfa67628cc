package results

import (
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Answers returns the mixes that a run would end with now: those of its files, or the one for its
// target.
func Answers(r *rundir.Run) (all []search.Candidate, err error) {
	run := *r // whose space the final ask widens
	rep, f, err := deriveFront(&run, payload.ReportInput{Folder: r.Folder, Partial: true})
	if err != nil {
		return nil, err
	}
	for _, p := range f.Points {
		// A baseline can have levels that the space lacks.
		if c := rep.candidates[p.Levels]; f.Chosen(p.ID) && r.Space.Check(c) == nil {
			all = append(all, c)
		}
	}
	return all, nil
}

// refined describes the refined form that stands for a mix; nil if there is none.
func (p *reportBuilder) refined(phenotype string) *front.Refined {
	best := p.refinings.Best(phenotype)
	if best == nil {
		return nil
	}
	return &front.Refined{Bank: rundir.RefinedBank(best.Bank), Tokens: int64(best.Windows() * p.run.Prepared.SeqLen), Before: best.Verdict.Before, After: best.Verdict.After}
}

// RemoveCheck removes what is stored of how a model's file answers.
func RemoveCheck(folder, id string) error {
	all, err := ReadChecks(folder)
	if _, checked := all[id]; err != nil || !checked {
		return err
	}
	delete(all, id)
	return durable.Write(filepath.Join(folder, jobdir.Checks), durable.EncodeJSON(all))
}
