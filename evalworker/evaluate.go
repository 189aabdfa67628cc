package evalworker

import (
	"context"
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// pendingTrial is a candidate of an ask that has no complete score yet.
type pendingTrial struct {
	number    int // in the ask
	candidate search.Candidate
	levels    level.Assignment
	refined   *bank.Bank   // that has the levels in place of the run's; nil: none
	windows   []int        // indices in the part of the text
	slope     bool         // the slope is asked for as well
	final     bool         // on held-out text: it answers the questions of the job's task as well
	score     rundir.Score // of the windows done so far
}

// Evaluate scores the candidates [From,To) of an ask and stores each score under the digest of all
// its inputs. Candidates that have a score already are skipped. The others are scored in groups
// that share computation. Scores of the windows done so far are stored regularly, so that an
// interruption costs only some seconds.
//
// If a candidate's output is not finite, its score says so. That is a result, not an error.
func (w *Workbench) Evaluate(ctx context.Context, in payload.EvaluateInput, report Reporter) (payload.EvaluateResult, error) {
	elapsed := machine.Stopwatch()
	var out payload.EvaluateResult
	r, err := rundir.Open(in.Folder)
	if err != nil {
		return out, err
	}
	if w.link.IsCopy(r.Folder) {
		r.Upload = w.link.Scores()
	}
	a, err := r.ReadAsk(in.Ask)
	if err != nil {
		return out, err
	}
	if in.From < 0 || in.To > len(a.Trials) || in.From > in.To {
		return out, fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: candidates [%d, %d) of %s, which has %d", in.From, in.To, in.Ask, len(a.Trials)))
	}
	part, err := r.Windows(a.Part)
	if err != nil {
		return out, err
	}
	var todo []*pendingTrial
	for i, t := range a.Trials[in.From:in.To] {
		phenotype, digest, err := r.IdentifyIn(a, t, part)
		if err != nil {
			return out, err
		}
		if _, err := remote.TakeScore(r, r.Upload, digest+".json"); err != nil {
			return out, err
		}
		s, ok, err := r.ReadScore(digest)
		if !ok && a.Part == rundir.PartHeldOut && r.Prepared.Task == "" {
			if s, ok = scoreFromBank(r, digest); ok {
				err = nil
			}
		}
		switch {
		case err != nil && !errors.Is(err, fault.ErrDamaged): // a damaged score is computed again
			return out, err
		case ok && (s.Failed == "" || r.Job.FitnessCommand == ""): // a command may have been mended
			out.Reused++
			if s.Failed != "" {
				out.Failed++
			}
			continue
		}
		n := &pendingTrial{number: in.From + i, candidate: t.Candidate, windows: t.Windows, slope: t.Slope, final: a.Part == rundir.PartHeldOut}
		n.levels = r.Assignment(t.Candidate)
		if header, ok := a.Refined[phenotype]; ok {
			if n.refined, err = w.host.OpenBank(r.RefinedDir(header), header); err != nil {
				return out, err
			}
		}
		n.score = readPartial(r, digest, part.Pick(t.Windows).Numbers)
		todo = append(todo, n)
	}
	if in.MarkFailed {
		for _, t := range todo {
			if err := failTrial(r, t, "it kept taking its workers down", &out); err != nil {
				return out, err
			}
		}
		return out, nil
	}
	if in.Shared != "" {
		if n := w.link.BatchPart(len(todo)); n < len(todo) {
			todo, out.Next = todo[:n], todo[n].number
		}
	}
	if len(todo) > 0 {
		err = w.score(ctx, r, part, todo, &out, report)
	}
	out.Seconds = elapsed().Seconds()
	return out, err
}

// failTrial stores a score that says why a trial failed.
func failTrial(r *rundir.Run, t *pendingTrial, why string, out *payload.EvaluateResult) error {
	t.score = rundir.Score{Digest: t.score.Digest, Windows: t.score.Windows, Failed: why}
	return storeTrial(r, t, out)
}

// storeTrial stores the complete score of a trial.
func storeTrial(r *rundir.Run, t *pendingTrial, out *payload.EvaluateResult) error {
	rundir.Stamp(&t.score)
	if err := writeComplete(r, t.score); err != nil {
		return err
	}
	if t.final {
		scoreToBank(r, t.score)
	}
	if t.score.Failed != "" {
		out.Failed++
	} else {
		out.Scored++
	}
	return nil
}
