package results

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Derive derives evaluations.jsonl, configs/, report.html and front.json from the log and the
// scores. It writes front.json last. A partial report covers the completed steps and the
// available held-out scores.
func Derive(in payload.ReportInput) (payload.ReportResult, error) {
	r, err := rundir.OpenSearch(in.Folder)
	if err != nil {
		return payload.ReportResult{}, err
	}
	rep, front, err := deriveFront(r, in)
	if err != nil {
		return payload.ReportResult{}, err
	}
	if err := durable.Write(filepath.Join(in.Folder, jobdir.Evaluations), rep.lines.Bytes()); err != nil {
		return payload.ReportResult{}, err
	}
	if err := writeHTML(r, front); err != nil {
		return payload.ReportResult{}, err
	}
	return summary(front, filepath.Join(in.Folder, jobdir.Front)), front.Write(in.Folder)
}

// deriveFront derives the front from the log and the scores, and writes the config files that it
// names.
func deriveFront(r *rundir.Run, in payload.ReportInput) (*reportBuilder, front.Front, error) {
	rep, err := newReportBuilder(r, in, jobdir.Final)
	if err != nil {
		return nil, front.Front{}, err
	}
	if !rep.partial && r.Job.FitnessCommand != "" && len(rep.finals) > 0 && !slices.ContainsFunc(rep.finals, func(f *finalScore) bool { return f.score != nil }) {
		// The run must not count as done, so that a mended command gets these models again.
		return nil, front.Front{}, fault.Mark(fault.ErrCandidate, fmt.Errorf("evalworker: none of the %d final models could be measured: %s", len(rep.finals), rep.finals[0].failed))
	}
	result := rep.front().Of(r.Job)
	if in.Ended != payload.EndedSmallBudget {
		result.Ended = cmp.Or(in.Ended, result.Ended)
	}
	result.Mixes = rep.mixes(result.Points)
	points := result.Mixes
	if len(points) == 0 {
		for _, p := range result.Points {
			points = append(points, p.Compressed)
		}
	}
	if result.Healed, err = rep.healed(points); err != nil {
		return nil, front.Front{}, err
	}
	if !in.Healing { // which begins with the answer of the search
		rep.chooseHealed(&result)
	}
	result.Files = result.FilesOf(r.Job)
	if r.Job.OnDevice() {
		if err := rep.onDevice(&result); err != nil {
			return nil, front.Front{}, err
		}
	}
	if r.Job.Memory != "" {
		if result.Shares, err = jobs.ReadShares(r.Folder); err != nil {
			return nil, front.Front{}, err
		}
	}
	return rep, result, rep.writeConfigs(result)
}

// newReportBuilder reads what a report is derived from: the log, its scores, and the scores of the
// candidates in some files like final.json.
func newReportBuilder(r *rundir.Run, in payload.ReportInput, asks ...string) (*reportBuilder, error) {
	rep := &reportBuilder{run: r, partial: in.Partial || in.Stopped, unfinished: in.Partial || in.Healing, archive: NewArchive(r), last: map[string]rundir.Score{}, candidates: map[string]search.Candidate{}, final: map[string]*finalScore{}}
	var err error
	if rep.refinings, err = r.ReadRefinings(); err != nil {
		return nil, err
	}
	if err := rep.readLog(in.Step); err != nil {
		return nil, err
	}
	for _, name := range asks {
		if err := rep.readFinal(name); err != nil {
			return nil, err
		}
	}
	if r.Prepared.Task == "" {
		return rep, nil
	}
	rep.task, err = score.Questions(r, rundir.PartHeldOut)
	return rep, err
}

// ReadFrontSoFar returns the front of a run, also of one that is at work: then from the steps and
// the scores that its folder has by now. If there is nothing yet, the error matches
// [fs.ErrNotExist].
func ReadFrontSoFar(folder string) (front.Front, error) {
	front, err := front.Read(folder)
	if err == nil && !front.Partial || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return front, err
	}
	r, err := rundir.OpenSearch(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return front, fault.Mark(fs.ErrNotExist, fmt.Errorf("evalworker: the run in %s has no front yet: it is being prepared", folder))
	}
	if err != nil {
		return front, err
	}
	_, front, err = deriveFront(r, payload.ReportInput{Folder: folder, Partial: true})
	if err == nil && len(front.Points) == 0 {
		err = fault.Mark(fs.ErrNotExist, fmt.Errorf("evalworker: the run in %s has no front yet: nothing has been scored", folder))
	}
	return front, err
}

// reportBuilder collects the content of a report.
type reportBuilder struct {
	run        *rundir.Run
	partial    bool // leave out missing scores
	unfinished bool // the run has not finished

	lines    bytes.Buffer // evaluations.jsonl
	archive  *search.Archive
	last     map[string]rundir.Score // last score of each phenotype in the search
	steps    int
	failed   int
	failures []string // the first reasons, if the job has a command
	progress search.Progress
	finals   []*finalScore          // in the order of the final ask
	final    map[string]*finalScore // the same by phenotype
	task     task.Task              // questions of the job's task

	refinings rundir.Refinings

	candidates map[string]search.Candidate // of the models in the report, by phenotype
}

// finalScore is a candidate of the final ask with its score on held-out text.
type finalScore struct {
	candidate search.Candidate
	phenotype string
	score     *rundir.Score // nil if there is none
	answers   []int         // to the questions of the job's task; nil if there are none
	failed    string        // why there is no score
	roles     []Role
}

// Evaluation is a line of evaluations.jsonl: one evaluation of the search. Lines are in the order
// of the log.
type Evaluation struct {
	Step      int              `json:"step"`
	ID        int              `json:"id"`        // of the trial
	Candidate search.Candidate `json:"candidate"` // see [search.Candidate]
	Levels    string           `json:"levels"`    // SHA-256 as in front.json
	Bytes     int64            `json:"bytes"`
	Bits      float64          `json:"bits_per_weight"`
	Windows   []int            `json:"windows"` // numbers in the text
	Tokens    int64            `json:"tokens"`  // scored positions

	objective.Scores[*float64] // null if it failed

	Numbers objective.Numbers `json:"numbers,omitempty"` // of a task or a command

	Failed string `json:"failed,omitempty"`
}

// readLog reads steps 0 to last, or all completed steps for a partial report.
func (p *reportBuilder) readLog(last int) error {
	r := p.run
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		return err
	}
	if p.partial {
		if last, err = rundir.LastStep(r.Folder); err != nil {
			return err
		}
	}
	for n := 0; n <= last; n++ {
		st, err := r.ReadScoredStep(n, part)
		if p.partial && errors.Is(err, rundir.ErrNoScore) {
			break
		}
		if err != nil {
			return err
		}
		p.archive.Add(st.Evaluations)
		for i, e := range st.Evaluations {
			p.add(st, i, e)
		}
		p.steps++
	}
	if p.steps == 0 && r.Costs == nil { // with costs, their pick is an answer without any step
		return nil
	}
	optimizer, _, err := r.OptimizerAfter(p.steps-1, part)
	if err == nil {
		p.progress = optimizer.Progress()
	}
	return err
}

// add adds one evaluation of the search.
func (p *reportBuilder) add(st rundir.ScoredStep, i int, e search.Evaluation) {
	t, s := st.Scored[i].Trial, st.Scored[i].Score
	line := Evaluation{Step: st.Step, ID: t.ID, Candidate: t.Candidate, Levels: e.Digest, Bytes: e.Bytes,
		Bits: p.run.Space.BitsPerWeight(t.Candidate), Windows: s.Windows, Tokens: e.Tokens, Numbers: e.Numbers, Failed: s.Failed}
	if e.Failed {
		p.failed++
		p.noteFailure(s)
	} else {
		line.Scores = objective.Map(e.Scores, func(v float64) *float64 { return &v })
		p.last[e.Digest] = s
	}
	p.lines.Write(durable.EncodeJSON(line))
}

// maxFailures is the number of failures of a command that a front names.
const maxFailures = 5

// noteFailure keeps the reason for which a command gave a candidate no score.
func (p *reportBuilder) noteFailure(s rundir.Score) {
	if s.Failed != "" && p.run.Job.FitnessCommand != "" && len(p.failures) < maxFailures && !slices.Contains(p.failures, s.Failed) {
		p.failures = append(p.failures, s.Failed)
	}
}

// readFinal reads the held-out scores of the candidates in final.json, or in another such file. For
// a partial report, missing ones are not an error.
func (p *reportBuilder) readFinal(name string) error {
	r := p.run
	ask, err := ReadFinal(r, name)
	if p.partial && errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	part, err := r.Windows(rundir.PartHeldOut)
	if err != nil {
		return err
	}
	// An answer that was refined since has no score, and would lose its place to a smaller model.
	if p.partial && name == jobdir.Final && !maps.Equal(ask.Refined, p.refinings.Banks()) {
		return nil
	}
	first := len(p.finals)
	for i, t := range ask.Trials {
		phenotype, digest, err := r.IdentifyIn(ask.Ask, t, part)
		if err != nil {
			return err
		}
		s, ok, err := r.ReadScore(digest)
		if err != nil {
			return err
		}
		if !ok && !p.partial {
			return fmt.Errorf("evalworker: candidate %d of %s has no score", i, name)
		}
		f := &finalScore{candidate: t.Candidate, phenotype: phenotype, failed: s.Failed}
		if p.noteFailure(s); ok && s.Failed == "" {
			f.score, f.answers = &s, r.ReadAnswers(digest)
		}
		p.finals = append(p.finals, f)
		p.final[phenotype] = f
	}
	for _, role := range ask.Roles {
		f := p.finals[first+role.Trial]
		f.roles = append(f.roles, role)
	}
	return nil
}

// front returns the content of front.json.
func (p *reportBuilder) front() front.Front {
	r := p.run
	f := front.Front{
		Version: front.Version, Model: r.Prepared.Model, Text: r.Prepared.Text, HeldOutText: cmp.Or(r.Prepared.HeldOutText, r.Prepared.Text),
		Space: r.Job.Space, Target: r.Job.Target, Method: r.Job.Method, Seed: r.Job.Seed, Numerics: r.Prepared.Numerics,
		SeqLen: r.Prepared.SeqLen, Windows: front.TextSplit{Calibration: r.Prepared.Calibration, Search: r.Prepared.Search, HeldOut: r.Prepared.HeldOut},
		Units: len(r.Space.Units), UnitWeights: r.Space.Params(), FixedBytes: r.Space.FixedBytes, DenseBytes: r.Prepared.DenseBytes,
		Steps: p.steps, Candidates: p.archive.Len(), Failed: p.failed, Tokens: p.progress.Tokens, Ended: p.progress.Ended,
		Points: p.points(), Baselines: p.baselines(), Partial: p.unfinished, Fitness: r.Job.Goal(), Failures: p.failures,
	}
	if d := p.final[search.LevelDense]; d != nil {
		f.Dense = p.measuredHeldOut(d.score, d.answers)
	}
	// The reference point is one that no sensible model is beyond: the size of the dense model, and
	// the KL divergence of a uniform prediction from a certain one.
	corner := []float64{1, math.Log(float64(r.Prepared.Vocab))}
	var volume [][]float64
	for _, e := range p.archive.Front() {
		volume = append(volume, []float64{float64(e.Bytes) / float64(r.Prepared.DenseBytes), e.KL})
	}
	f.Hypervolume = search.Hypervolume(volume, corner)
	return f
}

// baselines returns the compressed candidates of the final ask that are not only points.
func (p *reportBuilder) baselines() []front.Baseline {
	list := []front.Baseline{}
	for _, f := range p.finals {
		if len(f.candidate) == 0 {
			continue
		}
		b := front.Baseline{Compressed: p.compressed(f.phenotype, f.candidate)}
		if s, ok := p.last[f.phenotype]; ok && p.run.Job.Measures() {
			b.Search = MeasuredOf(&s)
		}
		for _, r := range f.roles {
			if r.Role != RolePoint && !slices.Contains(b.Kinds, r.Role) {
				b.Kinds = append(b.Kinds, r.Role)
			}
		}
		if len(b.Kinds) > 0 {
			list = append(list, b)
		}
	}
	slices.SortFunc(list, func(a, b front.Baseline) int { return front.Compare(a.Compressed, b.Compressed) })
	return list
}

// compressed returns the description of a candidate.
func (p *reportBuilder) compressed(phenotype string, c search.Candidate) front.Compressed {
	s, id := p.run.Space, front.PointID(phenotype)
	out := front.Compressed{ID: id, Levels: phenotype, Config: configFile(id), Size: p.run.Size(c), Bits: s.BitsPerWeight(c), Removed: s.Removed(c), Refined: p.refined(phenotype)}
	out.RefinementTrial = p.refinings.Trial(phenotype)
	p.candidates[phenotype] = c
	if f := p.final[phenotype]; f != nil {
		out.HeldOut = p.measuredHeldOut(f.score, f.answers)
	}
	return out
}

// configFile returns the path of a config file, relative to the run folder.
func configFile(id string) string { return jobdir.Configs + "/" + id + ".txt" }

// MeasuredOf returns the means of a score, or nil for a nil score.
func MeasuredOf(s *rundir.Score) *front.Measured {
	if s == nil {
		return nil
	}
	return &front.Measured{Windows: len(s.Windows), Tokens: s.Total(), Scores: s.Means(), PerToken: s.Positions.Summary(), Numbers: s.Numbers}
}

// onWindows returns the part of a score for some of its windows.
func onWindows(s *rundir.Score, windows []int) rundir.Score {
	out := rundir.Score{Windows: windows}
	from := s.Scores()
	to := out.Scores()
	for i, number := range s.Windows {
		if !slices.Contains(windows, number) {
			continue
		}
		out.Tokens = append(out.Tokens, s.Tokens[i])
		for _, o := range objective.List() {
			*to.Of(o) = append(*to.Of(o), (*from.Of(o))[i])
		}
	}
	out.Sums = objective.Sums(to)
	return out
}

// measuredHeldOut returns the means of a model's score on held-out text, with its accuracy if it
// has answers. It returns nil for a nil score.
func (p *reportBuilder) measuredHeldOut(s *rundir.Score, answers []int) *front.Measured {
	if s == nil {
		return nil
	}
	m := MeasuredOf(s)
	for _, d := range p.run.Prepared.Domains { // which it has if there are several texts
		m.Domains = append(m.Domains, front.DomainScore{Name: d.Name, Scores: onWindows(s, d.Windows).Means()})
	}
	if dense := p.final[search.LevelDense]; answers != nil && dense != nil && dense.answers != nil {
		m.Task = score.Grade(p.task, answers, dense.answers)
		if p.run.Job.Fitness == objective.Error.Name {
			m.Numbers = objective.Numbers{objective.Error.Name: 1 - m.Task.Accuracy.Value}
		}
	}
	return m
}

// writeConfigs writes the config file of every model that the front names.
func (p *reportBuilder) writeConfigs(f front.Front) error {
	named := map[string]search.Candidate{} // a baseline may be a point as well
	for _, x := range f.Points {
		named[x.Config] = p.candidates[x.Levels]
	}
	for _, x := range f.Baselines {
		named[x.Config] = p.candidates[x.Levels]
	}
	for _, x := range f.Mixes {
		named[x.Config] = p.candidates[x.Levels]
	}
	for name, c := range named {
		var b bytes.Buffer
		if err := p.run.Space.WriteConfig(&b, c); err != nil {
			return err
		}
		if err := durable.Write(filepath.Join(p.run.Folder, filepath.FromSlash(name)), b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}

// healed returns the healed form of each point that has one, in the order of points.
func (p *reportBuilder) healed(points []front.Compressed) ([]front.Healed, error) {
	var list []front.Healed
	for _, of := range points {
		h, err := p.run.ReadHealed(of.ID, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		s, ok, err := p.run.ReadScore(h.Score)
		if err != nil {
			return nil, err
		}
		if !ok || s.Failed != "" {
			continue
		}
		n := front.Healed{
			ID: of.ID + front.HealedSuffix, Parent: of.ID, Config: of.Config, Delta: jobdir.Heal + "/" + of.ID + "/" + training.DeltaFile, DeltaDigest: h.Delta,
			Method: h.Method, Steps: h.Steps, Tokens: h.Tokens, Bytes: of.Bytes + h.Beside, Beside: h.Beside, HeldOut: p.measuredHeldOut(&s, p.run.ReadAnswers(h.Score)),
			Bits: of.Bits + 8*float64(h.Beside)/float64(p.run.Space.Params()),
		}
		if f := p.final[of.Levels]; f != nil && f.score != nil && slices.Equal(f.score.Windows, s.Windows) {
			n.Gain = &front.Gain{ID: of.ID, Bytes: of.Bytes, Scores: f.score.Minus(s)}
		}
		list = append(list, n)
	}
	return list, nil
}
