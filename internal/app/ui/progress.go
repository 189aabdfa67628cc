package ui

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/term"

	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Progress displays the progress of tasks on stderr: as bars on a terminal, and elsewhere as plain
// lines when a task starts, at intervals, and when it ends.
type Progress struct {
	mu      sync.Mutex
	out     io.Writer
	bars    *mpb.Progress                           // nil if stderr is not a terminal
	watch   func(step string, now payload.Progress) // may be nil
	tasks   map[string]*task
	steps   int                      // of a search for subnetworks, that have their headings or need none
	files   map[string]string        // written so far, with the id of the model in each
	workers string                   // the machines that were last named
	courses map[string]*course       // of the tasks that have several stages
	model   bool                     // whether the model was named
	ended   bool                     // whether it was said why the search ended
	said    []string                 // see [Progress.sayOnce]
	experts bool                     // whether it was said how many tokens these were calibrated on
	worth   bool                     // whether it was said how near these are to the original
	deaths  map[string]time.Time     // attempts after the death of a worker, since when they are displayed
	Home    string                   // said in place of [WaitingNote] if the job waits for this machine
	Behind  string                   // jobs that this one waits for, after [WaitingNote]
	plot    atomic.Pointer[[]string] // lines below the bars; nil until there is a plot
	frame   *mpb.Bar                 // shows them
	now     func() time.Time
	broken  atomic.Bool // a panic has ended the display
}

// task is one line of progress. Its rate counts from the first report of a kind of work, so that
// the work done before a job was resumed does not inflate it, to the last that brought it forward.
type task struct {
	label, unit, note string
	done, total       int64
	first, step       int64     // done at the first report of this kind of work, and by the last one
	since, moved      time.Time // of these
	began, printed    time.Time
	last              string        // plain line
	interval          time.Duration // after which it was printed
	bar               *mpb.Bar
	text              atomic.Pointer[string] // text of the bar, atomic because the bar's goroutine must not take the lock
	finished          bool
	course            *course // If it is not nil, it knows the time left better than the rate does.
}

// plainInterval is the time between two plain lines about a task. Between equal lines it doubles
// each time, up to sameInterval: a reader sees soon that the job is alive, and a job that waits for
// days fills no log.
const (
	plainInterval = 10 * time.Second
	sameInterval  = 10 * time.Minute
)

// barWidth is the width of a bar in columns.
const barWidth = 24

// NewProgress returns a progress display on stderr, with bars if it is a terminal.
func (con *Console) NewProgress() *Progress {
	p := &Progress{out: con.Stderr, watch: con.Watch, tasks: map[string]*task{}, files: map[string]string{}, now: time.Now}
	if con.Terminal {
		p.bars = mpb.New(mpb.WithOutput(con.Stderr), mpb.WithWidth(barWidth), mpb.WithRefreshRate(200*time.Millisecond))
	}
	return p
}

// guard is deferred by all that draws: a panic there ends the display and not the job that it
// shows.
func (p *Progress) guard() {
	r := recover()
	if r != nil && !p.broken.Swap(true) {
		_, _ = fmt.Fprintf(p.out, "paretopress: the progress is no longer displayed, but the job continues: %v\n", r)
	}
}

// Say prints a line above the bars.
func (p *Progress) Say(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.out
	if p.bars != nil {
		w = p.bars
	}
	_, _ = fmt.Fprintf(w, format+"\n", args...)
}

// Report sets the state of the task with the given label: done of total units (total 0 while it is
// not known) and a short note on the current work.
func (p *Progress) Report(label, unit string, done, total int64, note string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watch != nil {
		p.watch(label, payload.Progress{Done: done, Total: total, Unit: unit, Note: note})
		return
	}
	t := p.tasks[label]
	if t == nil {
		t = &task{label: label, unit: unit, first: done, done: done, began: p.now(), since: p.now(), course: p.courses[label]}
		p.tasks[label] = t
		if p.bars != nil {
			t.bar = p.addBar(t)
		}
	}
	if t.finished {
		return
	}
	// A resumed run leaps over the stages that it has stored, which says nothing about its rate.
	leap := unit == "" && total == courseTotal && done-t.done > total/5
	if leap || total > 0 && (t.unit != unit || t.done > total) { // or a new kind of work, or less of it
		t.unit, t.done, t.first, t.since = unit, done, done, p.now()
	}
	if done > t.done {
		t.done, t.step, t.moved = done, done-t.done, p.now()
	}
	t.total, t.note = total, note
	if t.bar != nil {
		t.show(p.now())
		t.bar.SetTotal(max(total, 1), false)
		t.bar.SetCurrent(min(t.done, max(total, 1)))
		return
	}
	now := p.now()
	line, interval := t.line(now), plainInterval
	if line == t.last {
		interval = min(2*t.interval, sameInterval)
	}
	if now.Sub(t.printed) >= interval {
		t.printed, t.last, t.interval = now, line, interval
		_, _ = fmt.Fprintln(p.out, line)
	}
}

// Reporter returns a function that reports the progress of the task with the given label.
func (p *Progress) Reporter(label string) payload.Reporter {
	return func(now payload.Progress) { p.Report(label, now.Unit, now.Done, now.Total, now.Note) }
}

// Finish ends the task with the given label, if there is one.
func (p *Progress) Finish(label, note string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.tasks[label]
	if t == nil || t.finished {
		return
	}
	t.finished, t.note = true, note
	if t.bar != nil {
		t.show(p.now())
		t.bar.SetCurrent(max(t.total, 1))
		t.bar.SetTotal(-1, true)
		return
	}
	_, _ = fmt.Fprintf(p.out, "%-10s done in %s%s\n", t.label, ShortDuration(p.now().Sub(t.began)), suffix(note))
}

// section ends all tasks and prints a heading for those that follow.
func (p *Progress) section(heading string) {
	p.FinishAll()
	p.Say("%s", heading)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tasks = map[string]*task{}
	p.courses, p.model, p.ended, p.worth = nil, false, false, false
}

// Close ends the display; unfinished bars stay where they are.
func (p *Progress) Close() {
	defer p.guard()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bars == nil {
		return
	}
	for _, t := range p.tasks {
		if !t.finished {
			t.bar.Abort(false)
		}
	}
	if p.frame != nil {
		p.frame.Abort(true)
	}
	p.bars.Wait()
	p.bars = nil
}

// plotLines is the height of the plot of a front on a terminal.
const plotLines = 9

// showFront draws a front below the bars on a terminal. It stays until the display is closed.
func (p *Progress) showFront(places []report.Place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	lines := report.Braille(places, plotWidth(p.out), plotLines)
	if p.bars == nil || lines == nil {
		return
	}
	p.plot.Store(&lines)
	if p.frame != nil {
		return
	}
	rows := make([]mpb.BarFiller, plotLines)
	for i := range rows {
		rows[i] = mpb.BarFillerFunc(func(w io.Writer, _ decor.Statistics) error {
			defer p.guard() // mpb's goroutine
			_, err := fmt.Fprintln(w, (*p.plot.Load())[i])
			return err
		})
	}
	p.frame = p.bars.New(0, mpb.NopStyle(), mpb.BarPriority(1000), mpb.PrependDecorators(decor.Name("KL by size, on the search text")), mpb.BarBtmExtender(rows...))
}

// plotWidth returns the width of a plot on a terminal, or a usual one elsewhere.
func plotWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return min(width-1, 100)
		}
	}
	return 79
}

// addBar adds a bar for t with label, percentage, rate, remaining time and note; mpb truncates it
// on a narrow terminal.
func (p *Progress) addBar(t *task) *mpb.Bar {
	t.show(p.now())
	// With a total of 0, a bar is complete only when finish is called.
	return p.bars.New(0, mpb.BarStyle().Lbound("[").Filler("=").Tip(">").Padding(" ").Rbound("]"),
		mpb.PrependDecorators(decor.Name(fmt.Sprintf("%-10s", t.label))),
		mpb.AppendDecorators(decor.Any(func(s decor.Statistics) string { return " " + cut(*t.text.Load(), s.AvailableWidth-barWidth-3) })))
}

// cut returns a text that takes at most width columns, so that there is room for the bar beside it.
func cut(text string, width int) string {
	if runes := []rune(text); len(runes) > max(width, 1) {
		return string(runes[:max(width, 1)-1]) + "…"
	}
	return text
}

// show sets the text beside the bar.
func (t *task) show(now time.Time) {
	text := t.numbers(now)
	t.text.Store(&text)
}

// line formats the task as a plain line.
func (t *task) line(now time.Time) string {
	return fmt.Sprintf("%-10s %s", t.label, t.numbers(now))
}

// numbers formats counts, rate, remaining time and note.
func (t *task) numbers(now time.Time) string {
	elapsed := now.Sub(t.began)
	if t.finished {
		return "done in " + ShortDuration(elapsed) + suffix(t.note)
	}
	if t.done == 0 && t.total == 0 {
		return cmp.Or(t.note, "begun")
	}
	s := Count(t.done) + " " + t.unit
	if t.total > 0 {
		s = fmt.Sprintf("%3d%%", payload.Progress{Done: t.done, Total: t.total}.Percent())
		if t.unit != "" {
			s += fmt.Sprintf(" %s/%s %s", Count(t.done), Count(t.total), t.unit)
		}
	}
	if t.course != nil {
		return s + t.course.left.text(now) + suffix(t.note)
	}
	least := int64(1) // before which a rate says nothing
	if t.unit == "" {
		least = t.total / 10
	}
	if new, took := t.done-t.first, t.moved.Sub(t.since); new >= least && took > time.Second {
		rate := float64(new) / took.Seconds()
		if t.unit == "" || t.unit == "seconds" {
			// of several kinds of work, or of the clock
		} else if rate < 10 {
			s += fmt.Sprintf(" %.2g/s", rate)
		} else {
			s += fmt.Sprintf(" %s/s", Count(int64(rate+0.5)))
		}
		if left := float64(t.total - t.done); left > 0 {
			// It falls while a step goes on, at most to the time of the steps after that one.
			seconds := max(left/rate-now.Sub(t.moved).Seconds(), (left-float64(t.step))/rate, 0)
			if t.label == searching { // A search can end at any step.
				s += " up to"
			}
			s += fmt.Sprintf(" %s left", ShortDuration(time.Duration(seconds*float64(time.Second))))
		}
	}
	return s + suffix(t.note)
}
