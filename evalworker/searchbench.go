package evalworker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// SearchPoint is the answer of a search after it has spent some tokens.
type SearchPoint = report.SearchPoint

// SearchBench says which searches [CompareSearches] runs.
type SearchBench struct {
	Methods []string // distinct ones that take a target: guided, evopress or random
	Seeds   int      // for each method, counted up from the job's; at least 1
	HeldOut int      // windows to measure answers on, at most; at least 1
}

// jobs returns the job of each method. Settings of evolution go to evopress alone.
func (b SearchBench) jobs(job jobs.Run) (all []jobs.Run, err error) {
	evolves := job.Schedule == jobs.SchedulePublished || !reflect.ValueOf(job.Evolution()).IsZero()
	if evolves && !slices.Contains(b.Methods, jobs.MethodEvoPress) {
		return nil, fault.BadSetting("methods", "the job has settings of %s, which is not among these methods", jobs.MethodEvoPress)
	}
	if job.Measures() {
		return nil, fault.BadSetting("fitness", "searches are compared by tokens of a text, which %s does not depend on", job.Fitness)
	}
	job.Refine = "" // for which a search would skip its steps
	for i, method := range b.Methods {
		run := job
		if run.Method = method; method != jobs.MethodEvoPress {
			run.Schedule, run.Generations, run.Offspring, run.Mutations, run.Survivors, run.StageTokens = jobs.ScheduleScaled, 0, 0, 0, nil, nil
		}
		if slices.Contains(b.Methods[:i], method) {
			return nil, fault.BadSetting("methods", "%s is listed twice", method)
		}
		if err := run.Validate(); err != nil {
			return nil, fault.AsUsage(err)
		}
		all = append(all, run)
	}
	return all, nil
}

// CompareSearches runs the search of a valid job with a target by each method and seed, in
// temporary folders, and returns their answers at [report.Marks] with the baselines. Methods that do
// not suit the job are an error before anything is computed. progress is told how far each search,
// such as "guided 2", has come; its activity is empty when it has ended.
func CompareSearches(ctx context.Context, job jobs.Run, b SearchBench, o Options, progress func(search, activity string, p payload.Progress)) (report.Comparison, error) {
	out := report.Comparison{Model: job.ModelName(), Target: job.Target, Budget: job.Budget, Curves: make([]report.SearchCurve, len(b.Methods)*b.Seeds)}
	runs, err := b.jobs(job)
	if err != nil {
		return out, err
	}
	dir, err := os.MkdirTemp("", "paretopress-bench-")
	if err != nil {
		return out, err
	}
	defer func() { _ = durable.RemoveAll(dir) }() // the system clears it in the end

	priced := max(0, slices.Index(b.Methods, jobs.MethodGuided)) // whose prices give more baselines
	var text []byte
	for seed := range b.Seeds { // so that a method that cannot begin fails soon
		for m, run := range runs {
			run.Seed += uint64(seed)
			name := fmt.Sprint(run.Method, " ", run.Seed)
			folder := filepath.Join(dir, fmt.Sprint(run.Method, "-", run.Seed))
			if err := run.Write(folder); err != nil {
				return out, err
			}
			if text != nil { // a model would write another text for each seed
				if err := durable.Write(filepath.Join(folder, jobdir.Text), text); err != nil {
					return out, err
				}
			}
			curve, baselines, err := benchSearch(ctx, folder, report.Marks(job.Budget), b.HeldOut, seed == 0 && m == priced, o,
				func(activity string, p payload.Progress) { progress(name, activity, p) })
			if err == nil && text == nil && job.WritesText() {
				text, err = os.ReadFile(filepath.Join(folder, jobdir.Text))
			}
			if err != nil {
				return out, err
			}
			progress(name, "", payload.Progress{})
			out.Curves[m*b.Seeds+seed], out.Baselines = curve, append(out.Baselines, baselines...)
		}
	}
	out.Uniform = uniformOf(out.Baselines)
	return out, nil
}

// BenchSearch runs the search of a job with a target, and returns its last answer within each of
// the given numbers of tokens, which ascend, scored on up to heldOut windows of held-out text. The
// first answer and the last are included; baseline is the uniform candidate. It does not take the
// time that the bank needs as the search's.
func BenchSearch(ctx context.Context, folder string, marks []int64, heldOut int, o Options, report func(activity string, p payload.Progress)) (points []SearchPoint, baseline SearchPoint, err error) {
	curve, baselines, err := benchSearch(ctx, folder, marks, heldOut, true, o, report)
	return curve.Points, uniformOf(baselines), err
}

func uniformOf(baselines []report.Baseline) SearchPoint {
	for _, b := range baselines {
		if slices.Contains(b.Kinds, results.RoleUniform) {
			return b.SearchPoint
		}
	}
	return SearchPoint{}
}

// benchSearch is [BenchSearch], with all baselines if compare is set and otherwise with none.
func benchSearch(ctx context.Context, folder string, marks []int64, heldOut int, compare bool, o Options, progress func(string, payload.Progress)) (curve report.SearchCurve, baselines []report.Baseline, err error) {
	w := NewWorkbench(o)
	defer func() { _ = w.Close() }() // all results are stored already
	l := &local{bench: w, folder: folder, report: progress}
	steps, points, err := l.searchTo(ctx, marks)
	if err != nil {
		return curve, nil, err
	}
	r, err := rundir.OpenSearch(l.folder)
	if err != nil {
		return curve, nil, err
	}
	curve = report.SearchCurve{Method: r.Job.Method, Seed: r.Job.Seed, Points: points}
	if plan := results.PlanOf(r); plan != nil {
		curve.Plan, curve.Variant = plan.String(), !plan.Published
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		return curve, nil, err
	}
	ask := rundir.Ask{Part: rundir.PartHeldOut}
	var into []*SearchPoint // for the scores of each trial
	for i, step := range steps {
		optimizer, _, err := r.OptimizerAfter(step, part)
		if err != nil {
			return curve, nil, err
		}
		answers := optimizer.Progress().Incumbents
		if len(answers) == 0 {
			return curve, nil, fault.Job("evalworker: %s finds no result within %d tokens", r.Job.Method, marks[len(marks)-1])
		}
		ask.Trials, into = append(ask.Trials, search.Trial{Candidate: answers[0]}), append(into, &points[i])
	}
	if compare {
		if baselines, err = l.addBaselines(ctx, r, steps[len(steps)-1], &ask); err != nil {
			return curve, nil, err
		}
		for i := range baselines {
			into = append(into, &baselines[i].SearchPoint)
		}
	}
	return curve, baselines, l.scoreHeldOut(ctx, r, ask, heldOut, into)
}

// searchTo searches up to the last of some numbers of tokens. It returns the first step and the last
// one within each number, none twice, with their tokens, times and generations.
func (l *local) searchTo(ctx context.Context, marks []int64) (steps []int, points []SearchPoint, err error) {
	var began time.Time
	errSearched := errors.New("the search is over")
	run := payload.RunInput{Budget: marks[len(marks)-1]}
	_, err = l.run(ctx, run, func(ctx context.Context, activity string, in any) (any, error) {
		if activity == workflows.ActivityFinalists {
			return nil, errSearched
		}
		ask, advances := in.(payload.AdvanceInput)
		if !advances {
			return l.doWithoutFiles(ctx, activity, in)
		}
		began = cmp.Or(began, time.Now())
		adv, err := l.bench.Advance(ctx, ask, l.reporter(activity))
		if err != nil || ask.Step < 0 && !adv.Done {
			return adv, err
		}
		// The step before stays only if it is the first, or the last within a mark.
		if n := len(points) - 1; n > 0 && !slices.ContainsFunc(marks, func(m int64) bool { return points[n].Tokens <= m && m < adv.Tokens }) {
			steps, points = steps[:n], points[:n]
		}
		steps, points = append(steps, ask.Step), append(points, SearchPoint{Tokens: adv.Tokens, Seconds: time.Since(began).Seconds(), Generation: adv.Generation})
		return adv, nil
	})
	if !errors.Is(err, errSearched) {
		return nil, nil, err
	}
	return steps, points, nil
}

// addBaselines adds to an ask, whose last trial is the answer after a step, the baselines of that
// size that a run would measure, and the original. It returns their kinds. A random mix is left
// out, since method random draws many.
func (l *local) addBaselines(ctx context.Context, r *rundir.Run, step int, ask *rundir.Ask) (list []report.Baseline, err error) {
	if _, err := l.bench.Finalists(ctx, payload.FinalistsInput{Folder: l.folder, Step: step}, l.reporter(workflows.ActivityFinalists)); err != nil {
		return nil, err
	}
	first := len(ask.Trials)
	answer := ask.Trials[first-1].Candidate
	id := front.PointID(r.Space.Phenotype(answer))
	add := func(c search.Candidate, kind string) {
		at := slices.IndexFunc(ask.Trials[first:], func(t search.Trial) bool { return t.Candidate.Equal(c) })
		if at < 0 {
			at, ask.Trials, list = len(list), append(ask.Trials, search.Trial{Candidate: c}), append(list, report.Baseline{})
		}
		if list[at].Kinds = append(list[at].Kinds, kind); export.PresetOf(kind) != "" {
			list[at].Presets = append(list[at].Presets, kind)
		}
	}
	for _, name := range []string{jobdir.Final, jobdir.Left} {
		final, err := results.ReadFinal(r, name)
		if err != nil {
			return nil, err
		}
		ask.Beside = final.Beside // the same in both
		for _, role := range final.Roles {
			c := final.Trials[role.Trial].Candidate
			if role.Of == id && role.Role != results.RolePoint || export.PresetOf(role.Role) != "" && objective.SameSize(r.Space.Bytes(c), r.Space.Bytes(answer)) {
				add(c, role.Role)
			}
		}
	}
	add(nil, report.KindOriginal)
	return list, nil
}

// scoreHeldOut scores the candidates of an ask on windows spread over the held-out text, and
// describes each in its point.
func (l *local) scoreHeldOut(ctx context.Context, r *rundir.Run, ask rundir.Ask, windows int, into []*SearchPoint) error {
	part, err := r.Windows(rundir.PartHeldOut)
	if err != nil {
		return err
	}
	for i := range ask.Trials {
		ask.Trials[i].ID, ask.Trials[i].Windows = i, part.Spread(windows)
	}
	if err := durable.Write(filepath.Join(r.Folder, jobdir.Curve), durable.EncodeJSON(ask)); err != nil {
		return err
	}
	if err := l.measure(ctx, r, jobdir.Curve, ask.Trials, 0, len(ask.Trials)); err != nil {
		return err
	}
	for i, t := range ask.Trials {
		phenotype, digest, err := r.Identify(t, part)
		if err != nil {
			return err
		}
		s, ok, err := r.ReadScore(digest)
		if err != nil {
			return err
		}
		if !ok || s.Failed != "" {
			return fmt.Errorf("evalworker: candidate %d of %s has no score: %s", i, jobdir.Curve, s.Failed)
		}
		p := into[i]
		p.ID, p.Bytes, p.Bits, p.Scores = report.KindOriginal, r.Prepared.DenseBytes, 16, s.Means()
		if len(t.Candidate) > 0 {
			p.ID, p.Bytes, p.Bits = front.PointID(phenotype), r.Space.Bytes(t.Candidate), r.Space.BitsPerWeight(t.Candidate)
		}
	}
	return nil
}
