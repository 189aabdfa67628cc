package evalworker

import (
	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// workOf returns the proportions between the steps of a run, from which its time left is estimated.
// They are known only if the built-in engine does all the work, on text.
func workOf(r *rundir.Run, c model.Config) payload.Work {
	job, p := r.Job, r.Prepared
	if !evaluator.InEngine(c) || job.Evaluator == jobs.EvaluatorLlama || job.Task != "" || job.Measures() {
		return payload.Work{}
	}
	planned := forecast.WorkIn(p.Edition(), job, c)
	planned.Tokens = int64(p.SeqLen * len(p.Calibration)) // The text may be shorter than the job allows.
	w := planned.Stages(c)
	if !p.OnDemand() || p.Imatrix != "" || job.Memory != "" { // These runs have other steps before their file.
		w.Calibration, w.Costs = 0, 0
	}
	w.Finalists = results.TokenBudget(job, r.Space, len(p.Calibration), 0)
	// A finished run that is resumed keeps the scores of its baselines, and measures only its new files.
	// This comes last, because reading the ask adds the presets' levels to r.Space.
	if ask, err := r.ReadAsk(jobdir.Final); err == nil && len(ask.Trials) > 0 && unscoredWindows(r, ask, ask.Trials) == 0 {
		w.Finalists = int64(max(1, len(job.Files()))*len(ask.Trials[0].Windows)) * w.Window
	}
	return w
}

// unscoredWindows returns the total number of windows of those trials of an ask that have no score.
// A score that cannot be read counts as missing; the evaluation reports the error.
func unscoredWindows(r *rundir.Run, ask rundir.Ask, trials []search.Trial) (n int) {
	part, err := r.Windows(ask.Part)
	for _, t := range trials {
		if err != nil || !hasScore(r, ask, t, part) {
			n += len(t.Windows)
		}
	}
	return n
}

func hasScore(r *rundir.Run, ask rundir.Ask, t search.Trial, part corpus.Windows) bool {
	_, digest, err := r.IdentifyIn(ask, t, part)
	if err != nil {
		return false
	}
	_, ok, err := r.ReadScore(digest)
	return err == nil && ok
}

// workOfGroups returns the work of each group of finalists. A level counts for the first group that
// needs it.
func (w *Workbench) workOfGroups(r *rundir.Run, groups []payload.FinalistsGroup) ([]payload.GroupWork, error) {
	ask, err := r.ReadAsk(jobdir.Final)
	if err != nil {
		return nil, err
	}
	work := make([]payload.GroupWork, len(groups))
	built := 0.0
	for i, g := range groups {
		from, to := g.Candidates[0], g.Candidates[1]
		work[i].Windows = unscoredWindows(r, ask, ask.Trials[from:to])
		if len(g.Build) == 0 {
			continue
		}
		missing, err := w.missingModels(r, ask.Trials[:to])
		if err != nil {
			return nil, err
		}
		work[i].Models, built = max(0, missing-built), missing
	}
	return work, nil
}

// missingModels returns the number of levels that the bank lacks for some trials, per matrix.
func (w *Workbench) missingModels(r *rundir.Run, trials []search.Trial) (float64, error) {
	need, err := r.NeededFor(trials)
	if err != nil {
		return 0, err
	}
	b, err := w.host.Bank(r)
	if err != nil {
		return 0, err
	}
	missing := len(evaluator.MissingLevels(w.host.Options.Threads, b, need))
	return float64(missing) / float64(max(1, len(need))), nil
}
