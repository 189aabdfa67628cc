package cli

import (
	"cmp"
	"context"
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
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// readsRuns has the commands whose first argument may be a run that is not on this machine, and
// whether they compute with its model.
var readsRuns = map[string]bool{"front": false, "export": true, "report": true, "eval": true, "check": true}

// broughtRun is what [session.bringRun] has found out about a run.
type broughtRun struct {
	run   string    // its id
	ended time.Time // zero unless the server says that it has
	file  string    // the path of its file, if an export asks for just that
	notes []string  // why it may not be what the user wants
}

// noteOfRun warns about the run that is brought, also in the JSON of an export.
func (s *session) noteOfRun(note string) {
	s.say("warning %s", note)
	s.brought.notes = append(s.brought.notes, note)
}

// bringRun copies the folder of the run that a command is about from its store, if it is not here
// or has gone on there. A copy takes the place of the first argument.
func (s *session) bringRun(cmd *cobra.Command, args []string) error {
	computes, reads := readsRuns[cmd.Name()]
	if !reads || len(args) == 0 || cmd.Parent() != cmd.Root() {
		return nil
	}
	ctx := cmd.Context()
	if _, folder, err := s.complete(args[0]); err == nil {
		return s.catchUp(ctx, folder)
	}
	if _, err := os.Stat(args[0]); err == nil || args[0] == jobs.Builtin || hub.IsRef(hub.Find(args[0])) {
		return nil
	}
	journal, err := s.findJournal(ctx, args[0])
	if journal == "" {
		return err // without one, the command says that it knows no such run
	}
	folder, err := s.bring(ctx, journal, false, none)
	if err != nil {
		return err
	}
	result, err := front.Read(folder)
	switch {
	case errors.Is(err, fs.ErrNotExist) && cmd.Name() != "front":
		return fmt.Errorf("%s has no result yet; see: paretopress jobs show %[1]s%s", args[0], s.serverFlags())
	case err == nil && result.Partial && result.Ended != payload.EndedQuick && cmd.Name() != "front":
		s.noteOfRun(fmt.Sprintf("%s is not done, and this is its best so far; see: paretopress jobs show %[1]s%s", args[0], s.serverFlags()))
	}
	args[0] = folder
	if file, ok := s.writtenFile(cmd, args); ok {
		_, err = s.bring(ctx, journal, false, func(name string) bool { return slices.Contains(file.Names(), name) })
		if _, missing := os.Stat(filepath.Join(folder, file.Path)); err != nil || missing == nil {
			s.brought.file = filepath.Join(folder, file.Path)
			return err
		}
	}
	if computes {
		_, err = s.bring(ctx, journal, true, func(string) bool { return cmd.Name() == "check" })
	}
	return err
}

func none(string) bool { return false }

// findJournal returns the journal of the run with an id, and opens its store: the one that the user
// or the server names. The id of a schedule stands for the last run that it has finished. It
// returns none if nobody knows the run.
func (s *session) findJournal(ctx context.Context, id string) (string, error) {
	j := workflows.Job{ID: id}
	b, unreached := s.connect(ctx)
	if unreached == nil {
		defer b.close(s)
		if known, err := workflows.Describe(ctx, b.client, id); err == nil {
			j = known
		} else if last, err := s.finishedOfSchedule(ctx, b, id); err != nil {
			return "", err
		} else if last.ID != "" {
			j = last
		}
	}
	s.brought.run, s.brought.ended = j.ID, j.Ended
	if s.store = cmp.Or(s.store, j.Run.Store); s.store == "" {
		switch {
		case errors.Is(unreached, errNoAnswer):
			return "", fmt.Errorf("%s is not a run of this machine, and %w", id, unreached)
		case j.Run.Tuning.Key != "" && j.Run.Folder == "":
			return "", fmt.Errorf("job %s is %w, whose id is %s", id, errOtherKey, j.Run.Tuning.Key)
		case !j.Started.IsZero() && s.external():
			return "", fmt.Errorf("%s has no folder in a store, or none yet: see paretopress jobs show %[1]s%s", id, s.serverFlags())
		}
		return "", nil
	}
	if err := s.openStore(ctx, ""); err != nil {
		return "", err
	}
	journal, err := s.journalOf(ctx, j)
	switch {
	case !errors.Is(err, errNotStored):
		return journal, err
	case errors.Is(unreached, errNoAnswer): // which may know it as a schedule
		return "", fmt.Errorf("%s is not a run of this machine or of the store, and %w", id, unreached)
	case j.Started.IsZero():
		return "", nil
	}
	return "", fmt.Errorf("%s: %w; see paretopress jobs show %[1]s%[3]s", id, err, s.serverFlags())
}

// bring copies a journal into a folder, with the job's inputs if they are wanted, and with some
// products.
func (s *session) bring(ctx context.Context, journal string, inputs bool, product func(name string) bool) (folder string, err error) {
	w := s.workbench()
	defer func() { _ = w.Close() }()
	r, err := w.Link().Bring(ctx, journal, inputs)
	if err != nil {
		return "", err
	}
	return r.Folder, r.Pull(ctx, product)
}

// wentOn reports whether the run in a folder has gone on in its store: it was handed over, or its
// server says that workers have taken it over.
func (s *session) wentOn(ctx context.Context, folder string) bool {
	if stopReason(folder) == stateDetached {
		return true
	}
	id, err := jobs.ReadID(folder)
	_, unkept := os.Stat(filepath.Join(folder, jobdir.Journal))
	there := *s
	if at, _ := reachedBy(folder); at >= reachedStop || err != nil || unkept != nil || there.useJobServer(folder) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, glanceTime)
	defer cancel()
	b, err := there.connect(ctx)
	if err != nil {
		return false
	}
	defer b.close(s)
	j, err := workflows.Describe(ctx, b.client, id)
	return err == nil && payload.Hosted(j.Run.Folder)
}

// catchUp gives a run folder what workers have done to its run in the store. A folder that is still
// the home of its run is left alone, since another command may be at work in it.
func (s *session) catchUp(ctx context.Context, folder string) error {
	if !s.wentOn(ctx, folder) {
		return nil
	}
	if err := s.openStore(ctx, folder); err != nil || s.remote == nil {
		return err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	r, err := w.Link().Own(ctx, folder)
	if err != nil || r == nil {
		return err
	}
	return r.Pull(ctx, func(string) bool { return true })
}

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
	out := fileIn(in.Out, filepath.Base(s.brought.file))
	if _, err := os.Lstat(out); err == nil && !in.Force {
		return fault.BadSetting("out", "%s exists; --force replaces it", out)
	}
	res := struct {
		evalworker.ExportResult
		Run   string    `json:"run"`
		Ended time.Time `json:"ended,omitzero"`
	}{evalworker.ExportResult{Path: out, Format: evalworker.FormatGGUF, Notes: s.brought.notes}, s.brought.run, s.brought.ended}
	file := front.File{Path: s.brought.file}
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
	if s.json {
		return s.printJSON(res)
	}
	s.printf("path    %s\nsize    %s, %d bytes\n", res.Path, megabytes(res.Bytes), res.Bytes)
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

// printHosted prints the result of a run whose folder is in the store.
func (s *session) printHosted(id string, st payload.Status) error {
	if s.json {
		return s.printJSON(struct {
			Run string `json:"run"`
			payload.Status
		}{id, st})
	}
	s.printf("run     %s is done\n", id)
	for _, f := range st.Files {
		name := filepath.Base(f.Path)
		s.printf("file    %s: paretopress export %s %s --out %s%s\n", megabytes(f.Bytes), jobs.ShellWord(id), f.ID, jobs.ShellWord(name), s.serverFlags())
	}
	s.printf("front   paretopress front %s%s\n", jobs.ShellWord(id), s.serverFlags())
	return nil
}
