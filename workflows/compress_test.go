package workflows_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"github.com/stretchr/testify/require"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

func TestRunFromStartToReport(t *testing.T) {
	acts := &flowtest.Activities{Ranges: [][2]int{{0, 3}, {3, 8}}}
	e := newEnv(t, acts, 0, 0)
	r := e.result(input())
	require.Equal(t, 5, r.Steps)
	require.EqualValues(t, 500, r.Tokens)
	require.False(t, r.Stopped)
	require.Len(t, r.Report.Front, 5)
	require.Equal(t, folder+"/front.json", r.Report.FrontPath)

	calls := acts.Calls()
	count := func(name string) (n int) {
		for _, c := range calls {
			if strings.HasPrefix(c, name+" ") {
				n++
			}
		}
		return n
	}
	require.Equal(t, 1, count(workflows.ActivityPrepare))
	require.Equal(t, 2, count(workflows.ActivityBuildLevels))
	require.Equal(t, 6, count(workflows.ActivityAdvance), "five steps and the word that the budget is spent")
	require.Equal(t, 5*2+flowtest.Finalists, count(workflows.ActivityEvaluate))
	require.Equal(t, 1, count(workflows.ActivityFinalists))
	require.Equal(t, 1, count(workflows.ActivityReport))

	s := e.status()
	require.Equal(t, payload.PhaseDone, s.Phase)
	require.Equal(t, 8, s.Bank.Levels)
	require.EqualValues(t, 20, s.Search.Candidates)
	require.Equal(t, flowtest.Finalists, s.Batches)
	v, err := e.QueryWorkflow(workflows.QueryFront)
	require.NoError(t, err)
	var front []payload.FrontRow
	require.NoError(t, v.Get(&front))
	require.Equal(t, r.Report.Front, front)
}

// Costs that the bank lacks are measured before the search begins, all batches at the same time,
// and a failure ends the run.
func TestCostsAreMeasured(t *testing.T) {
	acts := &flowtest.Activities{Costs: [][2]int{{0, 2}, {2, 4}}}
	want, _ := undisturbed(t)
	require.Equal(t, want, newEnv(t, acts, 0, 0).result(input()))
	calls := strings.Join(acts.Calls(), "\n")
	require.Equal(t, 2, strings.Count(calls, workflows.ActivityMeasureCosts+" "))

	acts = &flowtest.Activities{Costs: [][2]int{{0, 2}, {2, 4}}, Hook: func(_ context.Context, name string, _ any) error {
		if name == workflows.ActivityMeasureCosts {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("no gradient"))
		}
		return nil
	}}
	e := newEnv(t, acts, 0, 0)
	e.ExecuteWorkflow(workflows.Compress, input())
	require.ErrorContains(t, e.GetWorkflowError(), "no gradient")
}

// The status names the first answer before any candidate is evaluated.
func TestFirstAnswer(t *testing.T) {
	var e *env
	seen := false
	acts := &flowtest.Activities{Picks: true, Hook: func(_ context.Context, name string, _ any) error {
		if name == workflows.ActivityAdvance && !seen {
			seen = true
			s := e.status()
			require.NotNil(t, s.Pick)
			require.Equal(t, "c000000", s.Pick.Answers[0].ID)
		}
		return nil
	}}
	e = newEnv(t, acts, 0, 0)
	e.result(input())
	require.True(t, seen)
}

// Levels that candidates lack are built before these are scored, also after a pause meanwhile.
func TestLevelsAreBuiltWhenAskedFor(t *testing.T) {
	want, _ := undisturbed(t)
	var mu sync.Mutex
	built := map[string]int{}
	acts := &flowtest.Activities{Picks: true, Build: [][2]int{{0, 4}, {4, 8}}, Hook: func(_ context.Context, name string, in any) error {
		mu.Lock()
		defer mu.Unlock()
		switch in := in.(type) {
		case payload.BuildLevelsInput:
			built[in.Ask]++
		case payload.EvaluateInput:
			if built[in.Ask] < 2 {
				t.Errorf("%s is scored when %d ranges of its levels are built", in.Ask, built[in.Ask])
			}
		}
		return nil
	}}
	e := newEnv(t, acts, 0, 0)
	require.Equal(t, want, e.result(input()))
	require.Len(t, built, 1+5+1, "the first answer, five steps and the finalists")

	acts = &flowtest.Activities{Build: [][2]int{{0, 8}}}
	e = newEnv(t, acts, 0, 0)
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, mock.Anything).Return(acts.BuildLevels).After(time.Minute)
	e.at(time.Second, func() { e.update(workflows.UpdatePause) })
	e.at(time.Hour, func() { e.update(workflows.UpdateResume) })
	require.Equal(t, want, e.result(input()))

	acts = &flowtest.Activities{Build: [][2]int{{0, 8}}, Hook: func(_ context.Context, name string, _ any) error {
		if name == workflows.ActivityBuildLevels {
			return workflows.Permanent(workflows.ErrBadSpec, errors.New("no such level"))
		}
		return nil
	}}
	e = newEnv(t, acts, 0, 0)
	e.ExecuteWorkflow(workflows.Compress, input())
	require.ErrorContains(t, e.GetWorkflowError(), "no such level")
}

// The answers are measured and reported before any levels of baselines are built, and each group
// has its levels when it is measured.
func TestAnswersAreMeasuredFirst(t *testing.T) {
	want, _ := undisturbed(t)
	var order []string
	acts := &flowtest.Activities{Groups: true, Build: [][2]int{{0, 8}}, Hook: func(_ context.Context, _ string, in any) error {
		switch in := in.(type) {
		case payload.BuildLevelsInput:
			if in.Ask == "final.json" {
				order = append(order, fmt.Sprint("build ", in.Candidates))
			}
		case payload.EvaluateInput:
			if in.Ask == "final.json" {
				order = append(order, fmt.Sprint("measure ", in.From))
			}
		case payload.ReportInput:
			order = append(order, fmt.Sprint("report ", in.Partial))
		}
		return nil
	}}
	require.Equal(t, want, newEnv(t, acts, 0, 0).result(input()))
	require.Equal(t, []string{"build [0 1]", "measure 0", "report true", "build [1 2]", "measure 1", "build [2 3]", "measure 2", "report false"}, order)
}

// A bank that is complete is not built again.
func TestNoBankNeeded(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, 0, 0)
	e.result(input())
	require.Empty(t, e.status().BankID)
}

// A run whose last logged step is not scored resumes at that step: the step is asked for again and
// scored, and the search ends with the same result.
func TestResumeFromLog(t *testing.T) {
	want, _ := undisturbed(t)
	acts := &flowtest.Activities{Step: 3}
	r := newEnv(t, acts, 0, 0).result(input())
	require.Equal(t, want, r)
	for _, c := range acts.Calls() {
		for step := range 3 {
			require.NotContains(t, c, fmt.Sprintf("Ask:log/%06d.json", step), "scored again")
		}
	}
}

func TestRetriesWithBackoffChangeNothing(t *testing.T) {
	want, calls := undisturbed(t)
	for _, name := range []string{workflows.ActivityPrepare, workflows.ActivityAdvance, workflows.ActivityEvaluate, workflows.ActivityFinalists, workflows.ActivityReport} {
		t.Run(name, func(t *testing.T) {
			acts := &flowtest.Activities{Hook: failFirst(name, 4, errors.New("connection lost"))}
			e := newEnv(t, acts, 0, 0)
			start := e.Now()
			require.Equal(t, want, e.result(input()))
			require.Equal(t, calls, acts.Calls())
			// Two Evaluate run side by side and share the failures: 1 s + 2 s each. Elsewhere
			// 1+2+4+8.
			least := 15 * time.Second
			if name == workflows.ActivityEvaluate {
				least = 3 * time.Second
			}
			require.GreaterOrEqual(t, e.Now().Sub(start), least)
		})
	}
}

// The run survives any number of stopped workers and a good many killed ones.
func TestWorkersThatEndAreNoFailures(t *testing.T) {
	want, calls := undisturbed(t)
	killed := temporal.NewTimeoutError(enumspb.TIMEOUT_TYPE_HEARTBEAT, nil)
	for name, c := range map[string]struct {
		activity string
		times    int32
		err      error
	}{
		"stopped in Prepare":  {workflows.ActivityPrepare, 33, workflows.Stopped(errors.New("worker stopped"))},
		"stopped in Evaluate": {workflows.ActivityEvaluate, 33, workflows.Stopped(errors.New("worker stopped"))},
		"killed in Advance":   {workflows.ActivityAdvance, 24, killed},
		"killed in Evaluate":  {workflows.ActivityEvaluate, 8, killed},
	} {
		t.Run(name, func(t *testing.T) {
			acts := &flowtest.Activities{Hook: failFirst(c.activity, c.times, c.err)}
			require.Equal(t, want, newEnv(t, acts, 0, 0).result(input()))
			require.Equal(t, calls, acts.Calls())
			require.Empty(t, acts.Failed())
		})
	}
	acts := &flowtest.Activities{Hook: failFirst(workflows.ActivityAdvance, 25, killed)}
	require.True(t, temporal.IsTimeoutError(newEnv(t, acts, 0, 0).failure(input())), "it must end some time")
}

func TestLastingFailureEndsTheRun(t *testing.T) {
	acts := &flowtest.Activities{Hook: failFirst(workflows.ActivityEvaluate, 1<<20, errors.New("write scores: no space left on device"))}
	err := newEnv(t, acts, 0, 0).failure(input())
	require.Equal(t, "write scores: no space left on device", workflows.Cause(err).Error())
	require.Empty(t, acts.Failed(), "no candidate is to blame")
	require.Contains(t, strings.Join(acts.Calls(), "\n"), "Partial:true", "the front so far is derived")
}

func TestPermanentErrorsAreNotRetried(t *testing.T) {
	for _, kind := range []string{workflows.ErrBadSpec, workflows.ErrBadCandidate, workflows.ErrLogConflict, workflows.ErrCorrupt, workflows.ErrOtherModel} {
		t.Run(kind, func(t *testing.T) {
			var mu sync.Mutex
			n := 0
			acts := &flowtest.Activities{Hook: func(_ context.Context, name string, _ any) error {
				mu.Lock()
				defer mu.Unlock()
				if name != workflows.ActivityAdvance {
					return nil
				}
				n++
				return workflows.Permanent(kind, fmt.Errorf("model.gguf: %w", context.DeadlineExceeded))
			}}
			err := newEnv(t, acts, 0, 0).failure(input())
			var app *temporal.ApplicationError
			require.ErrorAs(t, workflows.Cause(err), &app)
			require.Equal(t, kind, app.Type())
			require.Equal(t, "model.gguf: context deadline exceeded", workflows.Cause(err).Error())
			require.Equal(t, 1, n)
		})
	}
}

func TestCauseOfPlainErrors(t *testing.T) {
	err := errors.New("plain")
	require.Equal(t, err, workflows.Cause(err))
	require.NoError(t, workflows.Cause(nil))
}

// Without a check, a step that does not follow the last one would loop forever.
func TestStepOutOfOrder(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, 0, 0)
	e.OnActivity(workflows.ActivityAdvance, mock.Anything, mock.Anything).Return(payload.AdvanceResult{Step: 7, Ask: "log/000007.json"}, nil)
	require.ErrorContains(t, e.failure(input()), "step 7 does not follow step -1")
}

func TestCancelledRunStillReports(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, time.Minute, time.Minute)
	e.at(150*time.Second, func() { e.CancelWorkflow() }) // in the second step
	err := e.failure(input())
	require.True(t, temporal.IsCanceledError(err), "%v", err)
	calls := acts.Calls()
	require.Contains(t, calls[len(calls)-1], "Report {Folder:/runs/r1 Step:-1 Healing:false Ended: Partial:true Stopped:false}")
	s := e.status()
	require.Equal(t, payload.PhaseSearch, s.Phase)
	require.True(t, s.Report.Partial)
}

func TestCancelBeforeSearchReportsNothing(t *testing.T) {
	acts := &flowtest.Activities{}
	e := newEnv(t, acts, 0, 0)
	e.OnActivity(workflows.ActivityPrepare, mock.Anything, mock.Anything).Return(acts.Prepare).After(time.Minute)
	e.at(time.Second, func() { e.CancelWorkflow() })
	require.True(t, temporal.IsCanceledError(e.failure(input())))
	require.NotContains(t, strings.Join(acts.Calls(), "\n"), workflows.ActivityReport)
}

// A run waits while another run builds the same bank, and then finds it built.
func TestBankIsShared(t *testing.T) {
	acts := &flowtest.Activities{Ranges: [][2]int{{0, 8}}}
	held := time.Duration(0)
	holder := func(ctx workflow.Context) error { return workflow.Sleep(ctx, 10*time.Minute) }
	both := func(ctx workflow.Context) error {
		other := workflow.ExecuteChildWorkflow(workflow.WithWorkflowID(ctx, workflows.BankWorkflowID("b0")), "Holder")
		if err := other.GetChildWorkflowExecution().Get(ctx, nil); err != nil {
			return err
		}
		start := workflow.Now(ctx)
		err := workflow.ExecuteChildWorkflow(workflow.WithWorkflowID(ctx, "r1"), workflows.WorkflowCompress, input()).Get(ctx, nil)
		held = workflow.Now(ctx).Sub(start)
		return err
	}
	e := newEnv(t, acts, 0, 0, func(e *env) {
		e.RegisterWorkflowWithOptions(holder, workflow.RegisterOptions{Name: "Holder"})
		e.RegisterWorkflowWithOptions(both, workflow.RegisterOptions{Name: "Both"})
	})
	e.ExecuteWorkflow("Both")
	require.NoError(t, e.GetWorkflowError())
	require.GreaterOrEqual(t, held, 10*time.Minute, "built while the other run did")
	require.Less(t, held, 12*time.Minute)
	require.Contains(t, acts.Calls(), "BuildLevels {Folder:/runs/r1 From:0 To:8 Ask: Samples:false Candidates:[0 0] Shared: Relay:{Workers:0 Patience:0s Last:false} Reports:true Step:{Done:0 Total:0 Seconds:0}}")
}

func TestBankStopsAtFirstFailure(t *testing.T) {
	acts := &flowtest.Activities{Ranges: [][2]int{{0, 4}, {4, 8}}, Hook: func(_ context.Context, name string, in any) error {
		if b, ok := in.(payload.BuildLevelsInput); ok && b.From == 4 {
			return workflows.Permanent(workflows.ErrOtherModel, errors.New("bank: of another model"))
		}
		return nil
	}}
	e := newEnv(t, acts, 0, 0)
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, payload.BuildLevelsInput{Folder: folder, From: 0, To: 4}).Return(acts.BuildLevels).After(24 * time.Hour)
	e.OnActivity(workflows.ActivityBuildLevels, mock.Anything, mock.Anything).Return(acts.BuildLevels)
	start := e.Now()
	require.Equal(t, "bank: of another model", workflows.Cause(e.failure(input())).Error())
	require.Less(t, e.Now().Sub(start), time.Hour, "waited for the other range")
}

// Continuing as new at any step does not change the search.
func TestContinueAsNewChangesNothing(t *testing.T) {
	search := func(stepsPerRun int, suggest bool) (runs int, last payload.SearchResult, calls []string) {
		acts := &flowtest.Activities{}
		in := payload.SearchInput{Run: input(), State: payload.State{Step: -1, Control: payload.Control{Budget: input().Budget}}}
		in.Run.Tuning.StepsPerRun = stepsPerRun
		for {
			runs++
			e := newEnv(t, acts, 0, 0)
			e.SetContinueAsNewSuggested(suggest)
			e.ExecuteWorkflow(workflows.WorkflowSearch, in)
			var next *workflow.ContinueAsNewError
			if errors.As(e.GetWorkflowError(), &next) {
				in = payload.SearchInput{}
				require.NoError(t, converter.GetDefaultDataConverter().FromPayloads(next.Input, &in))
				continue
			}
			require.NoError(t, e.GetWorkflowError())
			require.NoError(t, e.GetWorkflowResult(&last))
			return runs, last, acts.Calls()
		}
	}
	runs, want, calls := search(0, false)
	require.Equal(t, 1, runs)
	for _, c := range []struct {
		steps   int
		suggest bool
		runs    int
	}{{1, false, 6}, {2, false, 3}, {0, true, 6}} {
		runs, got, gotCalls := search(c.steps, c.suggest)
		require.Equal(t, c.runs, runs)
		got.Started, got.Reported = want.Started, want.Reported
		require.Equal(t, want, got)
		require.Equal(t, calls, gotCalls)
	}
}

// Attributes are set only where the namespace has them.
func TestSearchAttributes(t *testing.T) {
	for _, on := range []bool{false, true} {
		e := newEnv(t, &flowtest.Activities{Ranges: [][2]int{{0, 8}}}, time.Second, time.Second)
		phases := map[string]bool{}
		e.OnUpsertTypedSearchAttributes(mock.MatchedBy(func(a temporal.SearchAttributes) bool {
			phase, ok := a.GetKeyword(workflows.AttributePhase)
			phases[phase] = true
			return ok
		})).Return(nil)
		in := input()
		in.Attributes = on
		e.result(in)
		if on {
			require.Len(t, phases, 6, "%v", phases)
		} else {
			require.Empty(t, phases)
		}
	}
	require.Equal(t, enumspb.INDEXED_VALUE_TYPE_DOUBLE, workflows.Attributes()["PPBest"])
}

// What a slow worker leaves of a batch is sent again, and counted once.
func TestShareOfSlowWorker(t *testing.T) {
	whole, parts := &flowtest.Activities{}, &flowtest.Activities{Share: 1}
	want := newEnv(t, whole, 0, 0).result(input())
	require.Equal(t, want, newEnv(t, parts, 0, 0).result(input()))
	count := func(a *flowtest.Activities) int {
		return strings.Count(strings.Join(a.Calls(), "\n"), workflows.ActivityEvaluate+" ")
	}
	require.Greater(t, count(parts), count(whole))
}
