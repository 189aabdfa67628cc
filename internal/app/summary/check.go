package summary

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/check"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/filecheck"
	"github.com/paretopress/paretopress/objective"
)

// PrintCheck prints the result of check.
func (pr *Printer) PrintCheck(r filecheck.Report, answers bool) {
	for i, f := range r.Files {
		if i > 0 {
			pr.Printf("\n")
		}
		if !f.Ran() {
			pr.Printf("%s %s\n", f.Path, f.Verdict)
			continue
		}
		if answers {
			pr.Printf("%-10s%s\n\n", "answers", "of "+f.Path)
			pr.printAnswers(f.Answers)
		}
		pr.Printf("%s (%s) %s\n", f.Path, ui.Megabytes(f.Bytes), f.Verdict)
		for _, line := range f.Lines() {
			pr.Printf("%-7s %s\n", line[0], line[1])
		}
	}
	ran := slices.IndexFunc(r.Files, filecheck.CheckedFile.Ran)
	if ran < 0 {
		return
	}
	pr.printClosest(r.Files)
	pr.Printf("\nchecked with %s, using greedy decoding", r.Files[ran].Runtime)
	if !answers {
		pr.Printf("; --verbose shows the answers")
	}
	pr.Printf("\n")
	if r.Files[ran].Short.Noise > 0 {
		pr.Printf("note    this KL divergence differs from the one in a run or report, " +
			"because llama.cpp computes it here, on different passages of text\n")
	}
	var said []string
	for _, f := range r.Files {
		for _, note := range f.Notes {
			lacks := func(other filecheck.CheckedFile) bool { return other.Ran() && !slices.Contains(other.Notes, note) }
			if slices.ContainsFunc(r.Files, lacks) {
				note = f.Path + ": " + note
			}
			if !slices.Contains(said, note) { // most are about the original
				pr.Printf("note    %s\n", note)
				said = append(said, note)
			}
		}
	}
}

// printAnswers prints prompts with the answers of both models.
func (pr *Printer) printAnswers(all []check.Exchange) {
	show := func(label, text string) {
		pr.Printf("%-10s%s\n", label, strings.ReplaceAll(strings.ToValidUTF8(strings.TrimSpace(text), "\uFFFD"), "\n", "\n          "))
	}
	for _, e := range all {
		show("prompt", e.Prompt)
		if e.Original.Text == e.File.Text {
			show("both", e.File.Text)
		} else {
			show("original", e.Original.Text)
			show("file", e.File.Text)
		}
		pr.Printf("\n")
	}
}

// printClosest says which of several files is closest to the original, if their KL tells. It
// does not tell for a file with another tokenizer.
func (pr *Printer) printClosest(files []filecheck.CheckedFile) {
	unranked := func(f filecheck.CheckedFile) bool { return !f.Passed || f.Tokenizer.TokenizesDifferently() }
	files = slices.DeleteFunc(slices.Clone(files), unranked)
	if len(files) < 2 {
		return
	}
	slices.SortStableFunc(files, func(a, b filecheck.CheckedFile) int { return cmp.Compare(a.Short.KL.Value, b.Short.KL.Value) })
	if a, b := files[0], files[1]; objective.Ranks(a.Short.KL, b.Short.KL) {
		pr.Printf("\n%s is closest to the original, with a KL divergence of %s; %s has %s\n", a.Path, ui.Small(a.Short.KL.Value), b.Path, ui.Small(b.Short.KL.Value))
	} else {
		pr.Printf("\n%s and %s are equally close to the original, so choose by size and speed\n", a.Path, b.Path)
	}
}
