package evalworker

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// rangeReportPause is the shortest time between two reports of an activity to its workflow.
const rangeReportPause = 5 * time.Second

// workerName identifies this process as Temporal's UI does, by its ID and its host.
func workerName() string { return fmt.Sprintf("%d@%s", os.Getpid(), machine.Name()) }

// reportingRange returns a reporter that also keeps the workflow informed, until stop is called.
// The first report is sent at once. Reports fill the workflow's history, so the pause between two
// doubles until a block is done.
func reportingRange(ctx context.Context, in payload.BuildLevelsInput, report Reporter) (_ Reporter, stop func()) {
	var latest atomic.Pointer[payload.Progress]
	latest.Store(new(payload.Progress))
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		r := payload.RangeReport{Range: [2]int{in.From, in.To}, Ask: in.Ask, Worker: workerName()}
		var due time.Time
		for pause := rangeReportPause; ctx.Err() == nil; {
			p := *latest.Load()
			if p.Done != r.Progress.Done {
				due, pause = time.Time{}, rangeReportPause
			}
			if time.Now().After(due) {
				r.Progress = p
				if workflows.ReportRange(ctx, r) == nil { // Otherwise it is sent again soon.
					due, pause = time.Now().Add(pause), 2*pause
				}
			}
			select {
			case <-ctx.Done():
			case <-time.After(rangeReportPause):
			}
		}
	})
	both := func(p payload.Progress) {
		latest.Store(&p)
		report(p)
	}
	return both, func() {
		cancel()
		sending.Wait()
	}
}
