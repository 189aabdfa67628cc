package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// Limits are the budget, time and refinement of a run where they differ from its job's, because it
// was extended or resumed with others. The job's file keeps the first ones, by which the run is
// known and its search planned.
type Limits struct {
	Budget int64         `json:"budget"`           // tokens
	Time   time.Duration `json:"time"`             // nanoseconds; 0: no limit
	Refine string        `json:"refine,omitempty"` // empty: as in the job
}

// Limited returns the job with the [Limits] in force in its folder.
func (j Run) Limited(folder string) (Run, error) {
	var l Limits
	err := durable.ReadJSON(filepath.Join(folder, jobdir.Limits), &l)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil && l.Budget < 1 {
		err = fault.Mark(fault.ErrDamaged, fmt.Errorf("%s: invalid budget of %d tokens", filepath.Join(folder, jobdir.Limits), l.Budget))
	}
	j.Budget, j.Time, j.Refine = l.Budget, l.Time, cmp.Or(l.Refine, j.Refine)
	return j, err
}

// Limits returns the limits that the job has.
func (j Run) Limits() Limits {
	j.sameRefine()
	l := Limits{Budget: j.Budget, Time: j.Time}
	if j.ForcesRefinement() {
		l.Refine = j.Refine
	}
	return l
}

// Limit puts limits in force in the run folder, unless they are in force.
func Limit(folder string, l Limits) error {
	job, err := ReadRun(folder)
	if err != nil {
		return err
	}
	now, err := job.Limited(folder)
	if err != nil || now.Limits() == l {
		return err
	}
	return durable.Write(filepath.Join(folder, jobdir.Limits), durable.EncodeJSON(l))
}
