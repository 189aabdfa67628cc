package evalworker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/speed"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/search"
)

// measureTimes writes speed.json if the job needs it and there is none. The run uses the times in
// the file from then on, so that results do not depend on where and when it is continued.
func measureTimes(ctx context.Context, r *rundir.Run, s *evaluator.Slot, window []int32, report Reporter) error {
	if r.Job.Paced() {
		return durable.PublishJSON(r.Folder, jobdir.Speed, speed.ReadsOf(s.Config(), r.Space))
	}
	if !r.Job.Timed() {
		return nil
	}
	path := filepath.Join(r.Folder, jobdir.Speed)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	levels := func(c search.Candidate) (level.Assignment, error) { return r.Assignment(c), nil }
	table, err := speed.Levels(ctx, speed.Search{Slot: s, Space: r.Space, Levels: levels, Window: window, Command: r.Job.SpeedCommand, Path: path}, report)
	if err != nil {
		return err
	}
	if err = durable.PublishJSON(r.Folder, jobdir.Speed, table); errors.Is(err, durable.ErrConflict) {
		return nil // another worker measured them first
	}
	return err
}
