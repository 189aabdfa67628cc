package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// readsRuns has the commands whose first argument may be a run that is not on this machine, and
// whether they compute with its model.
var readsRuns = map[string]bool{"front": false, "export": true, "report": true, "eval": true, "check": true}

// bringRun copies the folder of the run that a command is about from its store, if it is not here
// or has gone on there. A copy takes the place of the first argument.
func (s *session) bringRun(cmd *cobra.Command, args []string) error {
	computes, reads := readsRuns[cmd.Name()]
	if !reads || len(args) == 0 || cmd.Parent() != cmd.Root() {
		return nil
	}
	ctx := cmd.Context()
	if _, folder, err := s.catalog.Complete(args[0]); err == nil {
		return s.launcher.CatchUp(ctx, folder)
	}
	if catalog.Exists(args[0]) || args[0] == jobs.Builtin || hub.IsRef(hub.Find(args[0])) {
		return nil
	}
	journal, err := s.launcher.FindJournal(ctx, args[0])
	if journal == "" {
		return err // without one, the command says that it knows no such run
	}
	folder, err := s.launcher.Bring(ctx, journal, false, none)
	if err != nil {
		return err
	}
	result, err := front.Read(folder)
	switch {
	case errors.Is(err, fs.ErrNotExist) && cmd.Name() != "front":
		return fmt.Errorf("%s has no result yet; see: paretopress jobs show %[1]s%s", args[0], s.launcher.ServerFlags())
	case err == nil && result.Partial && result.Ended != payload.EndedQuick && cmd.Name() != "front":
		s.launcher.NoteOfRun(fmt.Sprintf("%s has not finished, so this is its best result so far; see: paretopress jobs show %[1]s%s", args[0], s.launcher.ServerFlags()))
	}
	args[0] = folder
	if file, ok := s.writtenFile(cmd, args); ok {
		_, err = s.launcher.Bring(ctx, journal, false, func(name string) bool { return slices.Contains(file.Names(), name) })
		if path := filepath.Join(folder, file.Path); err != nil || catalog.Exists(path) && evalworker.VerifyFiles(folder) == nil {
			s.launcher.Brought.File = path
			return err
		}
	}
	if computes {
		_, err = s.launcher.Bring(ctx, journal, true, func(string) bool { return cmd.Name() == "check" })
	}
	return err
}

func none(string) bool { return false }

// writtenFile returns the GGUF file of a run that is just what a call of export asks for, if there
// is one.
func (s *session) writtenFile(cmd *cobra.Command, args []string) (front.File, bool) {
	plain := cmd.Name() == "export"
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		asked := f.Changed && (f.Name != "format" || f.Value.String() != evalworker.FormatGGUF)
		plain = plain && (!asked || slices.Contains([]string{"out", "force", "store"}, f.Name))
	})
	result, err := front.Read(args[0])
	if !plain || err != nil {
		return front.File{}, false
	}
	m, err := result.Lookup(slices.Concat(args[1:], []string{"best"})[0])
	at := slices.IndexFunc(result.Files, func(f front.File) bool { return err == nil && f.ID == m.ID && filepath.Ext(f.Path) == ".gguf" })
	if at < 0 || !evalworker.Wrote(args[0], result.Files[at], m) {
		return front.File{}, false
	}
	return result.Files[at], true
}

// exportBrought copies the file that [session.bringRun] has brought, with its card and its adapter.
func (s *session) exportBrought(in evalworker.ExportInput) error {
	if in.Out == "" {
		return fault.BadSetting("out", "no path given")
	}
	out := fileIn(in.Out, filepath.Base(s.launcher.Brought.File))
	if _, err := os.Lstat(out); err == nil && !in.Force {
		return fault.BadSetting("out", "%s exists; --force replaces it", out)
	}
	if err := s.checkForced(in.Force, out); err != nil {
		return err
	}
	res := struct {
		evalworker.ExportResult
		Run   string    `json:"run"`
		Ended time.Time `json:"ended,omitzero"`
	}{evalworker.ExportResult{Path: out, Format: evalworker.FormatGGUF, Notes: s.launcher.Brought.Notes}, s.launcher.Brought.Run, s.launcher.Brought.Ended}
	file := front.File{Path: s.launcher.Brought.File}
	to := file.NamesAt(out)
	for i, from := range file.Names() {
		n, err := copyWhole(from, to[i])
		if i == 0 {
			res.Bytes = n
		}
		if err != nil && (i == 0 || !errors.Is(err, os.ErrNotExist)) {
			return err
		}
	}
	if s.JSON {
		return s.PrintJSON(res)
	}
	s.Printf("path    %s\nsize    %s, %d bytes\n", res.Path, ui.Megabytes(res.Bytes), res.Bytes)
	return nil
}

// copyWhole copies a file, which appears whole or not at all, and returns its size.
func copyWhole(from, to string) (n int64, err error) {
	f, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // opened for reading only
	err = durable.WriteFrom(to, func(w io.Writer) (err error) {
		n, err = io.Copy(w, f)
		return err
	})
	return n, err
}
