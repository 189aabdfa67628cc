package devserver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/history/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
	sdklog "go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/worker"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/paretopress/paretopress/internal/app/devserver"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The runs below also record the histories that package workflows replays:
//
//	go test ./internal/app/devserver -run TestRuns -record
var record = flag.Bool("record", false, "write the histories of the runs to workflows/testdata/histories")

var quiet = sdklog.NewStructuredLogger(slog.New(slog.NewTextHandler(io.Discard, nil)))

// rig is a client of a server with workers in this process.
type rig struct {
	t        *testing.T
	ctx      context.Context
	client   client.Client
	scenario string
	stop     []func()
}

// newRig starts workers that carry out acts.
func newRig(t *testing.T, s *devserver.Server, acts *flowtest.Activities, scenario string) *rig {
	t.Helper()
	return newRigWith(t, client.Options{HostPort: s.Address()}, acts, scenario)
}

// newRigWith does the same with a client of these options.
func newRigWith(t *testing.T, o client.Options, acts *flowtest.Activities, scenario string) *rig {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	o.Logger, o.Identity = quiet, "test"
	c, err := client.Dial(o)
	require.NoError(t, err)
	flow := workflows.NewWorker(c)
	require.NoError(t, flow.Start())
	r := &rig{t: t, ctx: ctx, client: c, scenario: scenario}
	r.stop = []func(){r.work(acts), flow.Stop, c.Close, cancel}
	return r
}

// work starts a worker that carries out acts, and returns a function that stops it.
func (r *rig) work(acts *flowtest.Activities) (stop func()) {
	r.t.Helper()
	eval := worker.New(r.client, workflows.EvalQueue, worker.Options{
		DisableWorkflowWorker:            true,
		MaxHeartbeatThrottleInterval:     50 * time.Millisecond, // so that an activity soon notices its cancellation
		WorkerStopTimeout:                5 * time.Second,
		MaxConcurrentActivityTaskPollers: 4,
	})
	acts.Register(eval)
	require.NoError(r.t, eval.Start())
	return eval.Stop
}

// close stops the workers and the client, in this order.
func (r *rig) close() {
	for _, f := range r.stop {
		f()
	}
}

// input returns a run of three steps.
func input(id string) payload.RunInput {
	return payload.RunInput{
		Folder: "/runs/" + id, ID: id, Model: "pretended", Space: jobs.SpaceQuant, Target: "bpw=3", Method: jobs.MethodEvoPress,
		Budget: 3 * flowtest.StepTokens, Attributes: true, Tuning: payload.Tuning{Retry: 20 * time.Millisecond, Heartbeat: 5 * time.Second},
	}
}

// start starts a run.
func (r *rig) start(in payload.RunInput) client.WorkflowRun {
	r.t.Helper()
	run, err := workflows.Start(r.ctx, r.client, in)
	require.NoError(r.t, err)
	return run
}

// run starts a run, waits for it and returns its result.
func (r *rig) run(id string, in payload.RunInput) (out payload.RunResult) {
	r.t.Helper()
	require.NoError(r.t, r.start(in).Get(r.ctx, &out))
	r.save(id)
	return out
}

// status queries a run.
func (r *rig) status(id string) payload.Status {
	r.t.Helper()
	s, err := workflows.GetStatus(r.ctx, r.client, id)
	require.NoError(r.t, err)
	return s
}

// update sends an update to a run.
func (r *rig) update(id, name string, args ...any) payload.Control {
	r.t.Helper()
	c, err := workflows.Update(r.ctx, r.client, id, name, args...)
	require.NoError(r.t, err)
	return c
}

// await waits for a condition.
func (r *rig) await(what string, ok func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); !ok(); time.Sleep(5 * time.Millisecond) {
		require.True(r.t, time.Now().Before(deadline), "waited in vain: %s", what)
	}
}

// save writes the histories of a run, its search (each run of it) and its bank, when recording.
func (r *rig) save(id string) {
	r.t.Helper()
	r.saveAll(map[string]string{"compress": id, "search": workflows.SearchID(id), "bank": workflows.BankWorkflowID("b0")})
}

// saveAll writes the histories of all runs of workflows, when recording. flows maps file names to
// workflow ids.
func (r *rig) saveAll(flows map[string]string) {
	r.t.Helper()
	if !*record || r.scenario == "" {
		return
	}
	for name, flow := range flows {
		runs := r.runsOf(flow)
		for i, run := range runs {
			file := r.scenario + "-" + name
			if len(runs) > 1 {
				file = fmt.Sprintf("%s-%d", file, i+1)
			}
			r.write(file, flow, run)
		}
	}
}

// runsOf lists the run ids of a workflow id, the oldest first.
func (r *rig) runsOf(flow string) []string {
	var runs []string
	r.await("listed", func() bool { // the visibility store lags a little
		resp, err := r.client.ListWorkflow(r.ctx, &workflowservice.ListWorkflowExecutionsRequest{
			Query: fmt.Sprintf("WorkflowId = '%s' AND StartTime > '%s'", flow, began.UTC().Format(time.RFC3339Nano))})
		require.NoError(r.t, err)
		runs = nil
		for _, e := range resp.GetExecutions() {
			if e.GetStatus() == enumspb.WORKFLOW_EXECUTION_STATUS_RUNNING {
				return false
			}
			runs = append([]string{e.GetExecution().GetRunId()}, runs...)
		}
		return len(runs) > 0 || flow == workflows.BankWorkflowID("b0")
	})
	return runs
}

// began is the start of the current scenario, which separates its runs from others: all scenarios
// build the same bank.
var began time.Time

// write writes one history.
func (r *rig) write(file, flow, run string) {
	r.t.Helper()
	var h history.History
	iter := r.client.GetWorkflowHistory(r.ctx, flow, run, false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for iter.HasNext() {
		e, err := iter.Next()
		require.NoError(r.t, err)
		h.Events = append(h.Events, e)
	}
	b, err := protojson.Marshal(&h)
	require.NoError(r.t, err)
	host, err := os.Hostname() // in the names of sticky queues
	require.NoError(r.t, err)
	b = bytes.ReplaceAll(b, []byte(`"`+host+`:`), []byte(`"host:`))
	var tree any
	require.NoError(r.t, json.Unmarshal(b, &tree))
	dropStacks(tree)
	b, err = json.Marshal(tree)
	require.NoError(r.t, err)
	path := filepath.Join("..", "..", "..", "workflows", "testdata", "histories", file+".json")
	require.NoError(r.t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(r.t, os.WriteFile(path, append(b, '\n'), 0o644))
}

// dropStacks removes stack traces, which hold the paths of this machine, from a JSON value.
func dropStacks(v any) {
	switch v := v.(type) {
	case map[string]any:
		delete(v, "stackTrace")
		for _, e := range v {
			dropStacks(e)
		}
	case []any:
		for _, e := range v {
			dropStacks(e)
		}
	}
}

// hold returns a hook that holds the first evaluation of an ask, heartbeating, until it is
// cancelled.
func hold(ask string) (hook func(context.Context, string, any) error, held, cancelled *atomic.Int32) {
	held, cancelled = new(atomic.Int32), new(atomic.Int32)
	return func(ctx context.Context, _ string, in any) error {
		if e, ok := in.(payload.EvaluateInput); !ok || e.Ask != ask || e.From != 0 || held.Add(1) > 1 {
			return nil
		}
		return untilCancelled(ctx, cancelled, payload.Progress{Done: 7, Total: 9, Unit: "windows", Note: "held"})
	}, held, cancelled
}

// untilCancelled holds an activity, heartbeating, until it is cancelled.
func untilCancelled(ctx context.Context, cancelled *atomic.Int32, p payload.Progress) error {
	for {
		select {
		case <-ctx.Done():
			cancelled.Add(1)
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
			activity.RecordHeartbeat(ctx, p)
		}
	}
}

// TestRuns carries out runs of every kind on a real server.
func TestRuns(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	s := start(t, devserver.Options{DataDir: t.TempDir(), UIPort: -1})
	defer stop(t, s)
	if *record {
		old, err := filepath.Glob(filepath.Join("..", "..", "..", "workflows", "testdata", "histories", "*.json"))
		require.NoError(t, err)
		for _, f := range old {
			require.NoError(t, os.Remove(f))
		}
	}
	for _, c := range []struct {
		name string
		acts *flowtest.Activities
		do   func(r *rig, acts *flowtest.Activities)
	}{
		{"fresh", &flowtest.Activities{Ranges: [][2]int{{0, 4}, {4, 8}}}, fresh},
		{"grouped", &flowtest.Activities{Groups: true, Build: [][2]int{{0, 8}}}, grouped},
		{"relayed", &flowtest.Activities{Ranges: [][2]int{{0, 2}, {2, 3}}, Relay: 2}, relayed},
		{"continued", &flowtest.Activities{}, continued},
		{"retried", &flowtest.Activities{}, retried},
		{"poisoned", &flowtest.Activities{}, poisoned},
		{"failed", &flowtest.Activities{}, failed},
		{"paused", &flowtest.Activities{}, paused},
		{"stopped", &flowtest.Activities{}, stopped},
		{"cancelled", &flowtest.Activities{}, cancelled},
		{"shared", &flowtest.Activities{Ranges: [][2]int{{0, 8}}}, shared},
		{"trained", &flowtest.Activities{}, trained},
		{"refined", &flowtest.Activities{Picks: true, Files: 1}, refined},
		{"healed", &flowtest.Activities{}, healed},
		{"subnets", &flowtest.Activities{}, subnets},
		{"examples", &flowtest.Activities{Picks: true, Files: 1}, withExamples},
		{"submitted", &flowtest.Activities{}, submitted},
		{"queued", &flowtest.Activities{}, queued},
	} {
		t.Run(c.name, func(t *testing.T) {
			began = time.Now()
			r := newRig(t, s, c.acts, c.name)
			defer r.close()
			c.do(r, c.acts)
		})
	}
}

func fresh(r *rig, _ *flowtest.Activities) {
	out := r.run("fresh", input("fresh"))
	require.Equal(r.t, 3, out.Steps)
	require.Len(r.t, out.Report.Front, 3)
	st := r.status("fresh")
	require.Equal(r.t, payload.PhaseDone, st.Phase)
	require.Equal(r.t, 8, st.Bank.Levels)
	require.Equal(r.t, out.Report.Front, st.Front())
	again := r.start(input("fresh")) // resumed: the folder is done
	require.NoError(r.t, again.Get(r.ctx, nil))
	require.NoError(r.t, workflows.RegisterAttributes(r.ctx, r.client, devserver.DefaultNamespace))
	ok, err := workflows.Workers(r.ctx, r.client, devserver.DefaultNamespace)
	require.NoError(r.t, err)
	require.True(r.t, ok)
	r.await("listed by its attributes", func() bool {
		resp, err := r.client.ListWorkflow(r.ctx, &workflowservice.ListWorkflowExecutionsRequest{
			Query: "WorkflowType = 'Compress' AND PPModel = 'pretended' AND PPPhase = 'done' AND PPGeneration = 1 AND PPBest < 2"})
		require.NoError(r.t, err)
		return len(resp.GetExecutions()) >= 1
	})
}

// relayed holds each block until a worker has the next one, so it ends only if blocks overlap.
func relayed(r *rig, acts *flowtest.Activities) {
	taken := []chan struct{}{make(chan struct{}), make(chan struct{}), make(chan struct{})}
	acts.Hook = func(ctx context.Context, _ string, in any) error {
		b, ok := in.(payload.BuildLevelsInput)
		if !ok || b.From == b.To {
			return nil
		}
		close(taken[b.From])
		err := workflows.ReportRange(ctx, payload.RangeReport{Range: [2]int{b.From, b.To}, Worker: "test"})
		if err != nil || b.Relay.Last {
			return err
		}
		select {
		case <-taken[b.To]:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r.run("relayed", input("relayed"))
	require.Equal(r.t, 3, r.status("relayed").Bank.Levels)
}

// grouped measures its answers before the levels of baselines are built.
func grouped(r *rig, _ *flowtest.Activities) {
	out := r.run("grouped", input("grouped"))
	require.Equal(r.t, 3, out.Steps)
	require.False(r.t, out.Report.Partial)
}

func continued(r *rig, acts *flowtest.Activities) {
	in := input("continued")
	in.Tuning.StepsPerRun = 2
	in.Budget = 5 * flowtest.StepTokens
	require.Equal(r.t, 5, r.run("continued", in).Steps)
	require.Len(r.t, r.runsOf(workflows.SearchID("continued")), 3)
	require.Len(r.t, acts.Calls(), 1+6+5*2+1+flowtest.Finalists+1)
}

// submitted is a job that comes as the input, and whose only attempt sick machines give back.
func submitted(r *rig, _ *flowtest.Activities) {
	var calls atomic.Int32
	intake := workflows.NewActivityWorker(r.client, workflows.IntakeQueue, 1)
	intake.RegisterActivityWithOptions(func(_ context.Context, ask payload.IntakeInput) (payload.RunInput, error) {
		if calls.Add(1) <= 3 {
			return payload.RunInput{}, workflows.SteppedAside(errors.New("no room"))
		}
		in := input(ask.ID)
		in.Tuning.Team = ask.Run.Tuning.Team
		return in, nil
	}, activity.RegisterOptions{Name: workflows.ActivityIntake})
	require.NoError(r.t, intake.Start())
	defer intake.Stop()
	run := r.start(payload.RunInput{ID: "submitted", Job: "size: 2MB", Tuning: payload.Tuning{Attempts: 1, Team: "red"}})
	r.await("the reason in the status", func() bool { return r.status("submitted").Aside == "no room" })
	require.NoError(r.t, run.Get(r.ctx, nil))
	j, err := workflows.Describe(r.ctx, r.client, "submitted")
	require.NoError(r.t, err)
	require.Equal(r.t, []string{"/runs/submitted", "red"}, []string{j.Run.Folder, j.Run.Tuning.Team})
	r.saveAll(map[string]string{"compress": "submitted"})
}

func retried(r *rig, acts *flowtest.Activities) {
	tried := map[string]bool{}
	var mu sync.Mutex
	acts.Hook = func(_ context.Context, name string, in any) error {
		mu.Lock()
		defer mu.Unlock()
		if (name == workflows.ActivityAdvance || name == workflows.ActivityEvaluate) && !tried[name] {
			tried[name] = true
			return errors.New("connection lost")
		}
		return nil
	}
	require.Equal(r.t, 3, r.run("retried", input("retried")).Steps)
}

func poisoned(r *rig, acts *flowtest.Activities) {
	acts.Hook = func(_ context.Context, _ string, in any) error {
		if e, ok := in.(payload.EvaluateInput); ok && e.Ask == "log/000001.json" && e.From <= 2 && 2 < e.To && !e.MarkFailed {
			panic("index out of range")
		}
		return nil
	}
	in := input("poisoned")
	in.Tuning.Attempts = 1
	require.Equal(r.t, 3, r.run("poisoned", in).Steps)
	require.Equal(r.t, []string{"log/000001.json/2"}, acts.Failed())
	require.Equal(r.t, 1, r.status("poisoned").Search.Failed)
}

func failed(r *rig, acts *flowtest.Activities) {
	acts.Hook = func(_ context.Context, name string, in any) error {
		if a, ok := in.(payload.AdvanceInput); ok && a.Step == 1 {
			return workflows.Permanent(workflows.ErrLogConflict, errors.New("log/000002.json holds other bytes"))
		}
		return nil
	}
	err := r.start(input("failed")).Get(r.ctx, nil)
	require.EqualError(r.t, workflows.Cause(err), "log/000002.json holds other bytes")
	r.save("failed")
	require.True(r.t, r.status("failed").Report.Partial)
}

func paused(r *rig, acts *flowtest.Activities) {
	hook, held, cancelled := hold("log/000001.json")
	acts.Hook = hook
	run := r.start(input("paused"))
	r.await("held", func() bool { return held.Load() > 0 })
	r.await("progress seen", func() bool {
		st := r.status("paused")
		return len(st.Pending) == 1 && st.Pending[0].Progress.Done == 7 && st.Pending[0].Running && st.Search.Step == 0 && st.BatchDone == 1 && st.Batches == 2
	})
	require.True(r.t, r.update("paused", workflows.UpdatePause).Paused)
	r.await("machines given back", func() bool { return cancelled.Load() == 1 && len(r.status("paused").Pending) == 0 })
	require.True(r.t, r.status("paused").Paused)
	_, err := workflows.Update(r.ctx, r.client, "paused", workflows.UpdatePause)
	require.EqualError(r.t, err, "workflows: pause run paused: already paused")
	require.False(r.t, r.update("paused", workflows.UpdateResume).Paused)
	var out payload.RunResult
	require.NoError(r.t, run.Get(r.ctx, &out))
	require.Equal(r.t, 3, out.Steps)
	r.save("paused")
}

func stopped(r *rig, acts *flowtest.Activities) {
	hook, held, _ := hold("log/000004.json")
	acts.Hook = hook
	in := input("stopped")
	run := r.start(in)
	require.EqualValues(r.t, 600, r.update("stopped", workflows.UpdateExtend, payload.ExtendInput{Tokens: 300}).Budget)
	r.await("held", func() bool { return held.Load() > 0 })
	require.True(r.t, r.update("stopped", workflows.UpdateStop).Stop)
	var out payload.RunResult
	require.NoError(r.t, run.Get(r.ctx, &out))
	require.True(r.t, out.Stopped)
	require.Equal(r.t, 4, out.Steps)
	r.save("stopped")
}

func cancelled(r *rig, acts *flowtest.Activities) {
	hook, held, cancelled := hold("log/000001.json")
	acts.Hook = hook
	run := r.start(input("cancelled"))
	r.await("held", func() bool { return held.Load() > 0 })
	require.NoError(r.t, workflows.Cancel(r.ctx, r.client, "cancelled"))
	err := run.Get(r.ctx, nil)
	require.True(r.t, temporal.IsCanceledError(err), "%v", err)
	require.EqualValues(r.t, 1, cancelled.Load(), "the run ended before its activities did")
	require.True(r.t, r.status("cancelled").Report.Partial)
	r.save("cancelled")
	require.ErrorContains(r.t, workflows.Cancel(r.ctx, r.client, "nobody"), "cancel run nobody")
}

// Two runs that need the same bank build it one after the other.
func shared(r *rig, acts *flowtest.Activities) {
	building, most := new(atomic.Int32), new(atomic.Int32)
	release := make(chan struct{})
	acts.Hook = func(ctx context.Context, name string, _ any) error {
		if name == workflows.ActivityBuildLevels {
			most.Store(max(most.Load(), building.Add(1)))
			defer building.Add(-1)
			<-release
		}
		return nil
	}
	first := r.start(input("first"))
	r.await("building", func() bool { return building.Load() == 1 })
	second := r.start(input("second"))
	r.await("waiting", func() bool {
		st := r.status("second")
		return st.Phase == payload.PhaseBank && st.BankRanges == 1 && len(st.Pending) == 1
	})
	close(release)
	require.NoError(r.t, first.Get(r.ctx, nil))
	require.NoError(r.t, second.Get(r.ctx, nil))
	require.EqualValues(r.t, 1, most.Load())
	r.save("second")
}

// A training that fails once, is continued as new, paused in the middle of a step, resumed and
// stopped.
func trained(r *rig, acts *flowtest.Activities) {
	held, cancelled, lost := new(atomic.Int32), new(atomic.Int32), new(atomic.Int32)
	acts.Hook = func(ctx context.Context, name string, in any) error {
		switch {
		case name == "step" && in.(int) == 1 && lost.Add(1) == 1:
			return errors.New("connection lost")
		case name != "step" || in.(int) != 6 && in.(int) != 9:
			return nil
		}
		held.Add(1)
		for {
			select {
			case <-ctx.Done():
				cancelled.Add(1)
				return ctx.Err()
			case <-time.After(20 * time.Millisecond):
				if in.(int) == 6 && cancelled.Load() > 0 {
					return nil
				}
				activity.RecordHeartbeat(ctx, payload.Progress{Done: int64(in.(int)), Total: flowtest.TrainSteps, Unit: "steps", Note: "held"})
			}
		}
	}
	in := payload.FinetuneInput{Folder: "/runs/trained", ID: "trained", Model: "pretended", Method: "spiel-ag", Objective: jobs.ObjectiveKL,
		Steps: flowtest.TrainSteps, Attributes: true, Tuning: payload.Tuning{Retry: 20 * time.Millisecond, Heartbeat: 5 * time.Second, StepsPerRun: 1}}
	_, err := workflows.StartFinetune(r.ctx, r.client, in)
	require.NoError(r.t, err)
	r.await("held", func() bool { return held.Load() == 1 })
	r.await("progress seen", func() bool {
		st := r.status("trained")
		return st.Phase == payload.PhaseTrain && st.Training.Step == 6 && len(st.Pending) == 1 && st.Pending[0].Progress.Done == 6
	})
	require.True(r.t, r.update("trained", workflows.UpdatePause).Paused)
	r.await("machine given back", func() bool { return cancelled.Load() == 1 && len(r.status("trained").Pending) == 0 })
	require.True(r.t, r.status("trained").Paused)
	_, err = workflows.Update(r.ctx, r.client, "trained", workflows.UpdateExtend, payload.ExtendInput{Tokens: 1})
	require.ErrorContains(r.t, err, "cannot extend a training")
	require.False(r.t, r.update("trained", workflows.UpdateResume).Paused)
	r.await("held again", func() bool { return held.Load() >= 3 })
	require.True(r.t, r.update("trained", workflows.UpdateStop).Stop)
	var out payload.FinishFinetuneResult
	require.NoError(r.t, r.client.GetWorkflow(r.ctx, "trained", "").Get(r.ctx, &out))
	require.Equal(r.t, 9, out.Steps)
	require.Equal(r.t, payload.PhaseDone, r.status("trained").Phase)
	r.saveAll(map[string]string{"finetune": "trained"})
}

// A run that heals two points, one of which fails, and is paused and resumed meanwhile.
func healed(r *rig, acts *flowtest.Activities) {
	held, cancelled := new(atomic.Int32), new(atomic.Int32)
	acts.Hook = func(ctx context.Context, name string, in any) error {
		if train, ok := in.(payload.TrainInput); ok && strings.HasSuffix(train.Folder, "c000001") && train.To > flowtest.TrainStop {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("step 5: the loss is NaN"))
		}
		if name != "step" || in.(int) != 6 || held.Add(1) > 1 {
			return nil
		}
		return untilCancelled(ctx, cancelled, payload.Progress{Done: 6, Total: flowtest.TrainSteps, Unit: "steps", Note: "held"})
	}
	in := input("healed")
	in.Heal = jobs.HealFront
	run := r.start(in)
	r.await("progress seen", func() bool {
		st := r.status("healed")
		return st.Phase == payload.PhaseHeal && st.Healing.Training != nil && st.Healing.Training.Step == 6 && len(st.Pending) == 1 && st.Pending[0].Progress.Done == 6
	})
	require.True(r.t, r.update("healed", workflows.UpdatePause).Paused)
	r.await("machine given back", func() bool { return cancelled.Load() == 1 && len(r.status("healed").Pending) == 0 })
	require.False(r.t, r.update("healed", workflows.UpdateResume).Paused)
	var out payload.RunResult
	require.NoError(r.t, run.Get(r.ctx, &out))
	st := r.status("healed")
	require.Equal(r.t, 1, st.Healing.Done)
	require.Equal(r.t, []string{"c000001: step 5: the loss is NaN"}, st.Healing.Failed)
	r.saveAll(map[string]string{"compress": "healed", "search": workflows.SearchID("healed"), "finetune": workflows.HealID("healed", "c000000"), "failing": workflows.HealID("healed", "c000001")})
}

// A run with a time refines its answer twice, and gives the machine back while it is paused.
func refined(r *rig, acts *flowtest.Activities) {
	held, cancelled := new(atomic.Int32), new(atomic.Int32)
	acts.Hook = func(ctx context.Context, name string, _ any) error {
		if name != workflows.ActivityRefine || held.Add(1) > 1 {
			return nil
		}
		return untilCancelled(ctx, cancelled, payload.Progress{Done: 2, Total: 8, Unit: "blocks"})
	}
	in := input("refined")
	in.Refine, in.Time = true, time.Hour
	run := r.start(in)
	r.await("refining", func() bool { return held.Load() == 1 })
	require.True(r.t, r.update("refined", workflows.UpdatePause).Paused)
	r.await("machine given back", func() bool { return cancelled.Load() == 1 && len(r.status("refined").Pending) == 0 })
	require.False(r.t, r.update("refined", workflows.UpdateResume).Paused)
	require.NoError(r.t, run.Get(r.ctx, nil))
	require.Len(r.t, r.status("refined").Refinings, 2)
	r.saveAll(map[string]string{"compress": "refined"})
}

// A search for subnetworks passes updates on to its training: it is paused, resumed and stopped.
// Started again, it goes on to its end.
func subnets(r *rig, acts *flowtest.Activities) {
	held, cancelled := new(atomic.Int32), new(atomic.Int32)
	acts.Hook = func(ctx context.Context, name string, in any) error {
		if name != "step" || in.(int) != 6 || held.Add(1) > 2 {
			return nil
		}
		return untilCancelled(ctx, cancelled, payload.Progress{Done: 6, Total: flowtest.TrainSteps, Unit: "steps", Note: "held"})
	}
	in := payload.SubnetsInput{Folder: "/runs/subnets", ID: "subnets", Model: "pretended", Attributes: true, Tuning: input("").Tuning}
	search, err := workflows.StartSubnets(r.ctx, r.client, in)
	require.NoError(r.t, err)
	r.await("progress seen", func() bool {
		st := r.status("subnets")
		return st.Phase == "tune" && st.Subnets.Current != nil && st.Subnets.Current.Training.Step == 6 && len(st.Pending) == 1
	})
	require.True(r.t, r.update("subnets", workflows.UpdatePause).Paused)
	r.await("machine given back", func() bool { return cancelled.Load() == 1 && len(r.status("subnets").Pending) == 0 })
	require.True(r.t, r.status("subnets").Paused)
	require.False(r.t, r.update("subnets", workflows.UpdateResume).Paused)
	r.await("held again", func() bool { return held.Load() == 2 })
	require.True(r.t, r.update("subnets", workflows.UpdateStop).Stop)
	var out payload.SubnetsResult
	require.NoError(r.t, search.Get(r.ctx, &out))
	require.Equal(r.t, "tune", out.Stopped)
	search, err = workflows.StartSubnets(r.ctx, r.client, in)
	require.NoError(r.t, err)
	out = payload.SubnetsResult{}
	require.NoError(r.t, search.Get(r.ctx, &out))
	require.Empty(r.t, out.Stopped)
	_, err = workflows.Update(r.ctx, r.client, "subnets", workflows.UpdatePause)
	require.ErrorContains(r.t, err, "phase done has no search and no training to pause")
	r.saveAll(map[string]string{"all": "subnets"})
}

// A search with examples takes updates itself. A pause frees its workers, and afterwards only the
// interrupted part is repeated.
func withExamples(r *rig, acts *flowtest.Activities) {
	held, cancelled := new(atomic.Int32), new(atomic.Int32)
	acts.Hook = func(ctx context.Context, name string, in any) error {
		if name != workflows.ActivityRunPart || in != "wide" || held.Add(1) > 1 {
			return nil
		}
		return untilCancelled(ctx, cancelled, payload.Progress{})
	}
	in := payload.SubnetsInput{Folder: "/runs/examples", ID: "examples", Model: "pretended", Examples: true, Tuning: input("").Tuning}
	search, err := workflows.StartSubnets(r.ctx, r.client, in)
	require.NoError(r.t, err)
	r.await("one part done", func() bool { return held.Load() == 1 && r.status(in.ID).Subnets.Steps[0].PartsDone == 1 })
	require.True(r.t, r.update(in.ID, workflows.UpdatePause).Paused)
	r.await("worker freed", func() bool { return cancelled.Load() == 1 && len(r.status(in.ID).Pending) == 0 })
	require.False(r.t, r.update(in.ID, workflows.UpdateResume).Paused)
	require.NoError(r.t, search.Get(r.ctx, nil))
	parts := slices.DeleteFunc(acts.Calls(), func(call string) bool { return !strings.HasPrefix(call, "RunPart") })
	require.ElementsMatch(r.t, []string{"RunPart deep", "RunPart wide", "RunPart file"}, parts)
	r.saveAll(map[string]string{"paused": in.ID})
}

// A run without a worker reports that it is waiting for one, until one starts.
func queued(r *rig, acts *flowtest.Activities) {
	r.stop[0]()
	r.stop[0] = func() {}
	run := r.start(input("queued"))
	r.await("in the queue", func() bool { return r.status("queued").Waiting(time.Now()) })
	st := r.status("queued")
	require.Equal(r.t, payload.PhasePrepare, st.Phase)
	require.Len(r.t, st.Pending, 1)
	require.False(r.t, st.Pending[0].Running)
	r.stop[0] = r.work(acts)
	require.NoError(r.t, run.Get(r.ctx, nil))
	require.False(r.t, r.status("queued").Waiting(time.Now()))
}
