//go:build unix

package devserver_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/proto"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
)

// The tests of what orchestration costs are short unless -scale is given, which takes minutes and a
// machine that does nothing else.
var (
	scale       = flag.Bool("scale", false, "run the tests of what orchestration costs in full")
	generations = flag.Int("generations", 10_000, "length of the search of TestGenerations with -scale")
)

// TestBusy measures how much of the time slots evaluate, and what orchestration costs, in searches
// whose evaluations sleep.
func TestBusy(t *testing.T) {
	for _, c := range []struct {
		name            string
		slots, searches int
		steps, perSlot  int // batches of a step for each slot
		batch           int // candidates of a batch
		each            time.Duration
		want            float64 // share of the time
	}{
		{"short", 8, 1, 2, 3, 4, 50 * time.Millisecond, 0.3}, // beside other tests
		{"64 slots", 64, 1, 2, 10, 8, 100 * time.Millisecond, 0.95},
		{"64 slots, 4 searches", 64, 4, 4, 2, 8, 100 * time.Millisecond, 0.95},
		{"batches of a second", 2, 1, 5, 4, 1, time.Second, 0.98},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.name != "short" && !*scale {
				t.Skip("make scale runs it")
			}
			s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
			defer stop(t, s)
			load := &flowtest.Load{Slots: c.slots, Candidates: c.slots * c.perSlot * c.batch, Batch: c.batch, Each: c.each}
			r := newLoadRig(t, s, load)
			defer r.close()
			used, waited := cpuTime(t), coreWait(t)
			var runs []client.WorkflowRun
			for i := range c.searches {
				in := input(fmt.Sprint("busy-", i))
				in.Budget = int64(c.steps) * flowtest.StepTokens
				runs = append(runs, r.start(in))
			}
			for _, run := range runs {
				require.NoError(t, run.Get(r.ctx, nil))
			}
			batches := c.searches * c.steps * c.perSlot * c.slots
			used, waited = (cpuTime(t)-used)/time.Duration(batches), (coreWait(t)-waited)/time.Duration(batches)
			share := load.Busy()
			t.Logf("%d slots evaluated %.1f %% of the time; %v of a core for a batch, and %v of waiting for one", c.slots, 100*share, used.Round(10*time.Microsecond), waited.Round(10*time.Microsecond))
			require.GreaterOrEqual(t, share, c.want)
		})
	}
}

// TestGenerations carries out a long search. The memory of server and workers does not grow with
// its length, and no history comes near Temporal's limits.
func TestGenerations(t *testing.T) {
	steps, perRun := 30, 10
	if *scale {
		steps, perRun = *generations, 0
	}
	dir := t.TempDir()
	s := start(t, devserver.Options{DataDir: dir, UIPort: -1})
	defer stop(t, s)
	var heap []uint64 // in use at every tenth of the search
	load := &flowtest.Load{Slots: 1, Candidates: 1, Batch: 1, Hook: func(step int) {
		if step%(steps/10) == 0 {
			var m runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&m)
			heap = append(heap, m.HeapAlloc>>20)
		}
	}}
	r := newLoadRig(t, s, load)
	defer r.close()
	in := input("long")
	in.Budget, in.Tuning.StepsPerRun = int64(steps)*flowtest.StepTokens, perRun
	began = time.Now()
	used := cpuTime(t)
	require.NoError(t, r.start(in).Get(r.ctx, nil))
	used, took := cpuTime(t)-used, time.Since(began)

	var events, bytes int64
	largest := 0
	runs := r.runsOf(workflows.SearchID("long"))
	for _, run := range append(runs, "") {
		id := workflows.SearchID("long")
		if run == "" { // the run itself, which is one workflow from its beginning to its end
			id = "long"
		}
		d, err := r.client.DescribeWorkflowExecution(r.ctx, id, run)
		require.NoError(t, err)
		events, bytes = max(events, d.GetWorkflowExecutionInfo().GetHistoryLength()), max(bytes, d.GetWorkflowExecutionInfo().GetHistorySizeBytes())
	}
	history := r.client.GetWorkflowHistory(r.ctx, workflows.SearchID("long"), runs[0], false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for history.HasNext() {
		e, err := history.Next()
		require.NoError(t, err)
		largest = max(largest, proto.Size(e))
	}
	info, err := os.Stat(filepath.Join(dir, "temporal-1.32.db"))
	require.NoError(t, err)
	t.Logf("%d steps in %v, %v of a core for each; heap in MB %v, database %d MB; %d histories of at most %d events and %d kB; the largest event has %d bytes",
		steps, took.Round(time.Second), (used / time.Duration(steps)).Round(100*time.Microsecond), heap, info.Size()>>20, len(runs)+1, events, bytes>>10, largest)
	require.Greater(t, len(runs), 2)
	require.Less(t, events, int64(51_200/4), "limit.historyCount.error")
	require.Less(t, bytes, int64(50<<20/4), "limit.historySize.error")
	require.Less(t, largest, 512<<10/4, "limit.blobSize.warn")
	require.Less(t, heap[9], heap[1]*5/4+10, "the heap grows: %v MB", heap)
}

// newLoadRig starts workers that carry out a load.
func newLoadRig(t *testing.T, s *devserver.Server, load *flowtest.Load) *rig {
	t.Helper()
	r := newRig(t, s, &flowtest.Activities{}, "")
	r.ctx = t.Context() // without a limit
	r.stop[0]()
	w := workflows.NewActivityWorker(r.client, workflows.EvalQueue, load.Slots)
	load.Register(w)
	require.NoError(t, w.Start())
	r.stop[0] = w.Stop
	return r
}

// cpuTime returns the time for which this process has had a core.
func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// coreWait returns the time for which threads of this process have waited for a core, if the system
// says so: hardly any, unless the machine does other things too.
func coreWait(t *testing.T) (sum time.Duration) {
	t.Helper()
	files, err := filepath.Glob("/proc/self/task/*/schedstat")
	require.NoError(t, err)
	for _, f := range files {
		var ran, waited time.Duration
		if text, err := os.ReadFile(f); err == nil { // the thread may have ended
			_, err = fmt.Sscan(string(text), &ran, &waited)
			require.NoError(t, err)
		}
		sum += waited
	}
	return sum
}
