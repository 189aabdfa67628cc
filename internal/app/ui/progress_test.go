package ui

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// TestPlainProgress checks the lines with rate and remaining time that are printed if stderr is not
// a terminal.
func TestPlainProgress(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
	p.Report("search", "tokens", 1000, 5000, "generation 1") // a resumed job: 1000 were done before
	now = now.Add(20 * time.Second)
	p.Report("search", "tokens", 3000, 5000, "generation 2")
	now = now.Add(time.Second)
	p.Report("search", "tokens", 3100, 5000, "generation 2") // too soon for a line
	p.Finish("search", "")
	p.Finish("search", "")
	p.Finish("never begun", "")
	want := "search      20% 1000/5000 tokens  generation 1\n" +
		"search      60% 3000/5000 tokens 100/s up to 20s left  generation 2\n" +
		"search     done in 21s\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// TestTimeLeft checks that the time that is left falls while a long step goes on, and that the rate
// of one kind of work is not that of the one before.
func TestTimeLeft(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
	report := func(after time.Duration, unit string, done int64) {
		now = now.Add(after * time.Second)
		p.Report("bank", unit, done, 4, "")
	}
	for _, done := range []int64{0, 1, 1, 1, 1, 1, 2} { // the second step takes longer than the first
		report(50, "blocks", done)
	}
	report(50, "windows", 0)
	report(20, "windows", 2)
	want := "bank         0% 0/4 blocks\n" +
		"bank        25% 1/4 blocks 0.02/s 2m30s left\n" +
		strings.Repeat("bank        25% 1/4 blocks 0.02/s 1m40s left\n", 3) +
		"bank        50% 2/4 blocks 0.0067/s 5m00s left\n" +
		"bank         0% 0/4 windows\n" +
		"bank        50% 2/4 windows 0.1/s 20s left\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// A task that changes to another kind of work, such as from downloading a model to reading it,
// starts counting again.
func TestProgressOfAnotherKind(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
	for _, r := range []struct {
		unit        string
		done, total int64
	}{{"steps", 0, 0}, {"bytes", 5000, 8000}, {"steps", 0, 0}, {"files", 0, 1}} {
		p.Report("prepare", r.unit, r.done, r.total, "")
		now = now.Add(plainInterval)
	}
	want := "prepare    begun\nprepare     62% 5000/8000 bytes\nprepare    5000 bytes\nprepare      0% 0/1 files\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// TestWaitingProgress: a job whose activity no worker takes reports at intervals that it is
// waiting, until one does.
func TestWaitingProgress(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(1000, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
	queued := payload.Pending{Activity: workflows.ActivityPrepareFinetune, Attempt: 1, Queued: now}
	st := payload.Status{Phase: payload.PhasePrepare, Training: &payload.Training{}}
	for range 15 {
		st.Pending = []payload.Pending{queued}
		p.Show(st)
		now = now.Add(plainInterval)
	}
	running := payload.Pending{Activity: workflows.ActivityPrepareFinetune, Attempt: 1, Running: true, Progress: payload.Progress{Total: 1, Unit: "files", Note: "opening the model"}}
	st.Pending = []payload.Pending{running}
	p.Show(st)
	now = now.Add(plainInterval)
	st = payload.Status{Phase: payload.PhaseSearch, Search: &payload.State{Generation: 3}, Budget: 100}
	st.Pending = []payload.Pending{queued}
	p.Show(st)
	want := "prepare    begun\nprepare    waits for a worker\nprepare    waits for a worker\nprepare    waits for a worker\nprepare      0% 0/1 files  opening the model\n" +
		"prepare    done in 2m40s\nsearch       0% 0/100 tokens  waits for a worker\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// TestAgainAfterDeath checks that the death of a worker is displayed once, and a failure until the
// activity goes on.
func TestAgainAfterDeath(t *testing.T) {
	for _, c := range []struct {
		silent, running bool
		want            int
	}{{true, true, 1}, {false, true, 1}, {false, false, 6}} {
		var out bytes.Buffer
		now := time.Unix(1000, 0)
		p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
		for i := range 120 { // a minute
			p.Show(payload.Status{Phase: payload.PhaseBank, Pending: []payload.Pending{{Activity: workflows.ActivityBuildLevels, Attempt: 2, Running: c.running,
				Failure: "activity Heartbeat timeout", Silent: c.silent, Progress: payload.Progress{Done: int64(i), Total: 200, Unit: "blocks"}}}})
			now = now.Add((time.Second / 2))
		}
		note := "attempt 2: activity Heartbeat timeout"
		if c.silent {
			note = AgainNote
		}
		if got := out.String(); strings.Count(got, note) != c.want || strings.Count(got, "\n") != 6 {
			t.Errorf("%+v: %q is in\n%s", c, note, got)
		}
	}
}

// TestWorthOfFiles checks that the numbers of a file are displayed once, while baselines are measured.
func TestWorthOfFiles(t *testing.T) {
	var out bytes.Buffer
	p := &Progress{out: &out, tasks: map[string]*task{}, files: map[string]string{}, now: func() time.Time { return time.Unix(1000, 0) }}
	st := payload.Status{Phase: payload.PhaseFinalists, Search: &payload.State{}, Files: []payload.File{{Path: "/m.gguf", ID: "b", Bytes: 2e6}}}
	p.Show(st)
	heldOut := &payload.HeldOut{Scores: objective.Scores[float64]{KL: 0.0123}, StdErrors: objective.StdErrors{KLErr: 0.0004}}
	st.Report = &payload.ReportResult{Front: []payload.FrontRow{{ID: "a"}, {ID: "b", HeldOut: heldOut}}}
	p.Show(st)
	p.Show(st)
	want := "file    /m.gguf has a KL divergence of 0.0123 ± 0.0004; measuring the baselines\n"
	if got := out.String(); strings.Count(got, "file ") != 2 || !strings.Contains(got, want) {
		t.Errorf("%q, want %q in it once", got, want)
	}
}

// TestQuickSearch checks that the reason why a search ended is displayed, even if the search was over
// before it could be displayed.
func TestQuickSearch(t *testing.T) {
	for _, phase := range []string{payload.PhaseFinalists, payload.PhaseDone} {
		var out bytes.Buffer
		p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return time.Unix(1000, 0) }}
		st := payload.Status{Phase: phase, Search: &payload.State{Ended: "the answer is the table's"}, Budget: 100}
		p.Report(toFile, "", 0, 0, "")
		p.Show(st)
		p.Show(st)
		want := "prepare    begun\nprepare    done in 0.0s\nended   the search finished because the answer is the table's\n"
		if !strings.HasPrefix(out.String(), want) || strings.Count(out.String(), "ended") != 1 {
			t.Errorf("%s: got\n%swant\n%s", phase, out.String(), want)
		}
	}
}

func TestNumbersForPeople(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 9999: "9999", 10000: "10k", 123456: "123k", 1_500_000: "1.5M", 45_000_000: "45M", 2_500_000_000: "2.5G"} {
		if got := Count(n); got != want {
			t.Errorf("count(%d) = %q, want %q", n, got, want)
		}
	}
	for d, want := range map[time.Duration]string{1500 * time.Millisecond: "1.5s", 42 * time.Second: "42s", 95 * time.Second: "1m35s", 3*time.Hour + 4*time.Minute: "3h04m"} {
		if got := ShortDuration(d); got != want {
			t.Errorf("shortDuration(%v) = %q, want %q", d, got, want)
		}
	}
}

func TestTable(t *testing.T) {
	var out strings.Builder
	Table(&out, []string{"ID", ">SIZE"}, [][]string{{"a", "10"}, {"long", "9"}})
	if want := "ID    SIZE\na       10\nlong     9\n"; out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// Every step that a search for subnetworks works on gets one heading, however few statuses are
// seen.
func TestHeadingsOfShortSteps(t *testing.T) {
	status := func(at int) payload.Status {
		n := &payload.Subnets{At: at}
		for i, name := range []string{"sorted", "first", "tuned", "quantized"} {
			n.Steps = append(n.Steps, payload.SubnetsStep{Name: name, Does: "work", Done: i < at, Begun: i > 0 && i <= at, Run: &payload.RunInput{ID: name}})
		}
		return payload.Status{Subnets: n}
	}
	for _, seen := range [][]int{{1, 1, 2, 3, 4}, {2, 4}, {4}} {
		var out bytes.Buffer
		p := &Progress{out: &out, tasks: map[string]*task{}, now: time.Now}
		for _, at := range seen {
			p.draw(status(at))
		}
		if want := "2/4 first: work\n3/4 tuned: work\n4/4 quantized: work\n"; out.String() != want {
			t.Errorf("statuses %v: got\n%swant\n%s", seen, out.String(), want)
		}
	}
}

// A panic of the display is told once and ends nothing else.
func TestBrokenDisplay(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { panic("no time") }}
	for range 3 {
		p.Show(payload.Status{Phase: payload.PhasePrepare})
		p.FinishAll()
	}
	p.Close()
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "no time") {
		t.Errorf("got\n%s", got)
	}
}

func TestTimeLeftAfterResuming(t *testing.T) {
	var out bytes.Buffer
	now := time.Unix(0, 0)
	p := &Progress{out: &out, tasks: map[string]*task{}, now: func() time.Time { return now }}
	for _, done := range []int64{0, 300, 400} {
		now = now.Add(plainInterval)
		p.Report(toEnd, "", done, courseTotal, "")
	}
	if got := out.String(); strings.Count(got, "left") != 1 || !strings.Contains(got, "1m00s left") {
		t.Errorf("want a minute left, by the last step alone:\n%s", got)
	}
}
