package cli

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/host"
	"github.com/paretopress/paretopress/evalworker/score"
	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/compare"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

const tasksUsage = "`file` of multiple-choice questions, or " + questions.Builtin + " for 120 easy questions; may be repeated to compare files"

// comparisonPage is the default name of the HTML page that compares files without a run.
const comparisonPage = "comparison.html"

// Defaults for the evaluation text.
const (
	defaultSeqLen  = 512
	defaultWindows = 16 // of the general text
)

// comparing says how eval and report compare files with their original.
type comparing struct {
	score.Input
	tasks       []string
	fixedSeqLen bool // The user gave the length of windows, so it is not shortened to the context.
}

// lacksText reports whether neither the user, a run nor the built-in model supplies a text.
func (c *comparing) lacksText() bool {
	return c.Text == "" && c.Teacher != jobs.Builtin && !c.HasText()
}

// setDefaultText chooses the windows of the general text that a run holds out, if there is no text.
func (c *comparing) setDefaultText() {
	if c.lacksText() {
		c.Text, c.Part, c.Continuous = jobs.GeneralText, jobs.PartHeldOut, true
		c.MaxWindows = cmp.Or(c.MaxWindows, defaultWindows)
	}
}

func (c *comparing) textName() string {
	name := cmp.Or(c.Text, "the built-in model's text")
	if c.HasText() {
		return "the run's held-out text"
	}
	if c.Text == jobs.GeneralText {
		name = "the built-in general text"
	}
	if c.Part == jobs.PartHeldOut {
		name += " (held-out part)"
	}
	return name
}

// shortNames returns the short form of each path, or the path itself if two short forms are equal.
func shortNames(paths []string, short func(string) string) []string {
	names := make([]string, len(paths))
	for i, path := range paths {
		names[i] = short(path)
		if slices.ContainsFunc(paths, func(other string) bool { return other != path && short(other) == names[i] }) {
			names[i] = path
		}
	}
	return names
}

// sameFile reports whether two names stand for one file or directory.
func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return a == b || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// readTasks reads files of questions. A repeated task is refused, because it would count twice.
func (s *session) readTasks(paths []string) (tasks []compare.Task, err error) {
	stem := func(path string) string { return strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)) }
	for i, name := range shortNames(paths, stem) {
		path, err := resolve.AtHome("task", paths[i], s.catalog.Home())
		if err != nil {
			return nil, err
		}
		read, _, err := questions.Read(path)
		if err != nil {
			return nil, fault.AsUsage(err)
		}
		twin := slices.IndexFunc(tasks, func(t compare.Task) bool { return reflect.DeepEqual(t.Questions, read) })
		if twin >= 0 {
			return nil, fault.BadSetting("task", "%s and %s have the same questions; name each task once", paths[twin], paths[i])
		}
		s.resolver.SayTask(path)
		tasks = append(tasks, compare.Task{Name: name, Questions: read})
	}
	return tasks, nil
}

// compareFiles checks, downloads and scores files. It returns their scores in the order of refs.
func (s *session) compareFiles(ctx context.Context, c comparing, refs []string) (r compare.Result, scored []compare.Scored, err error) {
	for i, ref := range refs {
		if slices.ContainsFunc(refs[:i], func(other string) bool { return sameFile(ref, other) }) {
			return r, nil, fault.Usage("%s is given twice; name each file once", ref)
		}
		if strings.EqualFold(filepath.Ext(ref), ".jsonl") {
			return r, nil, fault.Usage("%s is not a model; repeat --task before each file of questions", ref)
		}
	}
	tasks, err := s.readTasks(c.tasks)
	if err != nil {
		return r, nil, err
	}
	if c.lacksText() {
		s.Say("note    the default text resembles paretopress's calibration data and can favor its files; use --text for your own")
	}
	c.setDefaultText()
	c.Continuous = jobs.IsGeneralText(c.Text)
	in := score.FilesInput{Input: c.Input, Models: slices.Clone(refs), Warn: func(text string) { s.Say("warning %s", text) }}
	for _, t := range tasks {
		in.Tasks = append(in.Tasks, t.Questions)
	}
	if err := s.resolver.CompleteComparison(ctx, &in, !c.fixedSeqLen); err != nil {
		return r, nil, err
	}
	original, files, err := s.scoreFiles(ctx, in)
	if err != nil {
		return r, nil, ui.OrInterrupted(ctx, err)
	}
	for i, name := range shortNames(refs, filepath.Base) {
		scored = append(scored, compare.Scored{Name: name, Path: refs[i], File: files[i]})
	}
	name, _, _ := strings.Cut(filepath.Base(c.Teacher), "@") // A run pins its model to a commit.
	return compare.New(c.textName(), tasks, compare.Scored{Name: name, Path: c.Teacher, File: original}, scored), scored, nil
}

// scoreFiles calls [score.Files] with one progress bar for the text and one for the tasks.
func (s *session) scoreFiles(ctx context.Context, in score.FilesInput) (*score.File, []*score.File, error) {
	h := host.New(s.resolver.Options())
	defer func() { _ = h.Close() }() // opened for reading only
	bars := s.NewProgress()
	defer bars.Close()
	label := "text"
	original, files, err := score.Files(ctx, h, in, func(now payload.Progress) {
		if now.Unit == "choices" && label == "text" {
			bars.Finish(label, "")
			label = "tasks"
		}
		bars.Reporter(label)(now)
	})
	if err == nil {
		bars.Finish(label, "")
	} else if ctx.Err() != nil && label == "tasks" {
		bars.Close()
		s.Say("note    the answers so far are saved; run the same command to continue")
	}
	return original, files, err
}

// compareAndWrite compares files without a run. It prints the result even if an output file cannot
// be written.
func (s *session) compareAndWrite(ctx context.Context, c comparing, refs []string, to reportFiles) error {
	if _, err := report.FormatOf(to.html); err == nil {
		return fault.BadSetting("out", "this flag writes an HTML page; use --plot for a picture")
	}
	to.html = fileIn(to.html, comparisonPage)
	var page report.Files
	outputs := to.outputs(reportWriters{
		page: func(w io.Writer) error { return page.WriteHTML(w) },
		plot: func(w io.Writer, format string) error { return page.WritePlot(w, format) },
	})
	if err := checkOutputs(outputs); err != nil {
		return err
	}
	r, _, err := s.compareFiles(ctx, c, refs)
	if err != nil {
		return err
	}
	page = r.Page()
	written, err := writeOutputs(outputs...)
	if s.JSON {
		return cmp.Or(s.PrintJSON(r), err)
	}
	s.printTables(page.Tables)
	if err == nil && len(written) > 0 {
		s.Printf("%s\n", strings.Join(written, "\n"))
	}
	return err
}

func (s *session) printTables(tables []report.Table) {
	for _, t := range tables {
		if t.Title != "" {
			s.Printf("%s:\n", t.Title)
		}
		ui.Table(s.Stdout, slices.Clone(t.Heads), t.Rows)
		if len(t.Notes) > 0 {
			s.Printf("\n%s\n", strings.Join(t.Notes, "\n"))
		}
		s.Printf("\n")
	}
}
