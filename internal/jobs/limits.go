package jobs

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// Limits are the budget and the time of a run where they differ from its job's, because it
// was extended or resumed with others. The job's file keeps the first ones, by which the run is
// known and its search planned.
type Limits struct {
	Budget int64         `json:"budget"` // tokens
	Time   time.Duration `json:"time"`   // nanoseconds; 0: no limit
}

// Limited returns the job with the budget and the time in force in its folder.
func (j Run) Limited(folder string) (Run, error) {
	var l Limits
	err := durable.ReadJSON(filepath.Join(folder, jobdir.Limits), &l)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil && l.Budget < 1 {
		err = fault.Mark(fault.ErrDamaged, fmt.Errorf("%s: invalid budget of %d tokens", filepath.Join(folder, jobdir.Limits), l.Budget))
	}
	j.Budget, j.Time = l.Budget, l.Time
	return j, err
}

// Limit puts a budget and a time in force in the run folder, unless they are in force.
func Limit(folder string, budget int64, time time.Duration) error {
	job, err := ReadRun(folder)
	if err != nil {
		return err
	}
	now, err := job.Limited(folder)
	if err != nil || now.Budget == budget && now.Time == time {
		return err
	}
	return durable.Write(filepath.Join(folder, jobdir.Limits), durable.EncodeJSON(Limits{Budget: budget, Time: time}))
}
