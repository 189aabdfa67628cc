package workflows_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/flowtest"
	"github.com/paretopress/paretopress/workflows/payload"
)

// A run with a file for a runtime writes it before the first step, after the search and when the
// answer is measured.
func TestFilesComeFirst(t *testing.T) {
	var e *env
	evaluated := 0
	var before []int // evaluations before each time that the files were written
	var mu sync.Mutex
	acts := &flowtest.Activities{Picks: true, Files: 1, Hook: func(_ context.Context, name string, _ any) error {
		mu.Lock()
		defer mu.Unlock()
		switch name {
		case workflows.ActivityEvaluate:
			evaluated++
		case workflows.ActivityWriteFiles:
			before = append(before, evaluated)
		}
		return nil
	}}
	e = newEnv(t, acts, 0, 0)
	e.result(input())
	require.Equal(t, []int{0, 10, 10 + flowtest.Finalists}, before)
	require.Equal(t, []payload.File{{Path: folder + "/0.gguf", ID: "c000000", Bytes: 1e6}}, e.status().Files)
}

// A long search has its files replaced while it goes on.
func TestFilesStayFresh(t *testing.T) {
	searching, written := false, 0
	var mu sync.Mutex
	acts := &flowtest.Activities{Picks: true, Files: 1, Hook: func(_ context.Context, name string, _ any) error {
		mu.Lock()
		defer mu.Unlock()
		switch name {
		case workflows.ActivityAdvance:
			searching = true
		case workflows.ActivityFinalists:
			searching = false
		case workflows.ActivityWriteFiles:
			if searching {
				written++
			}
		}
		return nil
	}}
	e := newEnv(t, acts, 0, 5*time.Minute)
	e.result(input())
	require.Greater(t, written, 3)
	require.Equal(t, payload.PhaseDone, e.status().Phase)
}

// A quick run ends with its first file, and goes on from there when it is started again.
func TestQuick(t *testing.T) {
	acts := &flowtest.Activities{Picks: true, Files: 1}
	in := input()
	in.Quick = true
	r := newEnv(t, acts, 0, 0).result(in)
	require.True(t, r.Stopped)
	require.True(t, r.Report.Partial)
	calls := strings.Join(acts.Calls(), "\n")
	require.Contains(t, calls, workflows.ActivityWriteFiles)
	require.Contains(t, calls, "Ended:"+payload.EndedQuick) // by which its folder is known as done
	require.NotContains(t, calls, workflows.ActivityEvaluate)

	want, _ := undisturbed(t)
	got := newEnv(t, acts, 0, 0).result(input())
	require.Equal(t, want.Report, got.Report)
}

// A file that cannot be written ends the run, but not before its results are measured.
func TestFullDisk(t *testing.T) {
	acts := &flowtest.Activities{Picks: true, Files: 1, Hook: func(_ context.Context, name string, _ any) error {
		if name == workflows.ActivityWriteFiles {
			return errors.New("no space left on device")
		}
		return nil
	}}
	e := newEnv(t, acts, 0, 0)
	require.ErrorContains(t, e.failure(input()), "no space left")
	calls := strings.Join(acts.Calls(), "\n")
	require.Contains(t, calls, workflows.ActivityFinalists)
}

// The files are checked when they are final, and a check that fails does not fail the run.
func TestCheckComesLast(t *testing.T) {
	for name, test := range map[string]struct {
		quick, check, timed bool
		fails               error
		last                string
		files, notes        int
	}{
		"checked":          {check: true, last: workflows.ActivityCheckFiles, files: 1},
		"not asked for":    {last: workflows.ActivityWriteFiles},
		"quick":            {quick: true, check: true, last: workflows.ActivityWriteFiles},
		"quick and timed":  {quick: true, check: true, timed: true, last: workflows.ActivityCheckFiles},
		"the check breaks": {check: true, fails: errors.New("no memory"), last: workflows.ActivityCheckFiles, notes: 1},
	} {
		var last atomic.Value
		acts := &flowtest.Activities{Picks: true, Files: 1, Hook: func(_ context.Context, name string, _ any) error {
			if last.Store(name); name == workflows.ActivityCheckFiles {
				return test.fails
			}
			return nil
		}}
		in := input()
		in.Quick, in.Check, in.Timed = test.quick, test.check, test.timed
		r := newEnv(t, acts, 0, 0).result(in)
		require.Equal(t, test.last, last.Load(), name)
		require.Len(t, r.Checked.Files, test.files, name)
		require.Len(t, r.Checked.Notes, test.notes, name)
	}
}
