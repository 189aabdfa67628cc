package workflows

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows/payload"
)

// early writes the files of the best candidates so far, before the run knows what they are worth:
// the first ones come from the costs of levels alone. Only a search that has an answer at any time
// writes early files. If a file cannot be written now, the run goes on, and says so again at its
// end.
func (p *pipeline) early(ctx workflow.Context) error {
	if p.status.Pick == nil || p.status.Prepared.Files == 0 || p.control.Stop {
		return nil
	}
	if _, err := p.soFar(ctx, 2, ""); err != nil && ctx.Err() == nil {
		flow.Warn(ctx, "could not write the initial files", err)
		return nil
	}
	return ctx.Err()
}

// soFar reports the best candidates so far and writes their files. ended says why the run ends with
// them, if it does.
func (p *pipeline) soFar(ctx workflow.Context, attempts int, ended string) (payload.ReportResult, error) {
	report, err := attempt[payload.ReportResult](turn(ctx, turnFile), p.in.Tuning, ActivityReport, "front.json of the best so far", attempts, payload.ReportInput{Folder: p.in.Folder, Step: -1, Partial: true, Ended: ended})
	if err == nil {
		err = p.write(ctx, attempts)
	}
	return report, err
}

// Times between two looks for better files while a search goes on, growing so that a search of
// weeks adds little to the run's history.
const (
	refreshFirst = 2 * time.Minute
	refreshMost  = time.Hour
)

// refresh keeps the files up to date while the search goes on, so that who interrupts it has the
// best mix so far. The function that it returns ends that.
func (p *pipeline) refresh(ctx workflow.Context) (end func()) {
	if p.status.Pick == nil || p.status.Prepared.Files == 0 {
		return func() {}
	}
	ctx, cancel := flow.WithCancel(ctx)
	ended := false
	flow.Go(ctx, func(ctx workflow.Context) {
		defer func() { ended = true }()
		for wait := refreshFirst; flow.Sleep(ctx, wait) == nil; wait = min(wait*3/2, refreshMost) {
			if p.control.Paused || p.control.Stop {
				continue
			}
			if _, err := p.soFar(ctx, 1, ""); err != nil && ctx.Err() == nil {
				flow.Warn(ctx, "could not write the improved files", err)
			}
		}
	})
	return func() {
		cancel()
		awaitEnd(ctx, func() bool { return ended })
	}
}

// first ends a run with its first answer, if that is all that was asked for. Started again, the run
// goes on from there.
func (p *pipeline) first(ctx workflow.Context) error {
	report, err := p.soFar(ctx, p.in.Tuning.WithDefaults().Attempts, payload.EndedQuick)
	if err != nil {
		return err
	}
	p.status.Report = &report
	p.result = payload.RunResult{Steps: p.status.Prepared.Step + 1, Stopped: true, Report: report}
	return p.finish(ctx, true)
}

// write writes the files that the report names, unless they are in the folder.
func (p *pipeline) write(ctx workflow.Context, attempts int) error {
	if p.status.Prepared.Files == 0 {
		return nil
	}
	if p.status.Phase != payload.PhaseSearch { // which goes on meanwhile
		p.enter(ctx, payload.PhaseWrite)
	}
	res, err := attempt[payload.WriteFilesResult](turn(ctx, turnFile), p.in.Tuning, ActivityWriteFiles, "files for the runtime", attempts, payload.WriteFilesInput{Folder: p.in.Folder})
	if err == nil {
		p.status.Files = res.Files
		p.show(ctx)
	}
	return err
}

// finish times and checks the files, if the run is to do so, and ends it. first says that they are
// its first files. The run has its result whatever becomes of the check.
func (p *pipeline) finish(ctx workflow.Context, first bool) error {
	if in, ok := p.in.CheckFilesInput(first); ok && p.status.Prepared.Files > 0 {
		p.enter(ctx, payload.PhaseCheck)
		var err error
		p.status.Checked, err = attempt[payload.Checked](ctx, p.in.Tuning, ActivityCheckFiles, "speed and answers of the files", 2, in)
		if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			p.status.Checked.Notes = []string{"warning the files were not checked: " + Cause(err).Error()}
		}
	}
	p.enter(ctx, payload.PhaseDone)
	return nil
}
