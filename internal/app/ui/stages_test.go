package ui

import (
	"bytes"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// at returns a status in which one activity works.
func at(st payload.Status, phase, activity string, done, total int64, unit string) payload.Status {
	st.Phase = phase
	st.Pending = []payload.Pending{{Activity: activity, Attempt: 1, Running: true, Progress: payload.Progress{Done: done, Total: total, Unit: unit}}}
	return st
}

// TestBarsOfRun follows a run from its start to its end: the first bar ends with the file and the
// last with the run, none goes back, and none is full before its end. The search's has the numbers
// that the Temporal UI has.
func TestBarsOfRun(t *testing.T) {
	var begun, picked, searched, measured payload.Status
	picked.Pick = &payload.PickResult{}
	searched.Search, searched.Budget, searched.Files = &payload.State{}, 1000, []payload.File{{Path: "/m.gguf", ID: "a", Bytes: 2e6}}
	measured = searched
	measured.Report, measured.Group, measured.Groups = &payload.ReportResult{}, 1, 3
	last := measured
	last.Group, last.Batches = 2, 1
	half := searched
	half.Search = &payload.State{Tokens: 510, Best: 0.0285, Candidates: 313}
	steps := []payload.Status{
		at(begun, payload.PhasePrepare, workflows.ActivityPrepare, 0, 0, ""),
		at(begun, payload.PhasePrepare, workflows.ActivityPrepare, 30, 60, "tokens"),
		at(begun, payload.PhasePrepare, workflows.ActivityPrepare, 0, 1, "files"),
		at(begun, payload.PhaseBank, workflows.ActivityBuildLevels, 0, 7, "blocks"),
		at(begun, payload.PhaseBank, workflows.ActivityBuildLevels, 7, 7, "blocks"),
		at(begun, payload.PhaseBank, workflows.ActivityMeasureCosts, 10, 40, "measurements"),
		at(begun, payload.PhaseBank, workflows.ActivityBuildLevels, 6, 7, "blocks"),
		at(picked, payload.PhaseWrite, workflows.ActivityWriteFiles, 9, 10, "bytes"),
		at(searched, payload.PhaseSearch, workflows.ActivityBuildLevels, 7, 7, "blocks"),
		at(searched, payload.PhaseSearch, workflows.ActivityEvaluate, 7, 7, "windows"),
		at(half, payload.PhaseSearch, workflows.ActivityEvaluate, 0, 7, "windows"),
		{Phase: payload.PhaseFinalists, Search: half.Search, Batches: 1, BatchDone: 1},
		at(searched, payload.PhaseFinalists, workflows.ActivityEvaluate, 4, 4, "windows"),
		at(measured, payload.PhaseFinalists, workflows.ActivityBuildLevels, 7, 7, "blocks"),
		at(last, payload.PhaseFinalists, workflows.ActivityBuildLevels, 7, 7, "blocks"),
		at(last, payload.PhaseFinalists, workflows.ActivityEvaluate, 7, 7, "windows"),
		at(last, payload.PhaseReport, workflows.ActivityReport, 0, 0, ""),
		{Phase: payload.PhaseDone, Search: half.Search, Files: searched.Files},
	}
	var out bytes.Buffer
	now := time.Unix(1000, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, files: map[string]string{}, now: func() time.Time { return now }}
	for _, st := range steps {
		p.Show(st)
		now = now.Add(plainInterval)
	}
	percent := regexp.MustCompile(`(?m)^(\w+) +(\d+)%`)
	reached := map[string]int{}
	for _, m := range percent.FindAllStringSubmatch(out.String(), -1) {
		n, _ := strconv.Atoi(m[2])
		if n < reached[m[1]] || n == 100 {
			t.Errorf("%s is at %d%% after %d%%", m[1], n, reached[m[1]])
		}
		reached[m[1]] = n
	}
	if len(reached) != 3 || reached[searching] != 51 || reached[toFile] < 90 || reached[toEnd] < 90 {
		t.Errorf("bars %v", reached)
	}
	file, end := strings.Index(out.String(), "is ready"), strings.Index(out.String(), "finish     done")
	if first := strings.Index(out.String(), "prepare    done"); first < 0 || file < first || end < file {
		t.Error("the bars do not end with the file and the run")
	}
	page := half.Search.Line(half.Budget)
	if note := "best KL 0.0285 on fixed windows, 313 candidates"; !strings.HasPrefix(page, "51 %") || !strings.Contains(page, note) || !strings.Contains(out.String(), note) {
		t.Errorf("the page has %q", page)
	}
	if t.Failed() {
		t.Log(out.String())
	}
}

func TestFinalCheckNamesItsStep(t *testing.T) {
	for note, want := range map[string]string{
		"original":                    "prompting the original model, 1 of 2",
		"check 2":                     "prompting the compressed model, 1 of 2",
		"scoring the evaluation text": "scoring the evaluation text, 1 of 2",
	} {
		var out bytes.Buffer
		p := &Progress{out: &out, tasks: map[string]*task{}, now: time.Now}
		st := at(payload.Status{}, payload.PhaseCheck, workflows.ActivityCheckFiles, 1, 2, "tokens")
		st.Pending[0].Progress.Note = note
		p.Show(st)
		if !strings.Contains(out.String(), want) {
			t.Errorf("the progress line is %q, want %q in it", &out, want)
		}
	}
}
