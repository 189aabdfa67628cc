package survey

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/packed"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
)

// DefaultLevels returns the default levels of a survey. The first level of some bits gets the alias
// that files of EvoPress use, so the levels of the job's space come first.
func DefaultLevels(job jobs.Run) (levels []level.Level, err error) {
	var names []string
	for _, bits := range job.Bits {
		names = append(names, fmt.Sprintf("%s-%db-g%d", job.QuantMethod, bits, job.Group))
	}
	for _, form := range jobs.DefaultTypes(jobs.DeployableVLLM) {
		if form != search.LevelDense {
			names = append(names, job.QuantMethod+"-"+form)
		}
	}
	for _, t := range packed.GGMLTypes() {
		name := t.String()
		if job.QuantMethod != jobs.QuantRTN {
			name = job.QuantMethod + "-" + name
		}
		names = append(names, name)
	}
	for _, name := range names {
		l, err := level.Parse(name)
		if err != nil {
			return nil, fmt.Errorf("evalworker: --quant-method: %w", err)
		}
		if !slices.Contains(levels, l) { // as 4b-g64, which both spaces have
			levels = append(levels, l)
		}
	}
	return levels, nil
}

// Space returns the modules of some blocks, and the head, with the levels that fit them. The
// head, which may be the embeddings too, can only have types of ggml.
func Space(c model.Config, levels []level.Level, blocks int) *search.Space {
	looked := map[int]bool{c.Layers: true}
	blocks = min(blocks, c.Layers)
	for i := range blocks {
		looked[(2*i+1)*c.Layers/(2*blocks)] = true
	}
	s := &search.Space{Kind: search.Quant}
	for _, m := range c.Matrices() {
		if !looked[m.Block] {
			continue
		}
		u := search.Unit{Name: m.Name, Params: int64(m.Rows) * int64(m.Cols)}
		for _, l := range levels {
			if _, ggml := l.GGML(); l.Fits(m.Rows, m.Cols) == nil && (ggml || c.Inside(m)) {
				u.Levels = append(u.Levels, search.Choice{Name: l.String(), Bytes: l.Bytes(m.Rows, m.Cols)})
			}
		}
		if len(u.Levels) > 0 {
			s.Units = append(s.Units, u)
		}
	}
	return s
}

// AllBlocks is the kind that stands for the modules of all blocks.
const AllBlocks = "all"

// surveyedUnit is a unit with the costs of its levels.
type surveyedUnit struct {
	search.Unit
	costs []float64
	scale float64 // weights of its kind in the model, over the surveyed weights
}

// Kinds returns what levels cost in each kind of module of the model, and in the modules of all
// blocks together.
func Kinds(c model.Config, s *search.Space, costs [][]float64) []report.SurveyKind {
	kindOf := func(name string) string {
		return strings.TrimSuffix(name[strings.LastIndexByte(name, '.')+1:], "_proj")
	}
	whole, units := map[string]int64{}, map[string]int64{} // weights of each kind in the model and the units
	inside := map[string]bool{}
	for _, m := range c.Matrices() {
		inside[m.Name] = c.Inside(m)
		whole[kindOf(m.Name)] += int64(m.Rows) * int64(m.Cols)
	}
	for _, u := range s.Units {
		units[kindOf(u.Name)] += u.Params
	}
	var kinds []string
	members := map[string][]surveyedUnit{}
	for i, u := range s.Units {
		kind := kindOf(u.Name)
		if members[kind] == nil {
			kinds = append(kinds, kind)
		}
		one := surveyedUnit{u, costs[i], float64(whole[kind]) / float64(units[kind])}
		members[kind] = append(members[kind], one)
		if inside[u.Name] {
			members[AllBlocks] = append(members[AllBlocks], one)
		}
	}
	var out []report.SurveyKind
	for _, kind := range append(kinds, AllBlocks) {
		out = append(out, report.SurveyKind{Name: kind, Levels: surveyKind(members[kind])})
	}
	return out
}

// surveyKind returns the levels that all of some units can have, from the smallest to the largest.
func surveyKind(units []surveyedUnit) []report.SurveyLevel {
	if len(units) == 0 {
		return nil
	}
	var levels []report.SurveyLevel
next:
	for _, l := range units[0].Levels {
		weights, bytes, kl := 0.0, 0.0, 0.0
		for _, u := range units {
			at := u.Level(l.Name)
			if at < 0 {
				continue next
			}
			weights += float64(u.scale * float64(u.Params))
			bytes += float64(u.scale * float64(u.Levels[at].Bytes))
			kl += float64(u.scale * u.costs[at])
		}
		levels = append(levels, report.SurveyLevel{Name: l.Name, Bits: 8 * bytes / weights, KL: kl})
	}
	sortLevels(levels)
	markLevels(levels)
	return levels
}

// sortLevels sorts levels by size and, if that is equal, by cost.
func sortLevels(levels []report.SurveyLevel) {
	slices.SortStableFunc(levels, func(a, b report.SurveyLevel) int { return cmp.Or(cmp.Compare(a.Bits, b.Bits), cmp.Compare(a.KL, b.KL)) })
}

// markLevels marks the levels that a search has use for, in a sorted list. A level is dominated if
// another one costs no more and is no larger. The menu holds the remaining levels that lie on the
// lower convex hull: for every price of a byte, one of them is the best choice.
func markLevels(levels []report.SurveyLevel) {
	var hull []int
	least := math.Inf(1)
	for i := range levels {
		l := &levels[i]
		if l.Dominated = l.KL >= least; l.Dominated {
			continue
		}
		least = l.KL
		for len(hull) > 1 {
			a, b := levels[hull[len(hull)-2]], levels[hull[len(hull)-1]]
			if float64((b.Bits-a.Bits)*(l.KL-a.KL)) > float64((l.Bits-a.Bits)*(b.KL-a.KL)) {
				break // b lies below the line from a to l
			}
			hull = hull[:len(hull)-1]
		}
		hull = append(hull, i)
	}
	for _, i := range hull {
		levels[i].Menu = true
	}
}
