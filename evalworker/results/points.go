package results

import (
	"cmp"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/score"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// points returns the search's answers and the points of the front that are better than all smaller
// ones by more than the noise. Candidates that nearly were on the front and have a score on
// held-out text are treated like those on it.
func (p *reportBuilder) points() []front.Point {
	points := []front.Point{}
	seen := map[string]bool{}
	add := func(phenotype string, c search.Candidate, answer bool) {
		if seen[phenotype] {
			return
		}
		seen[phenotype] = true
		id, kind := front.PointID(phenotype), ""
		if better, role := p.better(id, p.final[phenotype]); better != nil {
			phenotype, c, kind = better.phenotype, better.candidate, role
			if seen[phenotype] {
				return
			}
			seen[phenotype] = true
		}
		n := p.point(id, phenotype, c)
		n.Answer, n.Baseline = answer, kind
		points = append(points, n)
	}
	for _, c := range p.progress.Incumbents {
		add(p.run.Phenotype(c), c, true)
	}
	for _, e := range p.archive.Front() {
		add(e.Digest, e.Candidate, false)
	}
	for _, f := range p.finals {
		if f.score != nil && slices.ContainsFunc(f.roles, func(r Role) bool { return r.Role == RolePoint }) {
			add(f.phenotype, f.candidate, false)
		}
	}
	answers := p.markAnswers(points)
	if p.run.Job.Target == "" && p.run.Job.Fitness == "" && slices.Contains(p.run.Job.Objectives, objective.Error.Name) {
		answers = 0 // those for sizes that the search chose are its answers by KL
	}
	slices.SortFunc(points[answers:], func(a, b front.Point) int { // of two that nothing tells apart, the first stays
		return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.KL(), b.KL()), cmp.Compare(a.ID, b.ID))
	})
	stay := search.Distinct(len(points), answers, func(i, j int) bool { return p.covers(points[i], points[j]) })
	for to, from := range stay {
		points[to] = points[from]
	}
	points = points[:len(stay)]
	slices.SortFunc(points, func(a, b front.Point) int { return front.Compare(a.Compressed, b.Compressed) })
	return points
}

// markAnswers moves the mark of each answer to the point that is the best in its place, which can
// be another one once all are measured on the same text: with a target, any that meets it;
// otherwise one that is better than the answer in some objective and worse in none. The mean
// decides, as in [reportBuilder.better]. It puts the answers first and returns their number.
func (p *reportBuilder) markAnswers(points []front.Point) (answers int) {
	var chosen []string
	for _, answer := range points {
		if !answer.Answer {
			continue
		}
		for range points { // scores on several texts can contradict each other without end
			at := slices.IndexFunc(points, func(n front.Point) bool { return p.beats(n, answer) })
			if at < 0 {
				break
			}
			answer = points[at]
		}
		chosen = append(chosen, answer.ID)
	}
	for i := range points {
		if points[i].Answer = slices.Contains(chosen, points[i].ID); points[i].Answer {
			n := points[i]
			copy(points[answers+1:], points[answers:i])
			points[answers] = n
			answers++
		}
	}
	return answers
}

// beats reports whether a is the better answer in the place of b, on the text that both were
// measured on. Scores of the search, which has compared them already, do not count for a target.
func (p *reportBuilder) beats(a, b front.Point) bool {
	if p.run.Job.Measures() { // few held-out questions would choose by luck, and flatter their choice
		return false
	}
	s, t, heldOut := p.common(a, b)
	target := p.run.SearchJob().Target
	sized := target.Kind == ""
	if a.ID == b.ID || len(s.Windows) == 0 || !sized && (!heldOut || !p.run.Space.Meets(target, p.candidates[a.Levels])) {
		return false
	}
	worse, better := s.Minus(t), false
	for _, o := range objectivesOf(p.run) {
		d := 0.0
		switch {
		case !o.Additive:
			d = p.difference(o.Objective, a, b, worse).Value
		case sized:
			d = float64(a.Of(o.Objective) - b.Of(o.Objective))
		}
		if d > 0 {
			return false
		}
		better = better || d < 0
	}
	return better
}

// common returns the scores of two points on the same text: held-out text if both have scores
// there, otherwise the search's text. They have no windows if there is no such text.
func (p *reportBuilder) common(a, b front.Point) (s, t rundir.Score, heldOut bool) {
	if x, y := p.final[a.Levels], p.final[b.Levels]; x != nil && y != nil && x.score != nil && y.score != nil {
		return *x.score, *y.score, true
	}
	if s, t = p.last[a.Levels], p.last[b.Levels]; !slices.Equal(s.Windows, t.Windows) {
		return rundir.Score{}, rundir.Score{}, false
	}
	return s, t, false
}

// point returns a candidate as a point, compared with the uniform baseline of the point of the
// given id.
func (p *reportBuilder) point(id, phenotype string, c search.Candidate) front.Point {
	n := front.Point{Compressed: p.compressed(phenotype, c), Uniform: p.gain(id, p.final[phenotype])}
	if s, ok := p.last[phenotype]; ok {
		n.Search = MeasuredOf(&s)
	}
	return n
}

// covers reports whether b is better than a in none of the job's objectives. Scores count as better
// only beyond the standard error of the paired difference, on held-out text if both have scores
// there, otherwise on the windows of the search. If both were never scored on the same text, the
// search's own decision stands, and covers returns false.
func (p *reportBuilder) covers(a, b front.Point) bool {
	objectives := objectivesOf(p.run)
	for _, o := range objectives {
		if o.Additive && b.Of(o.Objective) < a.Of(o.Objective) {
			return false
		}
	}
	s, t, _ := p.common(a, b)
	if len(s.Windows) == 0 {
		return false
	}
	worse := s.Minus(t)
	for _, o := range objectives {
		if o.Additive {
			continue
		}
		if d := p.difference(o.Objective, a, b, worse); d.Value > d.Error {
			return false
		}
	}
	return true
}

// difference returns by how much a is worse than b in an objective. scores has the differences of
// their scores on text. KL stands for the error of models that have not answered the task.
func (p *reportBuilder) difference(o objective.Objective, a, b front.Point, scores objective.Scores[objective.Mean]) objective.Mean {
	f := objective.Fitness(o.Name)
	if f.OnText() {
		return *scores.Of(o)
	}
	if x, y := p.final[a.Levels], p.final[b.Levels]; o == objective.Error && x != nil && y != nil && x.answers != nil && y.answers != nil {
		return score.MoreErrors(p.task, x.answers, y.answers)
	}
	s, t, _ := p.common(a, b)
	if v, ok := s.Numbers[f.Name()]; ok { // of which no error is known
		return objective.Mean{Value: f.Signed(v - t.Numbers[f.Name()])}
	}
	return scores.KL
}

// better returns the baseline for a point that has the lowest fitness on held-out text, and
// its role, if that is lower than the point's. The mean decides, not the standard error: a point
// is never worse than what the report compares it with, and of two candidates of one size that
// noise does not tell apart, the better one on average is the better guess.
// See [reportBuilder.markAnswers] for candidates of the search.
func (p *reportBuilder) better(id string, of *finalScore) (best *finalScore, as string) {
	if of == nil || of.score == nil || p.run.Job.Measures() { // see [reportBuilder.beats]
		return nil, ""
	}
	loss := func(f *finalScore) float64 {
		v, _ := p.run.Job.Goal().Loss(objective.Values(f.score.Means()), nil)
		return v
	}
	lowest := loss(of)
	for _, f := range p.finals {
		if f.score == nil || loss(f) >= lowest {
			continue
		}
		if p.run.Job.OnDevice() && p.run.Size(f.candidate).Decode > p.run.Size(of.candidate).Decode {
			continue // the point has given up quality for its speed
		}
		if at := slices.IndexFunc(f.roles, func(r Role) bool { return r.Of == id && r.Role != RolePoint }); at >= 0 {
			best, as, lowest = f, f.roles[at].Role, loss(f)
		}
	}
	return best, as
}

// gain returns the difference between a point and its uniform baseline, nil if either has no score.
func (p *reportBuilder) gain(id string, of *finalScore) *front.Gain {
	if of == nil || of.score == nil {
		return nil
	}
	for _, f := range p.finals { // in the order of trials, so that the choice is the same every time if several match
		if f.score == nil || !slices.ContainsFunc(f.roles, func(r Role) bool { return r.Role == RoleUniform && r.Of == id }) {
			continue
		}
		c := p.compressed(f.phenotype, f.candidate)
		return &front.Gain{
			ID: c.ID, Bytes: c.Bytes,
			Scores: f.score.Minus(*of.score),
		}
	}
	return nil
}
