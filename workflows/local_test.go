package workflows_test

import (
	"context"
	"errors"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// runLocally runs the workflow without Temporal, on two slots, and returns its warnings too.
func runLocally(t *testing.T, acts *flowtest.Activities, in payload.RunInput) (res payload.RunResult, warnings []string) {
	host := flow.Host{
		Slots:    2,
		Warn:     func(message string, _ error) { warnings = append(warnings, message) },
		Searched: func(payload.Progress) {},
		Do: func(ctx context.Context, name string, in any) (any, error) {
			out := reflect.ValueOf(acts).MethodByName(name).Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(in)})
			err, _ := out[1].Interface().(error)
			return out[0].Interface(), err
		},
	}
	res, err := flow.Run(t.Context(), host, workflows.Compress, in)
	require.NoError(t, err)
	return res, warnings
}

func TestLocalRunDoesTheSameActivities(t *testing.T) {
	calls := func(acts *flowtest.Activities) string { // without the addresses of pointers
		return regexp.MustCompile(`0x\w+`).ReplaceAllString(strings.Join(acts.Calls(), "\n"), "")
	}
	fake := func() *flowtest.Activities {
		two := [][2]int{{0, 1}, {1, 2}}
		return &flowtest.Activities{Ranges: two, Costs: two, Build: two, Picks: true, Files: 1, Groups: true, Mixes: []string{"a", "b"}}
	}
	for name, change := range map[string]func(*payload.RunInput){
		"quick":   func(in *payload.RunInput) { in.Quick = true },
		"refined": func(in *payload.RunInput) { in.Refine, in.Check = true, true },
		"healed":  func(in *payload.RunInput) { in.Heal = "best" },
	} {
		t.Run(name, func(t *testing.T) {
			in, onServer, local := input(), fake(), fake()
			change(&in)
			want := newEnv(t, onServer, 0, 0).result(in)
			got, _ := runLocally(t, local, in)
			require.Equal(t, want, got)
			require.Equal(t, calls(onServer), calls(local))
		})
	}
}

func TestLocalSearchRefreshesFilesUntilItsTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var writes atomic.Int32
		acts := &flowtest.Activities{Picks: true, Files: 1, Hook: func(_ context.Context, name string, _ any) error {
			switch name {
			case workflows.ActivityAdvance:
				time.Sleep(time.Minute)
			case workflows.ActivityWriteFiles:
				writes.Add(1)
			}
			return nil
		}}
		in, began := input(), time.Now()
		in.Budget, in.Time = 1e9, 390*time.Second
		runLocally(t, acts, in)
		require.Equal(t, 7*time.Minute, time.Since(began))
		require.EqualValues(t, 5, writes.Load(), "before the search, after 2 and 5 minutes, after it and at the end")
	})
}

func TestLocalRunKeepsToItsSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		acts := &flowtest.Activities{Ranges: make([][2]int, 5), Hook: func(_ context.Context, name string, _ any) error {
			if name == workflows.ActivityBuildLevels {
				time.Sleep(time.Minute)
			}
			return nil
		}}
		began := time.Now()
		runLocally(t, acts, input())
		require.Equal(t, 3*time.Minute, time.Since(began))
	})
}

func TestLocalRunSurvivesFailedHealing(t *testing.T) {
	diverged := workflows.Permanent(workflows.ErrBadSpec, errors.New("the loss is not finite"))
	in := input()
	in.Heal = "front"
	_, warnings := runLocally(t, &flowtest.Activities{Hook: failFirst(workflows.ActivityTrain, 1, diverged)}, in)
	require.Len(t, warnings, 1)
	require.Contains(t, warnings[0], "could not heal")
}
