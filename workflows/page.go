package workflows

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/paretopress/paretopress/internal/flow"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/workflows/payload"
)

// The Temporal UI shows the pages below, in Markdown, as a workflow's current details.

// PagePath returns the path of a workflow's page below the root of the UI. With the id of an
// execution it leads to the tab that shows the page, with "" to the first tab of the latest one.
func PagePath(namespace, id, execution string) string {
	path := fmt.Sprintf("namespaces/%s/workflows/%s", namespace, url.PathEscape(id))
	if execution != "" {
		path += "/" + execution + "/user-metadata"
	}
	return path
}

// setPage sets the page of a workflow. A page that cannot be written leaves the last one: a panic
// would block the workflow, whose work does not depend on it.
func setPage(ctx workflow.Context, page func() string) {
	if flow.Local(ctx) != nil {
		return
	}
	defer func() {
		if r := recover(); r != nil {
			workflow.GetLogger(ctx).Error("page not written", "panic", r)
		}
	}()
	workflow.SetCurrentDetails(ctx, page())
}

// runPage returns the page of a run.
func runPage(in payload.RunInput, s payload.Status) string {
	var b strings.Builder
	title := fmt.Sprintf("**%s** · %s · %s · %s · seed %d", in.Model, in.Space, cmp.Or(in.Target, "whole front"), in.Method, in.Seed)
	b.WriteString(title + "\n\n" + phaseLine(s) + "\n\n")
	if p := s.Prepared; p != nil {
		b.WriteString(fmt.Sprintf("- model: %s, %s in 16 bits\n- space: %s\n", p.Model, megabytes(p.DenseBytes), p.SpaceText))
	}
	if s.BankID != "" {
		if r := s.Bank; r != nil {
			b.WriteString(fmt.Sprintf("- bank: %d levels of %d units, %s, %d reused\n", r.Levels, r.Units, megabytes(r.Bytes), r.Reused))
		} else {
			b.WriteString(fmt.Sprintf("- bank: workflow `%s`\n", s.BankID))
		}
	}
	if s.Search != nil {
		b.WriteString("- search: " + s.Search.Line(s.Budget) + " (workflow `" + SearchID(in.ID) + "`)\n")
	}
	for _, r := range s.Refinings {
		b.WriteString("- refining: " + r.String() + "\n")
	}
	if s.NotRefined != "" {
		b.WriteString("- refining: " + s.NotRefined + "\n")
	}
	if h := s.Healing; h != nil {
		b.WriteString("- healing: " + h.String())
		if h.Flow != "" {
			b.WriteString(", workflow `" + h.Flow + "`")
		}
		for _, why := range h.Failed {
			b.WriteString("; not healed: " + why)
		}
		b.WriteString("\n")
	}
	for _, f := range s.Checked.Speeds {
		b.WriteString("- speed: " + f.String() + "\n")
	}
	for _, f := range s.Checked.Files {
		b.WriteString("- check: " + f.String() + "\n")
	}
	for _, m := range s.Machines() {
		b.WriteString("- worker: " + m.String() + "\n")
	}
	b.WriteString("- folder: `" + in.Folder + "`\n\n")
	b.WriteString(frontTable(s.Front()))
	return b.String()
}

// searchPage returns the page of a search.
func searchPage(s payload.Status) string {
	return fmt.Sprintf("%s\n\n%s\n\n%s", phaseLine(s), s.Search.Line(s.Budget), frontTable(s.Front()))
}

// bankPage returns the page of a bank that is being built.
func bankPage(w *blockWork) string {
	return fmt.Sprintf("**%d of %d** ranges of blocks built: %d levels of %d units, %s, %d reused\n\n",
		w.done(), len(w.ranges), w.sum.Levels, w.sum.Units, megabytes(w.sum.Bytes), w.sum.Reused) + w.table()
}

// phaseLine lists the phases of a run with the current one in bold.
func phaseLine(s payload.Status) string {
	names := []string{payload.PhasePrepare, payload.PhaseBank, payload.PhaseSearch}
	if s.Refines {
		names = append(names, payload.PhaseRefine)
	}
	if names = append(names, payload.PhaseFinalists); s.Healing != nil {
		names = append(names, payload.PhaseHeal)
	}
	if names = append(names, payload.PhaseReport); s.Phase == payload.PhaseCheck {
		names = append(names, payload.PhaseCheck)
	}
	return phases(s, append(names, payload.PhaseDone)...)
}

// phases lists phases with the current one in bold.
func phases(s payload.Status, names ...string) string {
	for i, p := range names {
		if p == s.Phase {
			names[i] = "**" + p + "**"
		}
	}
	line := strings.Join(names, " → ")
	switch {
	case s.Paused:
		line += " · **paused**"
	case s.Stopping && s.Phase == payload.PhaseDone:
		line += " · stopped by the user"
	case s.Stopping:
		line += " · **stopping**"
	}
	return line
}

// searchedNote keeps readers from comparing the scores in a table with each other, or with the best.
const searchedNote = "\nKL and NLL are on the windows that each point was last compared on.\n"

// frontTable returns the front as a Markdown table, with held-out columns if any point has held-out
// scores.
func frontTable(rows []payload.FrontRow) string {
	if len(rows) == 0 {
		return "no front yet\n"
	}
	rows = rows[:min(len(rows), payload.FrontRows)]
	held, healed := false, false
	for _, r := range rows {
		held, healed = held || r.HeldOut != nil, healed || r.Healed != nil
	}
	titles := []string{"size", "bits/weight"}
	for _, o := range objective.List() {
		titles = append(titles, o.Title)
	}
	if held {
		titles = append(titles, "held-out NLL", "uniform", "gain")
	}
	if healed {
		titles = append(titles, "healed NLL", "healed size")
	}
	table := "| " + strings.Join(titles, " | ") + " | id |\n|" + strings.Repeat("---:|", len(titles)) + "---|\n"
	for _, r := range rows {
		table += fmt.Sprintf("| %s | %.3f |", megabytes(r.Bytes), r.Bits)
		for _, o := range objective.List() {
			if r.Scored() {
				table += " " + strconv.FormatFloat(*r.Of(o), 'f', 4, 64)
			}
			table += " |"
		}
		if held {
			table += heldOutCells(r)
		}
		if healed {
			table += healedCells(r.Healed)
		}
		table += fmt.Sprintf(" `%.12s` |\n", r.ID)
	}
	return table + searchedNote
}

// heldOutCells returns the cells of a row's held-out scores.
func heldOutCells(r payload.FrontRow) string {
	own, uniform, gain := "", "", ""
	if r.HeldOut != nil {
		own = objective.Mean{Value: r.HeldOut.NLL, Error: r.HeldOut.NLLErr}.Text(4)
	}
	if r.Uniform != nil {
		uniform = fmt.Sprintf("%.4f", r.Uniform.NLL)
		gain = objective.Mean{Value: r.Gain, Error: r.GainErr}.SignedText(4)
	}
	return fmt.Sprintf(" %s | %s | %s |", own, uniform, gain)
}

// healedCells returns the cells of a point that was healed, empty for others.
func healedCells(h *payload.HeldOut) string {
	if h == nil {
		return "  |  |"
	}
	return fmt.Sprintf(" %s | %s |", objective.Mean{Value: h.NLL, Error: h.NLLErr}.Text(4), megabytes(h.Bytes))
}

// megabytes formats bytes in MB of 10⁶ bytes.
func megabytes(n int64) string { return fmt.Sprintf("%.2f MB", float64(n)/1e6) }
