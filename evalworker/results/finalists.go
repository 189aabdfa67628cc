package results

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Numbers of candidates to measure on held-out text. With a target, the front has a few candidates
// of nearly the same size, so fewer are enough.
const (
	FrontFinalists  = 12
	TargetFinalists = 3
	RandomBaselines = 2
	runnersUp       = 3
)

// Roles of the candidates of the final ask. Those with the types of one of llama.cpp's presets have
// its name, such as Q4_K_M.
const (
	RolePoint   = "point"   // on the front, or nearly as good as the point that it is compared with
	RoleDense   = "dense"   // the uncompressed model
	RoleUniform = "uniform" // the uniform candidate of the size of a point
	RoleLevel   = "level"   // one level for every unit
	RoleRandom  = "random"  // a random candidate of the target's size
	// The picks, at the size of a point, of estimates that others choose levels by.
	RoleErrors   = "weight-error"   // weight errors times mean squares of inputs, as llama.cpp does
	RoleGradient = "gradient-error" // (gradient · error)², as llamap does
	RoleFirst    = "first-pick"     // what prices pick, from which a search by a task or a command begins
	RoleOWL      = "owl"            // sparsities by the ratio of outliers in each block
)

// Choose writes the final ask: points spread over the front, the answers of the search,
// candidates that lost to them by less than the noise, the dense model and, for comparison, the
// uniform candidate of each point's size, candidates with the same level for every unit,
// llama.cpp's presets and random ones. All are to be scored on the same held-out windows; see
// [finalBuilder.limit] for how many of both there are. The answers come first, then what needs no
// further levels.
//
// archive and progress are the search's after its last step, and part holds the search's windows.
// groups has the number of trials in each group that is measured together.
func Choose(ctx context.Context, h *host.Host, r *rundir.Run, step int, archive *search.Archive, progress search.Progress, part corpus.Windows, report payload.Reporter) (trials []search.Trial, groups []int, err error) {
	f := &finalBuilder{run: r, known: map[string]int{}}
	f.final.Step, f.final.Part = step, rundir.PartHeldOut
	for i := range r.Prepared.HeldOut {
		f.windows = append(f.windows, i)
	}
	f.add(nil, RoleDense, "")
	refinings, err := r.ReadRefinings()
	if err != nil {
		return nil, nil, err
	}
	f.final.Refined, f.answers = refinings.Banks(), answersOf(r, progress.Incumbents)
	answers := slices.Clone(progress.Incumbents)
	for _, of := range refinings {
		if _, ok := f.final.Refined[of.Levels]; ok {
			answers, f.answers = append(answers, of.Candidate), append(f.answers, front.PointID(of.Levels))
		}
	}
	f.points(archive, answers)
	if r.Job.Space == jobs.SpaceSparsity && r.Job.Target != "" {
		lower, err := owl(ctx, h, r, report)
		if err != nil {
			return nil, nil, err
		}
		for _, c := range f.finals {
			f.add(r.Space.Cheapest(c, owlErrors(r.Space, c, lower)), RoleOWL, front.PointID(r.Space.Phenotype(c)))
		}
	}
	if r.Job.Measures() { // which may take minutes for each model
		err = f.firstPick()
	} else if err = f.baselines(); err == nil {
		err = f.rivals(archive, part)
	}
	if err != nil {
		return nil, nil, err
	}
	if r.Job.Runtime().Presets && (r.Job.Target != "" || !r.Job.Measures()) { // last, since they can have levels that the space lacks
		if err := addPresets(ctx, h, f); err != nil {
			return nil, nil, err
		}
	}
	left, groups := f.limit(runBudget(r, progress.Tokens))
	if err := durable.Write(filepath.Join(r.Folder, jobdir.Left), durable.EncodeJSON(left)); err != nil {
		return nil, nil, err
	}
	if err := durable.Write(filepath.Join(r.Folder, jobdir.Final), durable.EncodeJSON(f.final)); err != nil {
		return nil, nil, err
	}
	return f.final.Trials, groups, nil
}

// finalBuilder collects the candidates of the final ask without duplicates.
type finalBuilder struct {
	run     *rundir.Run
	final   Final
	windows []int
	known   map[string]int // trials by phenotype
	finals  []search.Candidate
	answers []string // ids of those that the run is asked for
}

// add adds a candidate in a role.
func (f *finalBuilder) add(c search.Candidate, as, of string) {
	key := f.run.Phenotype(c)
	at, ok := f.known[key]
	if !ok {
		at = len(f.final.Trials)
		f.known[key] = at
		f.final.Trials = append(f.final.Trials, search.Trial{ID: at, Candidate: c, Windows: f.windows})
	}
	if n := (Role{Trial: at, Role: as, Of: of}); !slices.Contains(f.final.Roles, n) {
		f.final.Roles = append(f.final.Roles, n)
	}
}

// points adds the front's points and the search's answers, each with its uniform candidate.
func (f *finalBuilder) points(archive *search.Archive, incumbents []search.Candidate) {
	n := FrontFinalists
	if f.run.Job.Target != "" {
		if n = TargetFinalists; f.run.Job.Measures() {
			n = 0
		}
	}
	f.finals = slices.Clone(incumbents)
	for _, e := range archive.Finalists(n) {
		f.finals = append(f.finals, e.Candidate)
	}
	space := f.run.Space
	slices.SortStableFunc(f.finals, func(a, b search.Candidate) int {
		return cmp.Or(cmp.Compare(space.Bytes(a), space.Bytes(b)), cmp.Compare(a.String(), b.String()))
	})
	f.finals = slices.CompactFunc(f.finals, search.Candidate.Equal)
	for _, c := range f.finals {
		f.add(c, RolePoint, "")
	}
	if f.run.Job.Measures() && f.run.Job.Target == "" {
		return
	}
	for _, c := range f.finals {
		f.add(space.Uniform(c), RoleUniform, front.PointID(space.Phenotype(c)))
	}
	if f.run.Costs == nil || f.run.Job.Target == "" || f.run.Job.Measures() || space.SubBlocks() { // there the table has no other estimates
		return
	}
	errors := weightErrors(f.run)
	for _, c := range f.finals {
		id := front.PointID(space.Phenotype(c))
		f.add(space.Cheapest(c, errors), RoleErrors, id)
		f.add(space.Cheapest(c, f.run.Costs.Squares), RoleGradient, id)
	}
}

// firstPick adds the candidate that the search had to beat, if it has a target and prices.
func (f *finalBuilder) firstPick() error {
	if f.run.Costs == nil || f.run.Job.Target == "" {
		return nil
	}
	c, err := f.run.SearchJob().FirstPick()
	if err == nil {
		f.add(c, RoleFirst, "")
	}
	return err
}

// rivals adds the candidates that are most nearly as good as a point: no larger, and worse by no
// more than the standard error of the difference, on the text that the point was last scored on.
// Only luck may have decided between them, and there is more held-out text.
func (f *finalBuilder) rivals(archive *search.Archive, part corpus.Windows) error {
	type rival struct {
		candidate search.Candidate
		of        string
		behind    float64 // in standard errors
	}
	var list []rival
	space := f.run.Space
	for _, c := range f.finals {
		phenotype := space.Phenotype(c)
		stage := archive.Stage(phenotype)
		if stage < 0 {
			continue
		}
		st, err := f.run.ReadScoredStep(stage, part)
		if err != nil {
			return err
		}
		point := st.Scored[slices.IndexFunc(st.Scored, func(t rundir.ScoredTrial) bool { return t.Phenotype == phenotype })].Score
		for _, t := range st.Scored {
			if _, ok := f.known[t.Phenotype]; ok || t.Score.Failed != "" || space.Bytes(t.Candidate) > space.Bytes(c) {
				continue
			}
			if d := t.Score.Minus(point).KL; d.Value < d.Error {
				list = append(list, rival{t.Candidate, front.PointID(phenotype), d.Value / d.Error})
			}
		}
	}
	slices.SortStableFunc(list, func(a, b rival) int { return cmp.Compare(a.behind, b.behind) })
	for _, r := range list[:min(runnersUp, len(list))] {
		f.add(r.candidate, RolePoint, r.of)
		f.add(space.Uniform(r.candidate), RoleUniform, front.PointID(space.Phenotype(r.candidate)))
	}
	return nil
}

// baselines adds candidates with the same level for every unit, and random ones.
func (f *finalBuilder) baselines() error {
	space, job := f.run.Space, f.run.SearchJob()
	if len(f.finals) == 0 {
		return nil
	}
	for _, c := range f.levels() {
		f.add(c, RoleLevel, "")
	}
	targets := []search.Target{job.Target, job.Target}
	if f.run.Job.Target == "" {
		targets = nil
		for i := range min(RandomBaselines, len(f.finals)) { // sizes spread over the front
			c := f.finals[(2*i+1)*len(f.finals)/(2*RandomBaselines)]
			targets = append(targets, search.Target{Kind: search.TargetSize, Value: float64(space.Bytes(c))})
		}
	}
	for i, t := range targets[:min(RandomBaselines, len(targets))] {
		list, err := space.RandomCandidates(t, i+1, job.Seed)
		if err != nil {
			return fault.Mark(fault.ErrJob, err)
		}
		f.add(list[i], RoleRandom, "")
	}
	return nil
}

// levels returns the candidates with the same level for every unit. With a target it returns only
// the two closest in size to the points. A drop space has none, since a model with all or no
// sub-blocks is not a useful baseline.
func (f *finalBuilder) levels() []search.Candidate {
	space := f.run.Space
	if space.SubBlocks() {
		return nil
	}
	all := space.UniformLevels() // from the largest to the smallest
	if f.run.Job.Target == "" {
		return all
	}
	size := space.Bytes(f.finals[len(f.finals)-1])
	at := slices.IndexFunc(all, func(c search.Candidate) bool { return space.Bytes(c) <= size })
	if at < 0 {
		at = len(all)
	}
	return all[max(0, at-1):min(len(all), at+1)]
}
