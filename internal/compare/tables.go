package compare

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

// absent fills a cell whose value was not measured.
const absent = "-"

// otherTokenizer follows the name of a file that tokenizes text differently, in tables and plots.
const otherTokenizer = " (different tokenizer)"

// Page returns the tables and plots of a comparison.
func (r Result) Page() report.Files {
	page := report.Files{Title: "Files compared with " + r.Original.Name, Panels: r.panels()}
	page.Tables = []report.Table{r.overview()}
	if t := r.againstOriginal(); len(t.Rows) > 0 {
		page.Tables = append(page.Tables, t)
	}
	for _, p := range r.Pairs {
		t := r.pairTable(p)
		if len(t.Rows) > 0 && (r.isNearest(p, p.A) || r.isNearest(p, p.B)) {
			page.Tables = append(page.Tables, t)
		}
	}
	return page
}

func percent(share float64) string { return fmt.Sprintf("%.1f%%", 100*share) }

// overview has a row for each model.
func (r Result) overview() report.Table {
	t := report.Table{Heads: []string{"FILE", ">SIZE", ">KL DIVERGENCE", ">SAME TOP TOKEN"}, Notes: r.notes()}
	for _, a := range r.Original.Tasks {
		t.Heads = append(t.Heads, ">"+a.Task)
	}
	for _, f := range append([]File{r.Original}, r.Files...) {
		row := slices.Repeat([]string{absent}, len(t.Heads))
		row[0], row[1], row[2] = f.Name, machine.SizeText(f.Bytes), f.klText()
		if f.Tokenizer.TokenizesDifferently() {
			row[0] += otherTokenizer
		}
		if f.PerToken != nil {
			row[3] = percent(f.SameTop)
		}
		for i, a := range f.Tasks {
			row[4+i] = percent(a.Accuracy.Value)
		}
		t.Rows = append(t.Rows, row)
	}
	t.Rows[0][0] += " (original)"
	return t
}

func (f File) klText() string {
	switch {
	case f.Error != "":
		return "output not finite"
	case f.KL == nil:
		return absent
	case f.KL.Interval == nil:
		return fmt.Sprintf("%.5f", f.KL.Value)
	}
	return fmt.Sprintf("%.5f ± %.5f", f.KL.Value, f.KL.StdErr)
}

// notes says how the files were measured, and which numbers need care.
func (r Result) notes() (notes []string) {
	add := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if i := slices.IndexFunc(r.Files, func(f File) bool { return f.KL != nil }); i >= 0 {
		add("KL divergence is in nats per token ± its standard error, on %d tokens of %s.", r.Files[i].Tokens, r.Text)
		if r.TaskRuntime == "" || r.TaskRuntime == r.Runtime {
			add("Runtime: %s.", r.Runtime)
		} else {
			add("Runtime: %s for the text, and %s for the tasks.", r.Runtime, r.TaskRuntime)
		}
	}
	if len(r.Original.Tasks) > 0 {
		add("Each task's column gives the share of correct answers.")
	}
	if slices.ContainsFunc(r.Files, func(f File) bool { return f.RoundedInputs }) {
		add("The engine quantized the activations of GGUF files as llama.cpp does on a CPU.")
	}
	if slices.ContainsFunc(r.Files, func(f File) bool { return f.KL != nil && f.PerToken == nil }) {
		add("The same top token is not measured on instruction data; use plain text for that.")
	}
	for _, a := range r.Original.Tasks {
		if a.Task != allTasks && (a.Accuracy.Interval == nil || a.Accuracy.Low <= a.Chance) {
			add("The original is not clearly above chance on %s, so that task says little about the files.", a.Task)
		}
	}
	for _, f := range r.Files {
		if f.Error != "" {
			add("%s has no scores: %s.", f.Name, f.Error)
		}
		if f.Vocabulary != nil {
			add("%s has a pruned vocabulary, so its KL divergence is not comparable with the others: %v.", f.Name, f.Vocabulary)
		}
		for _, line := range f.Tokenizer.Lines() {
			add("%s: %s.", f.Name, line)
		}
	}
	return notes
}

// againstOriginal has a row for each task and file.
func (r Result) againstOriginal() report.Table {
	t := report.Table{
		Title: "Accuracy compared with the original",
		Heads: []string{"TASK", "FILE", ">CHANGED ANSWERS", ">DIFFERENCE", ">95% INTERVAL", "RESULT"},
	}
	for i, a := range r.Original.Tasks {
		for _, f := range r.Files {
			if f.Error != "" {
				continue
			}
			c := f.Tasks[i].Change
			row := []string{fmt.Sprintf("%s (%d)", a.Task, a.Questions), f.Name, percent(c.Changed)}
			t.Rows = append(t.Rows, append(row, c.cells("worse", "better")...))
		}
	}
	return t
}

// isNearest reports whether p is the first pair that joins a file with the one nearest in size.
func (r Result) isNearest(p Pair, name string) bool {
	own := slices.DeleteFunc(slices.Clone(r.Pairs), func(q Pair) bool { return q.A != name && q.B != name })
	nearest := slices.MinFunc(own, func(a, b Pair) int { return cmp.Compare(max(a.Bytes, -a.Bytes), max(b.Bytes, -b.Bytes)) })
	return nearest.A == p.A && nearest.B == p.B
}

// pairTable has a row for each measure of a pair.
func (r Result) pairTable(p Pair) report.Table {
	b := r.Files[slices.IndexFunc(r.Files, func(f File) bool { return f.Name == p.B })]
	t := report.Table{
		Title: fmt.Sprintf("%s (%s) compared with %s", p.A, relativeSize(b.Bytes+p.Bytes, b.Bytes), p.B),
		Heads: []string{"MEASURE", ">DIFFERENCE", ">95% INTERVAL", "RESULT"},
	}
	aWins, bWins := p.A+" is better", p.B+" is better"
	if kl := p.KL; kl != nil {
		value := fmt.Sprintf("%+.5f", kl.Value)
		t.Rows = append(t.Rows, []string{"KL divergence", value, kl.intervalText(1, 5), kl.verdict(leastWindows, aWins, bWins)})
		t.Notes = klNotes(p, b.KL.Value)
	}
	for _, c := range p.Tasks {
		t.Rows = append(t.Rows, append([]string{c.Task}, c.cells(bWins, aWins)...))
	}
	for _, f := range r.Files {
		if (f.Name == p.A || f.Name == p.B) && f.Tokenizer.TokenizesDifferently() {
			t.Notes = append(t.Notes, fmt.Sprintf("This compares only the weights. %s also has a different tokenizer "+
				"than the original, which can cost more.", f.Name))
		}
	}
	return t
}

// klNotes gives the ratio of a pair's KL divergences if they clearly differ, and otherwise says
// whether more text is needed. ofB is the KL divergence of p.B.
func klNotes(p Pair, ofB float64) []string {
	ofA := ofB + p.KL.Value
	switch {
	case p.KL.excludesZero() && min(ofA, ofB) > 1e-7:
		worse, better := p.A, p.B
		if ofA < ofB {
			worse, better = better, worse
		}
		return []string{fmt.Sprintf("%s has %.2f times the KL divergence of %s.", worse, max(ofA/ofB, ofB/ofA), better)}
	case !p.KL.excludesZero() && p.KL.samples < leastWindows:
		return []string{fmt.Sprintf("Use at least %d windows of text (--max-seqs) to compare KL divergences.", leastWindows)}
	}
	return nil
}

func relativeSize(a, b int64) string {
	switch {
	case objective.SameSize(a, b):
		return "same size"
	case a < b:
		return percent(float64(b-a)/float64(b)) + " smaller"
	}
	return percent(float64(a-b)/float64(b)) + " larger"
}

// leastFlips is the smallest number of gained or lost questions that an exact sign test can call
// significant at 5%. With fewer, an interval that excludes 0 is an artifact of its approximation.
const leastFlips = 6

// cells returns the difference, its interval and the verdict.
func (c Change) cells(ifLower, ifHigher string) []string {
	if c.Gained+c.Lost < leastFlips {
		ifLower, ifHigher = tooFew, tooFew
	}
	d := c.Difference
	return []string{fmt.Sprintf("%+.1f points", 100*d.Value), d.intervalText(100, 1), d.verdict(leastQuestions, ifLower, ifHigher)}
}

func (e Estimate) intervalText(scale float64, decimals int) string {
	if e.Interval == nil {
		return absent
	}
	return fmt.Sprintf("%+.*f to %+.*f", decimals, scale*e.Low, decimals, scale*e.High)
}

const tooFew = "too little data to tell"

// With fewer samples than these, even large differences often have an interval that includes 0.
// Readers would take "within the noise" to mean that the files are equally good.
const (
	leastWindows   = 8
	leastQuestions = 100
)

func (e Estimate) excludesZero() bool { return e.Interval != nil && (e.High < 0 || e.Low > 0) }

// verdict says whether the interval of a difference excludes 0.
func (e Estimate) verdict(leastSamples int, ifLower, ifHigher string) string {
	switch {
	case !e.excludesZero() && e.samples < leastSamples:
		return tooFew
	case e.High < 0:
		return ifLower
	case e.Low > 0:
		return ifHigher
	}
	return "within the noise"
}
