package launch

import (
	"context"
	"fmt"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/workflows"
)

// The id of a Temporal Schedule stands for one of its runs, unless a job has that id too: for the
// last one where a job is watched or changed, and for the last finished one where results are read.

// LastOfSchedule returns the id of a job: the given one or, for a schedule, the id of its last run.
// missing is set if the server says that it knows neither.
func (ln *Launcher) LastOfSchedule(ctx context.Context, b *Backend, id string) (job string, missing bool) {
	if _, status, err := b.Execution(ctx, id); err != nil || status != enumspb.WORKFLOW_EXECUTION_STATUS_UNSPECIFIED {
		return id, false
	}
	ids, _ := workflows.OfSchedule(ctx, b.Client, b.Namespace, id) // without any, the id is unknown
	if len(ids) == 0 {
		return id, true
	}
	ln.Say("the last run of schedule %s is %s", id, ids[0])
	return ids[0], false
}

// finishedOfSchedule returns the last finished run of a schedule, and warns if a later one has
// failed or is at work. It returns the zero Job if no schedule of that id has started any.
func (ln *Launcher) finishedOfSchedule(ctx context.Context, b *Backend, schedule string) (workflows.Job, error) {
	ids, _ := workflows.OfSchedule(ctx, b.Client, b.Namespace, schedule) // without any, the id is unknown
	later := ""
	for _, id := range ids {
		j, err := workflows.Describe(ctx, b.Client, id)
		if err != nil {
			return j, err
		}
		if j.Status == enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
			ln.Say("the last finished run of schedule %s is %s, finished %s", schedule, id, ui.Clock(j.Ended))
			if later != "" {
				ln.NoteOfRun("a later run has not finished: " + later)
			}
			return j, nil
		}
		if later == "" {
			row, err := b.ServerRow(ctx, id)
			if err != nil {
				return j, err
			}
			later = ui.JoinNotes(fmt.Sprintf("%s (%s)", id, row.State), row.Why)
		}
	}
	if later != "" {
		return workflows.Job{}, fmt.Errorf("schedule %s has no finished run; its last one is %s", schedule, later)
	}
	return workflows.Job{}, nil
}
