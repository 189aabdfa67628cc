package cli

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/workflows/payload"
)

func (s *session) frontCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "front RUN",
		Short: "Print the front of a run, from its folder",
		Args:  exactArgs(1, "the id or the folder of a run"),
		RunE: func(_ *cobra.Command, args []string) error {
			folder, err := s.findRun(args[0])
			if err != nil {
				return err
			}
			result, err := results.ReadFrontSoFar(folder)
			if err != nil {
				return err
			}
			absolute(&result, folder)
			if s.json {
				return s.printJSON(result)
			}
			if quick, err := front.Read(folder); err == nil && result.Steps == 0 {
				result.Ended = quick.Ended
			}
			if result.Partial { // some files may not be there yet
				result.Files = slices.DeleteFunc(result.Files, func(f front.File) bool { _, err := os.Stat(f.Path); return err != nil })
			}
			s.printFront(result)
			if interrupted(folder) {
				s.say("the run was interrupted; it goes on with: paretopress run --resume --out %s%s", jobs.ShellWord(folder), s.dataFlag())
			}
			return nil
		},
	}
}

// absolute makes the paths of configurations absolute.
func absolute(f *front.Front, folder string) {
	locate := func(c *front.Compressed) {
		if c.Config = filepath.Join(folder, filepath.FromSlash(c.Config)); c.Refined != nil {
			c.Refined.Bank = filepath.Join(folder, filepath.FromSlash(c.Refined.Bank))
		}
	}
	for i := range f.Points {
		locate(&f.Points[i].Compressed)
	}
	for i := range f.Healed {
		h := &f.Healed[i]
		h.Config, h.Delta = filepath.Join(folder, filepath.FromSlash(h.Config)), filepath.Join(folder, filepath.FromSlash(h.Delta))
	}
	for i := range f.Mixes {
		locate(&f.Mixes[i])
	}
	for i := range f.Files {
		f.Files[i].Path = filepath.Join(folder, f.Files[i].Path)
	}
	for i := range f.Baselines {
		locate(&f.Baselines[i].Compressed)
	}
}

// printFront prints a table of the points and their baselines, smallest first.
func (s *session) printFront(f front.Front) {
	var rows [][]string
	byID := map[string]front.Baseline{}
	for _, b := range f.Baselines {
		byID[b.ID] = b
	}
	task := f.Dense != nil && f.Dense.Task != nil
	held := func(m *front.Measured) []string {
		var cells []string
		for _, o := range objective.List() {
			switch {
			case m == nil:
				cells = append(cells, "-")
			case o == objective.NLL: // GAIN is a difference of it
				cells = append(cells, m.NLL.Text(4))
			default:
				cells = append(cells, small(m.Of(o).Value))
			}
		}
		switch {
		case task && m != nil && m.Task != nil:
			cells = append(cells, m.Task.Accuracy.Text(3))
		case task:
			cells = append(cells, "-")
		}
		return cells
	}
	var others []objective.Objective // beside bytes: times, if they were measured, and what tells points apart
	for _, o := range objective.Sizes()[1:] {
		if slices.ContainsFunc(f.Points, func(p front.Point) bool {
			return o != objective.MACs && p.Of(o) != 0 || p.Of(o) != f.Points[0].Of(o)
		}) {
			others = append(others, o)
		}
	}
	sizes := func(id string, bytes int64, bits float64, size objective.Size) []string {
		cells := []string{id, megabytes(bytes), fmt.Sprintf("%.3f", bits)}
		for _, o := range others {
			if o == objective.MACs {
				cells = append(cells, count(size.MACs))
			} else {
				cells = append(cells, rate(size.Of(o)))
			}
		}
		return cells
	}
	healed := func(h front.Healed, size objective.Size) []string {
		gain := "-"
		if h.Gain != nil {
			gain = fmt.Sprintf("%+.4f ± %.4f", h.Gain.NLL.Value, h.Gain.NLL.Error)
		}
		cells := append(sizes(marked(f, h.ID), h.Bytes, h.Bits, size), held(h.HeldOut)...)
		return append(append(cells, held(nil)...), gain)
	}
	// A front in progress has only the scores of the search. One of many sizes has the uniform
	// baselines of a few.
	searched, compared := true, 0
	for _, p := range f.Points {
		searched = searched && p.HeldOut == nil
		if p.Uniform != nil {
			compared++
		}
	}
	compare := 2*compared >= len(f.Points) || len(f.Healed) > 0
	measured := slices.ContainsFunc(f.Points, func(p front.Point) bool { return p.HeldOut != nil || p.Search != nil })
	for i, p := range f.Points {
		if searched {
			p.HeldOut = p.Search
		}
		// Of a long front only the measured points are shown or, before there are any, some.
		if p.HeldOut == nil && len(f.Points) > payload.FrontRows && (measured || i%(len(f.Points)/payload.FrontRows+1) != 0 && !f.Chosen(p.ID)) {
			continue
		}
		gain := "-"
		uniform := held(nil)
		if p.Uniform != nil {
			gain = fmt.Sprintf("%+.4f ± %.4f", p.Uniform.NLL.Value, p.Uniform.NLL.Error)
			uniform = held(byID[p.Uniform.ID].HeldOut)
		}
		cells := append(sizes(marked(f, p.ID), p.Bytes, p.Bits, p.Size), held(p.HeldOut)...)
		rows = append(rows, append(append(cells, uniform...), gain))
		for _, h := range f.Healed {
			if h.Parent == p.ID {
				rows = append(rows, healed(h, p.Size))
			}
		}
	}
	for _, h := range f.Healed { // of mixes that are no points
		if !slices.ContainsFunc(f.Points, func(p front.Point) bool { return p.ID == h.Parent }) {
			rows = append(rows, healed(h, objective.Size{}))
		}
	}
	head := []string{"POINT", ">SIZE", ">BITS/W"}
	for _, o := range others {
		head = append(head, ">"+o.Title)
	}
	head = append(head, titles(">")...)
	uniform := titles(">UNIFORM ")
	if task {
		head, uniform = append(head, ">ACCURACY"), append(uniform, ">UNIFORM ACCURACY")
	}
	if compare = compare && !searched; compare {
		head = slices.Concat(head, uniform, []string{">GAIN"})
	}
	for i := range rows {
		rows[i] = rows[i][:len(head)]
	}
	table(s.Stdout, head, rows)
	if measured || len(f.Points) == 0 {
		s.printLegend(f, searched, compare)
	} else {
		s.printf("None is measured yet: these are the mixes that the prices of levels pick. * written as a file\n")
	}
	choice := f.HealingChoice()
	if best, ok := f.Best(); ok && choice == "" && best.Delta == "" {
		for _, h := range f.Healed {
			if h.Parent == best.ID && h.HeldOut != nil && best.HeldOut != nil {
				s.printf("%s stays as it was: healing did not improve it (KL %s, before %s)\n", best.ID, small(h.HeldOut.KL.Value), small(best.HeldOut.KL.Value))
			}
		}
	}
	if choice != "" {
		fmt.Fprintln(s.Stdout, choice)
	}
	for _, p := range f.Points {
		if p.Refined != nil {
			s.printf("%s was %v; the baselines were not\n", p.ID, p.Refined)
		}
		if p.Baseline != "" && (choice == "" || !p.Answer) {
			fmt.Fprintf(s.Stdout, "%s is the baseline %s: the search found nothing better of this size\n", p.ID, p.Baseline)
		}
	}
	s.printBaselines(f)
	s.printPresets(f)
	if f.Dense != nil {
		s.printf("original, in 16 bits: %s, NLL %.4f ± %.4f\n", megabytes(f.DenseBytes), f.Dense.NLL.Value, f.Dense.NLL.Error)
		if t := f.Dense.Task; t != nil {
			s.printf("task: %d questions, accuracy of the original model %s, by chance %.3f\n", t.Questions, t.Accuracy.Text(3), t.Chance)
			if t.AtChance() {
				fmt.Fprintln(s.Stdout, atChance)
			}
		}
	}
	switch {
	case f.Ended == payload.EndedQuick:
		s.printf("a quick run: nothing is measured on held-out text, nor searched\n")
	case f.Partial:
		s.printf("the run had not finished when this was written\n")
	}
	if isTerminal(s.Stdout) {
		var places []report.Place
		for _, p := range f.Points {
			if p.HeldOut != nil {
				places = append(places, report.Place{Bytes: p.Bytes, KL: p.HeldOut.KL.Value})
			}
		}
		if lines := report.Braille(places, plotWidth(s.Stdout), plotLines); lines != nil {
			fmt.Fprintf(s.Stdout, "\nKL by size\n%s\n", strings.Join(lines, "\n"))
		}
	}
	s.printDomains(f)
	s.printExample(f)
	s.printShares(f)
}

// printLegend explains the columns of a front: which number decides, and on what text. searched
// says that the scores come from the search, compare that there are columns for the uniform
// baseline.
func (s *session) printLegend(f front.Front, searched, compare bool) {
	text, star := "held-out text", "the search's answer"
	if searched {
		text = "the text of the search"
	}
	if len(f.Files) > 0 {
		star = "written as a file"
	}
	s.printf("KL: how far the predictions are from the original's. It decides; lower is better. NLL: the loss on the text.\n"+
		"Both in nats per token, on %s. * %s\n", text, star)
	if compare {
		s.printf("UNIFORM: the same level everywhere, in as many bytes. GAIN: how much lower the NLL is than that\n")
	}
	if len(f.Healed) > 0 {
		s.printf("healed: the point above after fine-tuning, with what that adds to its size. GAIN: how much lower the NLL is than before\n")
	}
}

// printDomains prints the scores on each of several texts.
func (s *session) printDomains(f front.Front) {
	if f.Dense == nil || len(f.Dense.Domains) == 0 {
		return
	}
	head := []string{"KL BY TEXT"}
	for _, d := range f.Dense.Domains {
		head = append(head, ">"+d.Name)
	}
	var rows [][]string
	for _, p := range f.Points {
		if p.HeldOut == nil {
			continue
		}
		row, sum := []string{p.ID}, 0.0
		for _, d := range p.HeldOut.Domains {
			row, sum = append(row, small(d.KL.Value)), sum+d.KL.Value
		}
		rows = append(rows, append(row, small(sum/float64(len(p.HeldOut.Domains)))))
	}
	fmt.Fprintln(s.Stdout)
	table(s.Stdout, append(head, ">MEAN"), rows)
}

// marked returns the id of a model with a star if the run ends with it.
func marked(f front.Front, id string) string {
	if f.Chosen(id) {
		return id + "*"
	}
	return id
}

// printExample says in words how good the answer is: the model of each file, or the best one.
func (s *session) printExample(f front.Front) {
	var answers []front.Model
	for _, file := range f.Files {
		if m, err := f.Lookup(file.ID); err == nil {
			answers = append(answers, m)
		}
	}
	if best, ok := f.Best(); ok && len(answers) == 0 {
		answers = append(answers, best)
	}
	for _, m := range answers {
		if m.HeldOut == nil {
			continue
		}
		without := ""
		if m.Removed != "" {
			without = ", without " + m.Removed
		}
		s.printf("\n%s: %s, %.0f %% of the original in 16 bits%s: %s. %s\n", m.ID, megabytes(m.Bytes), 100*float64(m.Bytes)/float64(f.DenseBytes), without, objective.Closeness(m.HeldOut.KL.Value), f.Worth(m.Bytes, m.HeldOut, m.Uniform))
		if m.HeldOut.PerToken != nil {
			s.printf("KL by token: %s\n", perToken(*m.HeldOut.PerToken))
		}
	}
}

// rate formats the time of a token, in nanoseconds, as tokens a second.
func rate(ns int64) string { return objective.Times{Decode: ns}.Speed() + " t/s" }

// small formats a score with four decimals, or with two digits if it is smaller than that shows.
func small(v float64) string {
	if math.Abs(v) < 1e-9 { // rounding
		v = 0
	}
	if v != 0 && math.Abs(v) < 1e-3 {
		return fmt.Sprintf("%.2g", v)
	}
	return fmt.Sprintf("%.4f", v)
}

// printBaselines prints the baselines of a run with a target, which all have about the same size.
func (s *session) printBaselines(f front.Front) {
	if f.Target == "" || len(f.Baselines) == 0 {
		return
	}
	var rows [][]string
	for _, b := range f.Baselines {
		if b.HeldOut == nil || len(b.Presets()) == len(b.Kinds) {
			continue
		}
		row := []string{strings.Join(b.Kinds, ", "), megabytes(b.Bytes), fmt.Sprintf("%.3f", b.Bits)}
		for _, o := range objective.List() {
			row = append(row, small(b.HeldOut.Of(o).Value))
		}
		rows = append(rows, row)
	}
	fmt.Fprintln(s.Stdout)
	table(s.Stdout, append([]string{"BASELINE", ">SIZE", ">BITS/W"}, titles(">")...), rows)
	fmt.Fprintln(s.Stdout)
}

// printPresets prints llama.cpp's presets, each with the point that takes its place: see
// [front.Front.Against].
func (s *session) printPresets(f front.Front) {
	head := []string{">SIZE", ">KL"}
	if slices.ContainsFunc(f.Baselines, func(b front.Baseline) bool { return b.Decode > 0 }) {
		head = append(head, ">DECODE")
	}
	cells := func(m front.Compressed) []string {
		return []string{megabytes(m.Bytes), small(m.HeldOut.KL.Value), rate(m.Decode)}[:len(head)]
	}
	var rows [][]string
	for _, b := range f.Baselines {
		names := b.Presets()
		if b.HeldOut == nil || len(names) == 0 {
			continue
		}
		row := append([]string{strings.Join(names, ", ")}, cells(b.Compressed)...)
		if p, by, ok := f.Against(b); ok {
			row = slices.Concat(row, []string{p.ID}, cells(p.Compressed), []string{by})
		} else {
			row = slices.Concat(row, []string{"-"}, make([]string, len(row)))
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return
	}
	if f.Target == "" { // else below the other baselines
		fmt.Fprintln(s.Stdout)
	}
	table(s.Stdout, slices.Concat([]string{"LLAMA.CPP PRESET"}, head, []string{"REPLACED BY"}, head, []string{">WHICH IS"}), rows)
	s.printf("These presets have llama.cpp's types with this run's rounding, which loses less than llama-quantize's.\n\n")
}

// printRows prints the short form of a front in a status.
func (s *session) printRows(rows []payload.FrontRow) {
	var cells [][]string
	for _, r := range rows {
		line := []string{r.ID, megabytes(r.Bytes), fmt.Sprintf("%.3f", r.Bits)}
		for _, o := range objective.List() {
			if r.NLL == 0 { // not scored
				line = append(line, "-")
			} else {
				line = append(line, small(*r.Of(o)))
			}
		}
		cells = append(cells, line)
	}
	table(s.Stdout, append([]string{"POINT", ">SIZE", ">BITS/W"}, titles(">")...), cells)
	s.printf("on the text of the search; KL decides, lower is better\n")
}

// titles returns the heads of the objectives' columns, after a prefix.
func titles(prefix string) (heads []string) {
	for _, o := range objective.List() {
		heads = append(heads, prefix+o.Title)
	}
	return heads
}

// runReport is the result of run with --json.
type runReport struct {
	Run     string   `json:"run"`
	Folder  string   `json:"folder"`
	Front   string   `json:"front"`
	Tokens  int64    `json:"tokens"`
	Seconds float64  `json:"seconds"`
	UI      string   `json:"ui,omitempty"`
	File    string   `json:"file,omitempty"`  // for llama.cpp, of the size that was asked for
	Files   []string `json:"files,omitempty"` // the same for several sizes
	Start   string   `json:"start,omitempty"` // command that runs the last file as its figures assume
	Notes   []string `json:"notes,omitempty"` // what a user must know of the files
	// Answers are the models that the run ends with, with the file of each, and others that the
	// search chose.
	Answers []answerReport `json:"answers,omitempty"`
}

// answerReport is an answer of a run, with its scores on held-out text.
type answerReport struct {
	ID    string   `json:"id"`
	File  string   `json:"file,omitempty"`
	Bytes int64    `json:"bytes"` // of the weights
	KL    *float64 `json:"kl,omitempty"`
	KLErr *float64 `json:"kl_stderr,omitempty"`
	NLL   *float64 `json:"nll,omitempty"`
	Speed float64  `json:"tokens_per_s,omitempty"` // the forecast for the job's device
	// Measured is the speed of the file, if the run has timed it.
	Measured *report.Timing `json:"measured,omitempty"`
	Adapter  string         `json:"adapter,omitempty"` // that the scores are with
	Trial    *writer.Trial  `json:"trial,omitempty"`   // of the file in llama.cpp
	// Refined says on how much text the answer was refined, and what that gained; absent: it was
	// not.
	Refined *front.Refined `json:"refined,omitempty"`
}

// answersOf lists the answers of the front of a run.
func answersOf(p plan, front front.Front) (all []answerReport) {
	timings, _ := results.ReadTimings(p.folder) // without them there is the forecast
	for _, m := range front.Answers() {
		a := answerReport{ID: m.ID, Bytes: m.Bytes, Refined: m.Refined}
		if m.Decode > 0 {
			a.Speed = 1e9 / float64(m.Decode)
		}
		if t, ok := timings[m.ID]; ok {
			a.Measured = &t
		}
		if h := m.HeldOut; h != nil {
			a.KL, a.KLErr, a.NLL = &h.KL.Value, &h.KL.Error, &h.NLL.Value
		}
		for _, f := range front.Files {
			if f.ID == m.ID {
				a.File, a.Adapter, a.Trial = f.Path, p.starts(front, f).Adapter, p.trial(f)
			}
		}
		all = append(all, a)
	}
	return all
}

// sayNotes says what a user must know of the files of a run, for whoever reads the log of a script
// or of publish, and returns it.
func (s *session) sayNotes(p plan, f front.Front) []string {
	notes := p.warnings(f)
	for _, note := range notes {
		s.say("note    %s", note)
	}
	return notes
}

// warnings returns the notes of a run, and what has gone wrong when llama.cpp ran its files.
func (p plan) warnings(f front.Front) []string {
	notes := p.notes()
	for _, file := range f.Files {
		if t := p.trial(file); t != nil && t.Alarming() {
			notes = append(notes, filepath.Base(file.Path)+" "+t.String())
		}
	}
	return notes
}

// reportOf returns the result of a run for --json. A job of one size has its file as such.
func (s *session) reportOf(p plan, f front.Front) runReport {
	r := runReport{Run: p.id, Folder: p.folder, Front: filepath.Join(p.folder, jobdir.Front), Tokens: f.Tokens, Answers: answersOf(p, f), Notes: s.sayNotes(p, f)}
	for _, file := range f.Files {
		r.Files, r.Start = append(r.Files, file.Path), p.starts(f, file).Server(p.job.Deployable)
	}
	if (p.job.Target != "" || p.job.Memory != "") && len(r.Files) == 1 {
		r.File, r.Files = r.Files[0], nil
	}
	return r
}

// printResult prints the front of a finished run and suggests commands. b may be nil.
func (s *session) printResult(ctx context.Context, p plan, b *backend, took time.Duration) error {
	front, err := readResult(p.folder)
	if err != nil {
		return err
	}
	ui := s.lastingURL(b, p.id)
	if s.json {
		r := s.reportOf(p, front)
		r.Seconds, r.UI = took.Seconds(), ui
		return s.printJSON(r)
	}
	if len(front.Files) > 0 && !s.verbose {
		s.printEnd(p, front)
		s.printf("report  %s  # or here: paretopress front %s%s\n", results.ReportPath(p.folder), p.id, s.dataFlag())
		return nil
	}
	s.printFront(front)
	fmt.Fprintf(s.Stdout, "\nrun     %s: %d candidates, %s tokens", p.id, front.Candidates, count(front.Tokens))
	if took > 0 {
		fmt.Fprintf(s.Stdout, ", %s", shortDuration(took))
	}
	s.printf("; %s", endOf(p.job, front))
	s.printf("\nfolder  %s\nreport  %s\n", p.folder, results.ReportPath(p.folder))
	for _, f := range front.Files {
		s.printf("file    %s  %s\n", f.Path, f.ID)
		s.printTrial(p.trial(f))
	}
	s.printNotes(p.notes())
	s.printURL(b, ui)
	s.printNext(p, front)
	if n := len(front.Files); n > 0 {
		s.printf("\n%s\n", p.starts(front, front.Files[n-1]).Server(p.job.Deployable))
	}
	return nil
}

// lastingURL returns the URL of a run's page in the UI after this command has ended, or "" if there
// is none. b may be nil.
func (s *session) lastingURL(b *backend, id string) string {
	switch {
	case b == nil || s.json && b.embedded(): // programs take it for one that answers
		return ""
	case b.embedded(): // this server is about to stop; the next one listens on the default port
		return runURL(fmt.Sprintf("http://127.0.0.1:%d", defaultUIPort), b.namespace, id)
	}
	return b.runURL(id)
}

// printURL prints the URL of a run's page in the UI, if it has one.
func (s *session) printURL(b *backend, ui string) {
	switch {
	case ui == "":
	case b.embedded():
		fmt.Fprintf(s.Stdout, "ui      %s while paretopress server%s runs\n", ui, s.dataFlag())
	default:
		fmt.Fprintf(s.Stdout, "ui      %s\n", ui)
	}
}

// printNext suggests commands.
func (s *session) printNext(p plan, front front.Front) {
	fmt.Fprintf(s.Stdout, "\nnext\n  paretopress front %s%s --json\n", p.id, s.dataFlag())
	if _, ok := front.Best(); ok { // repeats the numbers above
		s.printf("  paretopress eval %s best%s\n", p.id, s.dataFlag())
	}
	if n, err := results.LeftOut(p.folder); err == nil && n > 0 {
		s.printf("  paretopress report %s%s  # measures %d more baselines\n", p.id, s.dataFlag(), n)
	}
	if more, ok := furtherSearch(p.job, front); ok {
		s.printf("  paretopress run --resume --out %s%s%s\n", jobs.ShellWord(p.folder), more, s.dataFlag())
	}
	s.printf("  paretopress server%s\n", s.dataFlag())
}
