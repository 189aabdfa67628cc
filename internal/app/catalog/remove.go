package catalog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskjob"
)

// Removed describes a job that was removed.
type Removed struct {
	ID    string `json:"run"`
	Freed int64  `json:"freed"` // bytes
	Left  int64  `json:"left"`  // bytes in its directory
	Kept  []Kept `json:"kept,omitempty"`
	// Warning says what a delta that was kept still needs. It is usually empty.
	Warning string `json:"warning,omitempty"`
	Folder  string `json:"-"`
	Empty   bool   `json:"-"` // Its directory is gone.
}

// Kept is a file or a directory that a clean-up would have removed, but for a reason.
type Kept struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// String returns the line that tells a user about it.
func (k Kept) String() string {
	remove := "rm"
	if info, err := os.Lstat(k.Path); err == nil && info.IsDir() {
		remove = "rm -r"
	}
	return fmt.Sprintf("kept %s, because %s; to remove it anyway: %s %s", k.Path, k.Reason, remove,
		jobs.ShellWord(k.Path))
}

// reasonEdited is the reason for keeping a file that is not as its job wrote it.
const reasonEdited = "it was edited or was not written by the job"

// RemoveJobs removes the jobs in some directories, none of which may be running. Their models stay
// unless all is set. What another job needs and what the user has edited always stays. done is
// called for each job that was removed.
//
// A job is removed before those that it needs, so the order of the directories does not matter.
func (cat *Catalog) RemoveJobs(folders []string, all bool, done func(Removed) error) error {
	needs, err := cat.Needs()
	if err != nil {
		return err
	}
	for _, folder := range dependentsFirst(folders, needs) {
		needs = needs.Without(folder)
		removed, err := cat.removeJob(folder, all, needs)
		if err == nil {
			err = done(removed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// dependentsFirst orders directories so that a job comes before the jobs whose files it needs. It
// drops repetitions.
func dependentsFirst(folders []string, needs Needs) (ordered []string) {
	var seen []string
	var visit func(folder string)
	visit = func(folder string) {
		if slices.ContainsFunc(seen, func(other string) bool { return sameDir(other, folder) }) {
			return
		}
		seen = append(seen, folder)
		for _, n := range needs.Of(folder) {
			if at := slices.IndexFunc(folders, func(other string) bool { return sameDir(other, n.Folder) }); at >= 0 {
				visit(folders[at])
			}
		}
		ordered = append(ordered, folder)
	}
	for _, folder := range folders {
		visit(folder)
	}
	return ordered
}

// removeJob removes one job, given what the others need.
func (cat *Catalog) removeJob(folder string, all bool, others Needs) (Removed, error) {
	out := Removed{Folder: folder}
	kind, err := KindAt(folder)
	if err != nil {
		return out, err
	}
	out.ID, err = jobs.ReadID(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return out, err
	}
	dir, err := filepath.EvalSymlinks(folder) // The directory may be named by a link.
	if err != nil {
		return out, err
	}
	r := removal{kind: kind, folder: dir, needs: others.Of(dir).Binding()}
	if by := r.needs.Of(filepath.Join(dir, kind.file)); len(by) > 0 {
		return out, fault.Usage("%s cannot be removed, because %v; remove that job first: paretopress jobs rm %s%s",
			folder, by[0], by[0].ID, cat.DataFlag())
	}
	before, _, err := durable.DiskUse(dir)
	if err != nil {
		return out, err
	}
	own := needsOf(out.ID, folder)
	copies := slices.DeleteFunc(cat.PrunedCopies(), func(dir string) bool { return len(own.Of(dir)) == 0 })
	if err := r.removeFiles(all); err != nil {
		return out, err
	}
	if err := cat.unregister(out.ID); err != nil {
		return out, err
	}
	copyBytes, err := RemovePrunedCopies(copies, others)
	if err != nil {
		return out, err
	}
	if out.Left, _, err = durable.DiskUse(dir); err != nil {
		return out, err
	}
	out.Freed, out.Kept = before+copyBytes-out.Left, r.kept
	if delta := filepath.Join(folder, jobdir.Delta); kind == Training && Exists(delta) {
		out.Warning = deltaWarning(delta, own)
	}
	out.Empty, err = durable.RemoveIfEmpty(dir)
	return out, err
}

// deltaWarning names the model and the bank without which the delta of a removed training is useless.
func deltaWarning(delta string, needs Needs) string {
	var paths []string
	for _, n := range needs {
		if n.IsBank() || n.What == "model" && !Exists(n.baseModelPath()) {
			paths = append(paths, n.Path)
		}
	}
	if len(paths) == 0 {
		return ""
	}
	return fmt.Sprintf("%s can be used only with %s, which clean-ups no longer keep for it; export the delta before "+
		"you remove or replace them", delta, strings.Join(paths, " and "))
}

// removal is the removal of the files of one job.
type removal struct {
	kind   Kind
	folder string
	needs  Needs // of other jobs, in this directory
	edits  jobdir.Edits
	edited []string // files that the ledger and the times of files may not give away
	kept   []Kept
}

// removeFiles removes what the job has written into its directory; its models only if all is set.
func (r *removal) removeFiles(all bool) (err error) {
	if r.edits, err = jobdir.ReadEdits(r.folder); err != nil {
		return err
	}
	var spared []string
	if !all && (r.kind != Training || Exists(filepath.Join(r.folder, jobdir.Delta))) {
		spared = r.kind.names.Names(jobdir.Product)
	}
	switch {
	case r.kind == Run:
		spared = append(spared, jobs.UserFiles(r.folder)...)
		if all {
			err = r.removeModels()
		}
	case taskjob.IsAt(r.folder):
		if taskjob.AnswersEdited(r.folder) {
			r.edited = append(r.edited, filepath.Join(r.folder, jobdir.TeacherAnswers))
		}
		err = taskjob.Remove(r.folder, all, r.keeps)
	}
	if err != nil {
		return err
	}
	if err := r.kind.names.Remove(r.folder, r.keeps, spared...); err != nil {
		return err
	}
	if err := r.setJobFileAside(); err != nil {
		return err
	}
	if err := durable.Remove(filepath.Join(r.folder, durable.LedgerFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// removeModels removes the models of a run, with their cards, adapters and Modelfiles.
func (r *removal) removeModels() error {
	result, err := front.Read(r.folder)
	if err != nil {
		return nil // A run without a result has no models.
	}
	replaced := evalworker.ReplacedFiles(r.folder)
	for _, file := range result.Files {
		if slices.Contains(replaced, file.Path) {
			r.note(filepath.Join(r.folder, file.Path), reasonEdited)
			continue
		}
		modelfile := start.ModelfileOf(file.Path)
		if path := filepath.Join(r.folder, modelfile); hasOwnLines(path) {
			r.edited = append(r.edited, path)
		}
		for _, name := range append(file.Names(), modelfile) {
			if err := jobdir.RemoveModel(filepath.Join(r.folder, name), r.keeps); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasOwnLines reports whether a user has added lines to a Modelfile. A run carries those over when
// it writes the file again.
func hasOwnLines(path string) bool {
	old, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	var empty start.Model
	text, _ := empty.ModelfileOver(string(old))
	return text != empty.Modelfile()
}

// keeps reports whether a file has to stay, and notes why.
func (r *removal) keeps(path string) bool {
	if by := r.needs.Of(path); len(by) > 0 {
		const separator = string(filepath.Separator)
		dir, _ := filepath.EvalSymlinks(by[0].Path) // A pattern is no directory.
		if strings.HasPrefix(dir, r.folder+separator) && strings.HasPrefix(path, dir+separator) {
			path = dir // One line is enough for a whole checkpoint or bank.
		}
		r.note(path, by[0].String())
		return true
	}
	if slices.Contains(r.edited, path) || r.edits.Has(path) {
		r.note(path, reasonEdited)
		return true
	}
	return false
}

func (r *removal) note(path, reason string) {
	if !slices.ContainsFunc(r.kept, func(k Kept) bool { return k.Path == path }) {
		r.kept = append(r.kept, Kept{path, reason})
	}
}

// setJobFileAside renames the file with the job's settings if it was kept, since the directory
// would otherwise still count as a job.
func (r *removal) setJobFileAside() error {
	path := filepath.Join(r.folder, r.kind.file)
	at := slices.IndexFunc(r.kept, func(k Kept) bool { return k.Path == path })
	if at < 0 {
		return nil
	}
	aside := path
	for Exists(aside) {
		aside = strings.TrimSuffix(aside, ".yaml") + "-edited.yaml"
	}
	r.kept[at].Path = aside
	return durable.Rename(path, aside)
}

// unregister removes the entry that leads from an id to the directory of a removed job.
func (cat *Catalog) unregister(id string) error {
	if id == "" || cat.Data == "" || cat.IsListed(id) { // If it is listed, a copy was removed.
		return nil
	}
	entry := filepath.Join(cat.RunsDir(), id)
	if info, err := os.Lstat(entry); err != nil || info.IsDir() {
		return nil
	}
	return durable.Remove(entry)
}
