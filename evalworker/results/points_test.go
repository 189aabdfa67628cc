package results

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/runtest"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// noisyScore returns a score on windows of 10 tokens: a mean KL with an error that all candidates
// share and a smaller one of its own.
func noisyScore(rng *rand.Rand, kl float64, shared []float64) rundir.Score {
	var s rundir.Score
	for i, x := range shared {
		s.Windows, s.Tokens = append(s.Windows, i), append(s.Tokens, 10)
		s.KL = append(s.KL, 10*(kl+x+0.05*rng.NormFloat64()))
	}
	s.NLL = s.KL
	return s
}

// TestFrontBeyondNoise compares the points of reports with the definition: of all candidates, those
// leave that are no better than a smaller point, beyond the standard error of the paired difference
// on the text that both were scored on.
func TestFrontBeyondNoise(t *testing.T) {
	r, err := rundir.New("", jobs.Run{}, runtest.SpaceOf(t, jobs.Run{Space: "quant"}))
	if err != nil {
		t.Fatal(err)
	}
	thinned, decided, moved := 0, 0, 0
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 9))
		p := &reportBuilder{run: r, archive: NewArchive(r), last: map[string]rundir.Score{}, candidates: map[string]search.Candidate{}, final: map[string]*finalScore{}}
		noise := func(n int) (list []float64) {
			for range n {
				list = append(list, 3+rng.NormFloat64())
			}
			return list
		}
		onSearch, onHeldOut := noise(4), noise(8)
		var stage []search.Evaluation
		for i := range 15 {
			c := make(search.Candidate, len(r.Space.Units))
			for u := range c {
				c[u] = min(len(r.Space.Units[u].Levels)-1, i/3)
			}
			c[rng.IntN(len(c))] = 0
			kl, phenotype := 0.03*float64(i/3), r.Phenotype(c)
			p.last[phenotype] = noisyScore(rng, kl, onSearch)
			stage = append(stage, search.Evaluation{Candidate: c, Digest: phenotype, Bytes: r.Space.Bytes(c), Scores: objective.Values(p.last[phenotype].Means()), Tokens: 40})
			if rng.IntN(2) == 0 && p.final[phenotype] == nil {
				s := noisyScore(rng, kl, onHeldOut)
				f := &finalScore{candidate: c, phenotype: phenotype, score: &s, roles: []Role{{Role: RolePoint}}}
				p.final[phenotype], p.finals = f, append(p.finals, f)
			}
		}
		p.archive.Add(stage)
		p.progress.Incumbents = []search.Candidate{stage[rng.IntN(len(stage))].Candidate}
		answer := r.Phenotype(p.progress.Incumbents[0])

		candidates := map[string]search.Candidate{}
		for _, e := range p.archive.Front() {
			candidates[e.Digest] = e.Candidate
		}
		for _, f := range p.finals {
			candidates[f.phenotype] = f.candidate
		}
		superfluous := func(a, b string) bool { // b beside a
			x, y := p.last[a].KL, p.last[b].KL
			if p.final[a] != nil && p.final[b] != nil {
				x, y = p.final[a].score.KL, p.final[b].score.KL
			}
			n, mean, variance := float64(len(x)), 0.0, 0.0
			for i := range x {
				mean += (x[i] - y[i]) / n
			}
			for i := range x {
				variance += (x[i] - y[i] - mean) * (x[i] - y[i] - mean) / (n - 1)
			}
			return r.Space.Bytes(candidates[b]) >= r.Space.Bytes(candidates[a]) && mean <= math.Sqrt(variance/n)
		}
		points := p.points()
		candidates[answer] = p.progress.Incumbents[0]
		chosen := points[slices.IndexFunc(points, func(n front.Point) bool { return n.Answer })]
		if chosen.Levels != answer {
			moved++
		}
		for _, n := range points {
			if x, y, _ := p.common(n, chosen); len(x.Windows) > 0 && n.Bytes <= chosen.Bytes && x.Minus(y).KL.Value < 0 {
				t.Errorf("seed %d: the answer %s is larger than %s and worse", seed, chosen.ID, n.ID)
			}
		}
		answer = chosen.Levels
		for phenotype := range candidates {
			at := slices.IndexFunc(points, func(n front.Point) bool { return n.Levels == phenotype })
			covered := slices.ContainsFunc(points, func(n front.Point) bool { return n.Levels != phenotype && superfluous(n.Levels, phenotype) })
			if want := phenotype == answer || !covered; at >= 0 != want {
				t.Errorf("seed %d: %s is a point: %v, is the answer: %v, another one makes it superfluous: %v", seed, front.PointID(phenotype), at >= 0, phenotype == answer, covered)
			}
		}
		front := p.archive.Front()
		thinned += len(candidates) - len(points)
		for _, n := range points {
			if !n.Answer && !slices.ContainsFunc(front, func(e search.Evaluation) bool { return e.Digest == n.Levels }) {
				decided++
			}
		}
	}
	if thinned == 0 || decided == 0 || moved == 0 {
		t.Errorf("%d candidates left the fronts, %d came back by their scores on held-out text, %d answers had better ones", thinned, decided, moved)
	}
}

// TestRivals checks that candidates that lost to a point by less than the noise are measured on
// held-out text, a few of them at most.
func TestRivals(t *testing.T) {
	folder := runtest.NewFolder(t, modeltest.Folder(t), func(j *jobs.Run) { j.Target, j.Budget, j.QuantMethod = "", 12000, "rtn" })
	runtest.Run(t, folder, evaluator.Options{})
	r, err := rundir.OpenSearch(folder)
	if err != nil {
		t.Fatal(err)
	}
	part, err := r.Windows(rundir.PartSearch)
	if err != nil {
		t.Fatal(err)
	}
	last, err := rundir.LastStep(folder)
	if err != nil {
		t.Fatal(err)
	}
	rep := &reportBuilder{run: r, archive: NewArchive(r), last: map[string]rundir.Score{}, candidates: map[string]search.Candidate{}, final: map[string]*finalScore{}}
	if err := rep.readLog(last); err != nil {
		t.Fatal(err)
	}
	if err := rep.readFinal(jobdir.Final); err != nil {
		t.Fatal(err)
	}
	rivals := 0
	for _, f := range rep.finals {
		for _, as := range f.roles {
			if as.Role != RolePoint || as.Of == "" {
				continue
			}
			rivals++
			of := rep.finals[slices.IndexFunc(rep.finals, func(g *finalScore) bool {
				return g.phenotype != search.LevelDense && front.PointID(g.phenotype) == as.Of
			})]
			st, err := r.ReadScoredStep(rep.archive.Stage(of.phenotype), part)
			if err != nil {
				t.Fatal(err)
			}
			scored := func(phenotype string) rundir.Score {
				return st.Scored[slices.IndexFunc(st.Scored, func(s rundir.ScoredTrial) bool { return s.Phenotype == phenotype })].Score
			}
			if d := scored(f.phenotype).Minus(scored(of.phenotype)).KL; d.Value > d.Error || r.Space.Bytes(f.candidate) > r.Space.Bytes(of.candidate) {
				t.Errorf("%s is worse than %s by more than the noise, or larger", f.candidate, of.candidate)
			}
		}
	}
	if rivals == 0 || rivals > runnersUp {
		t.Errorf("%d rivals, want 1 to %d", rivals, runnersUp)
	}
}
