package results

import (
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// unitsApart is the minimum fraction of the units in which two mixes that healing chooses among
// differ, since more similar ones heal alike.
const unitsApart = 0.05

// mixes returns the mixes that healing chooses among: the answer, the uniform mix of its size, and
// the best others that are on the front or picked by estimates. All meet the target and are
// measured on held-out text. It returns none if the job does not ask for a choice.
//
// The best mix before healing need not be the best after it: with 3 bits a weight and a LoRA delta
// of rank 1, the uniform mix of SmolLM2-135M healed better than a searched one with some matrices
// of 2 bits.
func (p *reportBuilder) mixes(points []front.Point) []front.Compressed {
	at := slices.IndexFunc(points, func(n front.Point) bool { return n.Answer && n.HeldOut != nil })
	if len(p.run.Job.HealComparisons()) == 0 || at < 0 {
		return nil
	}
	list, target := []front.Compressed{points[at].Compressed}, p.run.SearchJob().Target
	add := func(roles ...string) bool {
		var best *finalScore
		for _, f := range p.finals {
			if f.score == nil || !slices.ContainsFunc(f.roles, func(r Role) bool { return slices.Contains(roles, r.Role) }) ||
				!p.run.Space.Meets(target, f.candidate) || // the search also measures other sizes
				slices.ContainsFunc(list, func(c front.Compressed) bool { return alike(p.candidates[c.Levels], f.candidate) }) {
				continue
			}
			if best == nil || f.score.Means().KL.Value < best.score.Means().KL.Value {
				best = f
			}
		}
		if best != nil {
			list = append(list, p.compressed(best.phenotype, best.candidate))
		}
		return best != nil
	}
	add(RoleUniform)
	for len(list) < jobs.HealMixes && add(RolePoint, RoleUniform, RoleErrors, RoleGradient, RoleOWL) {
	}
	return list
}

// alike reports whether two candidates have the same levels in nearly all units.
func alike(a, b search.Candidate) bool {
	differ := a.Distance(b)
	return differ == 0 || float64(differ) < unitsApart*float64(len(a))
}

// chooseHealed makes the mix that is best after healing the answer, unless the answer is better
// without healing.
func (p *reportBuilder) chooseHealed(f *front.Front) {
	if len(f.Mixes) == 0 || len(f.Healed) == 0 || f.Healed[0].HeldOut.KL.Value >= f.Mixes[0].HeldOut.KL.Value {
		return
	}
	best := f.Healed[0] // the only one
	if !slices.ContainsFunc(f.Points, func(n front.Point) bool { return n.ID == best.Parent }) {
		m := f.Mixes[slices.IndexFunc(f.Mixes, func(c front.Compressed) bool { return c.ID == best.Parent })]
		n := p.point(front.PointID(p.run.Phenotype(p.progress.Incumbents[0])), m.Levels, p.candidates[m.Levels])
		if at := slices.IndexFunc(f.Baselines, func(b front.Baseline) bool { return b.ID == m.ID }); at >= 0 {
			n.Baseline = f.Baselines[at].Kinds[0]
		}
		f.Points = append(f.Points, n)
		slices.SortFunc(f.Points, func(a, b front.Point) int { return front.Compare(a.Compressed, b.Compressed) })
	}
	for i := range f.Points {
		f.Points[i].Answer = f.Points[i].ID == best.Parent
	}
}
