package inputs

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
)

// checkSpeed returns an error that names the fastest mix if a job asks for more speed than any mix of
// its smallest size has. It matches [search.ErrUnreachable].
func checkSpeed(r *rundir.Run, c model.Config) error {
	if r.Job.Speed == 0 {
		return nil
	}
	if err := r.SetReads(speed.ReadsOf(c, r.Space)); err != nil {
		return err
	}
	target := r.SearchJob().Target
	if sizes := r.Sizes(); len(sizes) > 0 {
		target = slices.MinFunc(sizes, func(a, b search.Target) int { return cmp.Compare(a.Value, b.Value) })
	}
	pace, time := r.Clock.Pace(r.BytesOf(target), 0)
	fastest, err := r.Space.Fastest(target, pace.Times)
	if err != nil {
		return err
	}
	most := 1e9 / float64(time+pace.Of(fastest))
	if most >= r.Job.Speed {
		return nil
	}
	of := ""
	if len(r.Job.Sizes) > 1 {
		of = " of the smallest size"
	}
	weights, usual := map[string]int64{}, ""
	for u, l := range fastest {
		name := r.Levels[u][l].Plain().String()
		if weights[name] += r.Space.Units[u].Params; weights[name] > weights[usual] {
			usual = name
		}
	}
	return fault.Mark(search.ErrUnreachable, fmt.Errorf("--speed %v: the fastest configuration%s generates %v tokens per second on "+
		"this device, regardless of quality; it has %.2f bits per weight, mostly in %s",
		strconv.FormatFloat(r.Job.Speed, 'f', -1, 64), of, math.Floor(10*most)/10, r.Space.BitsPerWeight(fastest), usual))
}
