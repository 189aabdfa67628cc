package summary

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/launch"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// PrintHosted prints the result of a run whose folder is in the store.
func (pr *Printer) PrintHosted(id string, st payload.Status) error {
	if pr.JSON {
		return pr.PrintJSON(struct {
			Run string `json:"run"`
			payload.Status
		}{id, st})
	}
	pr.Printf("run     %s is done\n", id)
	for _, f := range st.Files {
		name := filepath.Base(f.Path)
		pr.Printf("file    %s: paretopress export %s %s --out %s%s\n", ui.Megabytes(f.Bytes), jobs.ShellWord(id), f.ID, jobs.ShellWord(name), pr.Launcher.ServerFlags())
	}
	pr.printChecked(st.Checked)
	pr.Printf("front   paretopress front %s%s\n", jobs.ShellWord(id), pr.Launcher.ServerFlags())
	return nil
}

// printChecked prints what the check at the end of a run has found.
func (pr *Printer) printChecked(c payload.Checked) {
	for _, f := range c.Speeds {
		pr.Printf("speed   %s\n", f)
	}
	for _, f := range c.Files {
		pr.Printf("check   %s\n", f)
	}
	for _, note := range c.Notes {
		pr.Printf("%s\n", note)
	}
}

// PrintRow prints what the folder of a job says: where its results are, or how it goes on.
func (pr *Printer) PrintRow(row catalog.Row) error {
	if row.Resumable() {
		row.Resume = pr.Launcher.ResumeCommand(row.ID)
	}
	if pr.JSON {
		return pr.PrintJSON(row)
	}
	pr.Printf("%s %s is %s\nfolder  %s\n", row.Kind, row.ID, row.State, row.Folder)
	if row.Why != "" {
		pr.Printf("note    %s\n", row.Why)
	}
	switch {
	case row.State == catalog.StateQuick || row.Resume != "":
		pr.Printf("more    %s\n", pr.Launcher.ResumeCommand(row.ID))
	case row.Kind == catalog.Run.Command, row.Kind == catalog.Subnets.Command:
		pr.Printf("front   paretopress front %s%s\n", row.ID, pr.Catalog.DataFlag())
	}
	return nil
}

// PrintStatus prints the status of a job and, for a search for subnetworks, of its present step.
func (pr *Printer) PrintStatus(b *launch.Backend, id string, st payload.Status) {
	pr.Printf("run     %s\nfolder  %s\nphase   %s", id, st.Folder, st.Phase)
	if st.Paused && st.Phase != payload.PhaseDone {
		pr.Printf(" (paused)")
	}
	if st.Waiting(time.Now()) {
		pr.Printf(" (%s)", cmp.Or(catalog.HomeNote(st), ui.WaitingNote))
	}
	pr.Printf("\n")
	if left := ui.TimeLeftOf(st, time.Now()).String(); left != "" {
		pr.Printf("left    about %s\n", left)
	}
	if st.Aside != "" {
		pr.Printf("note    %s\n", st.Aside)
	}
	if t := st.Training; t != nil && t.Prepared != nil {
		pr.Printf("model   %s\ntrains  %s parameters in %d matrices, step %d of %d\n", t.Prepared.Model, ui.Count(t.Prepared.Trainable), t.Prepared.Targets, t.Step, t.Steps)
	}
	if p := st.Prepared; p != nil {
		pr.Printf("model   %s\nspace   %s\n", p.Model, p.SpaceText)
	}
	if q := st.Search; q != nil {
		pr.Printf("search  %s\n", q.Line(st.Budget))
	}
	if h := st.Healing; h != nil {
		pr.Printf("heal    %s", h)
		if t := h.Training; t != nil {
			pr.Printf(", %s at step %d of %d", h.Point, t.Step, t.Steps)
		}
		pr.Printf("\n")
	}
	pr.printChecked(st.Checked)
	pending := st.Pending
	if st.Subnets != nil && st.Subnets.Current != nil { // printed with the present step
		pending = nil
	}
	for _, a := range pending {
		line := fmt.Sprintf("task    %s, attempt %d", a.Activity, a.Attempt)
		if a.Running {
			line += ", on " + ui.HostOf(a.Worker)
		}
		if a.Progress.Total > 0 {
			line += fmt.Sprintf(", %d of %d %s", a.Progress.Done, a.Progress.Total, a.Progress.Unit)
		}
		if a.Progress.Note != "" {
			line += ", " + a.Progress.Note
		}
		if !a.Queued.IsZero() {
			line += fmt.Sprintf(", in the queue for %s", ui.ShortDuration(time.Since(a.Queued)))
		}
		switch {
		case a.Silent:
			line += ", " + ui.AgainNote
		case a.Failure != "":
			line += ", last failure: " + a.Failure
		}
		pr.Printf("%s\n", line)
	}
	if url := b.RunURL(id); url != "" {
		pr.Printf("watch   %s\n", url)
	}
	if rows := st.Front(); len(rows) > 0 {
		pr.Printf("\n")
		pr.PrintRows(rows)
	}
	if t := st.Training; t != nil && t.Prepared != nil {
		pr.Printf("\n")
		pr.PrintMeasured(t.Prepared.Bytes, t.Prepared.Before, t.Finished)
	}
	if n := st.Subnets; n != nil {
		pr.Printf("\n")
		var rows [][]string
		for i, step := range n.Steps {
			state := ""
			switch {
			case step.Done:
				state = "done"
			case i == n.At && st.Phase == payload.PhaseDone:
				state = "stopped"
			case i == n.At && st.Paused:
				state = "paused"
			case i == n.At:
				state = "running"
			}
			rows = append(rows, []string{step.Name, step.Does, state, step.Flow()})
		}
		ui.Table(pr.Stdout, []string{"STEP", "", "", "ID"}, rows)
		for _, f := range n.Files {
			pr.Printf("file    %s\n", f)
		}
		if n.Current != nil {
			pr.Printf("\n")
			pr.PrintStatus(b, n.Flow(), *n.Current)
		}
	}
}
