package workflows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// refining returns an environment in which a turn of refining takes ten minutes, and a run that
// refines within a time.
func refining(t *testing.T, limit time.Duration) (*env, payload.RunInput) {
	acts, in := &flowtest.Activities{Picks: true, Files: 1}, input()
	in.Refine, in.Time = true, limit
	e := newEnv(t, acts, 0, 0)
	e.OnActivity(workflows.ActivityRefine, mock.Anything, mock.Anything).Return(acts.Refine).After(10 * time.Minute)
	return e, in
}

func TestRefiningInTime(t *testing.T) {
	for _, c := range []struct {
		limit    time.Duration
		verdicts int
		note     string
	}{
		{0, 1, ""},
		{15 * time.Minute, 0, "the time limit was reached"},
		{25 * time.Minute, 2, ""}, // what was chosen to fit is finished
	} {
		e, in := refining(t, c.limit)
		e.result(in)
		s, verdicts := e.status(), 0
		for _, r := range s.Refinings {
			if r.Verdict != nil {
				verdicts++
			}
		}
		require.Equal(t, c.verdicts, verdicts, c.limit)
		require.Contains(t, s.NotRefined, c.note)
		calls := strings.Join(e.acts.Calls(), "\n")
		require.Contains(t, calls, workflows.ActivityFinalists)
		require.Equal(t, 3+c.verdicts, strings.Count(calls, workflows.ActivityWriteFiles), "each better file is written at once")
	}
}

func TestPauseAndStopWhileRefining(t *testing.T) {
	e, in := refining(t, 0)
	e.at(5*time.Minute, func() {
		require.Equal(t, payload.PhaseRefine, e.status().Phase)
		e.rejected("larger --budget", workflows.UpdateExtend, payload.ExtendInput{Tokens: 1})
		e.update(workflows.UpdatePause)
	})
	e.at(time.Hour, func() {
		require.Nil(t, e.status().Refinings[0].Verdict)
		e.update(workflows.UpdateResume)
	})
	e.at(time.Hour+time.Minute, func() { e.update(workflows.UpdateStop) })
	require.True(t, e.result(in).Stopped)
	require.Nil(t, e.status().Refinings[0].Verdict)
}
