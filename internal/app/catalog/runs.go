package catalog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/paretopress/paretopress/evalworker/results"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobs"
)

// ReadNamedRun returns the job of the run in a folder, with its models named as they were when it
// began.
func ReadNamedRun(folder string) (jobs.Run, error) {
	job, err := jobs.ReadRun(folder)
	return job.Named(folder), err
}

// RunKey returns the key of the run in a folder.
func RunKey(folder string) ([]byte, error) {
	job, err := ReadNamedRun(folder)
	if err != nil {
		return nil, err
	}
	return job.Key()
}

// HasBegun reports whether a folder, or an id, names a run that has begun.
func (cat *Catalog) HasBegun(run string) bool {
	folder, err := cat.FindKind(run, Run)
	if err != nil {
		return false
	}
	begun, err := Run.Begun(folder)
	return begun && err == nil
}

// A job is named by its id or by its folder. If its folder is outside the data
// folder, the file runs/ID in the data folder holds its path.

// RunsDir returns the folder of all runs that were started without --out.
func (cat *Catalog) RunsDir() string { return filepath.Join(cat.Data, "runs") }

// RegisterRun makes a run findable by its id. folder is absolute; the data folder need not be, or
// not exist at all. If the data folder has the same job, done before, that keeps the id.
func (cat *Catalog) RegisterRun(id, folder string) error {
	if cat.Data == "" {
		return nil
	}
	entry, err := filepath.Abs(filepath.Join(cat.RunsDir(), id))
	if err != nil {
		return err
	}
	info, err := os.Lstat(entry)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case info.IsDir():
		if entry == folder || durable.Remove(entry) != nil { // it is empty, or has the job
			return nil
		}
	case entry == folder: // a folder that was named here is gone
		return durable.Remove(entry)
	}
	if entry == folder {
		return nil
	}
	return durable.Write(entry, []byte(folder+"\n"))
}

// registered returns the folder of the job with the given id, or "" if there is none.
func (cat *Catalog) registered(id string) (string, error) {
	if cat.Data == "" {
		return "", nil
	}
	folder, err := runAt(filepath.Join(cat.RunsDir(), id))
	if errors.Is(err, fs.ErrNotExist) || err == nil && !isJob(folder, id) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(folder)
}

// isJob reports whether the job in a folder has the given id.
func isJob(folder, id string) bool {
	has, err := jobs.ReadID(folder)
	return err != nil || has == id
}

// FindRun returns the folder of the run with the given id, the beginning of its id, or folder. For
// a search of nas that is its last step with results.
func (cat *Catalog) FindRun(run string) (string, error) {
	run, folder, err := cat.Complete(run)
	if err != nil {
		return "", err
	}
	if kind, err := KindAt(folder); err != nil || kind != Subnets {
		return cat.FindKind(run, Run)
	}
	job, err := jobs.ReadSubnets(folder)
	if err != nil {
		return "", err
	}
	if job.HasExamples() {
		return "", fault.Usage("%s is a search with examples, whose results are finished GGUF files; "+
			"list them with: paretopress front %[1]s", run)
	}
	for _, step := range slices.Backward(job.Plan(folder)) {
		if step.Run == nil {
			continue
		}
		if _, err := results.ReadFrontSoFar(step.Path); !errors.Is(err, fs.ErrNotExist) {
			cat.Say("using the results of search %s, step %s", run, step.Name)
			return step.Path, err
		}
	}
	return "", fault.Usage("no step of the search %s has results yet", run)
}

// Complete returns the folder of the job that run names by its folder, its id or the beginning or
// the end of that, and its name: the whole id in the last two cases, else run.
func (cat *Catalog) Complete(run string) (name, folder string, err error) {
	if folder, err = cat.FindJob(run, Run.Name); err == nil {
		return run, folder, nil
	}
	switch like := cat.IDsLike(run); len(like) {
	case 0:
		return run, "", err
	case 1:
		folder, err = cat.FindJob(like[0], Run.Name)
		return like[0], folder, err
	default:
		return run, "", fault.Usage("%d jobs have ids like %s: %s", len(like), run, strings.Join(like, ", "))
	}
}

// Identify returns the id and the folder of a job; see [Catalog.Complete]. Without a folder
// here, id is run, which the server may know, and unknown says that this machine does not.
func (cat *Catalog) Identify(run string) (id, folder string, unknown, err error) {
	if _, folder, unknown = cat.Complete(run); unknown != nil {
		return run, "", unknown, nil
	}
	id, err = jobs.ReadID(folder)
	if err == nil {
		cat.Current = Location{ID: id, Folder: folder, Exists: true}
		err = cat.followMove(id, folder)
	}
	return id, folder, nil, err
}

// followMove notes where a job is whose folder was known under a name that is gone.
func (cat *Catalog) followMove(id, folder string) error {
	if _, err := os.Lstat(filepath.Join(cat.RunsDir(), id)); cat.Data == "" || err != nil {
		return nil
	}
	known, err := cat.registered(id)
	if err != nil || known != "" {
		return err
	}
	return cat.RegisterRun(id, folder)
}

// IDsLike returns the ids of jobs that begin with a text, or end with it as their last part.
func (cat *Catalog) IDsLike(text string) []string {
	ids, _, err := cat.ListRuns()
	if err != nil || text == "" {
		return nil
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, text) && !strings.HasSuffix(id, "-"+text) })
}

// FindKind returns the folder of the job of kind k with the given id or folder.
func (cat *Catalog) FindKind(name string, k Kind) (string, error) {
	folder, err := cat.FindJob(name, k.Name)
	if err != nil {
		return "", err
	}
	if !Exists(filepath.Join(folder, k.file)) {
		return "", fault.Usage("%s is not the directory of a %s: it has no %s", folder, k.Name, k.file)
	}
	return folder, nil
}

// FindJob returns the folder of the job with the given id or folder; what names the
// kind in errors.
func (cat *Catalog) FindJob(run, what string) (string, error) {
	folder, err := runAt(run)
	if err == nil {
		return filepath.Abs(folder)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := cat.NeedData(); err != nil {
		return "", err
	}
	if folder, err = cat.registered(run); err != nil || folder != "" {
		return folder, err
	}
	return "", fault.Usage("%q is neither a %s directory nor the id of a %s in %s (paretopress jobs list shows them)", run, what, what, cat.RunsDir())
}

// runAt returns the folder of a job that path is or refers to.
func runAt(path string) (string, error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	if !info.IsDir() {
		if info.Size() > 4096 {
			return "", fs.ErrNotExist
		}
		b, err := durable.ReadFile(path)
		if err != nil {
			return "", err
		}
		path = strings.TrimSpace(string(b))
	}
	_, err = KindAt(path)
	if errors.Is(err, syscall.ENOTDIR) { // something else has come where the folder was
		err = fs.ErrNotExist
	}
	if err != nil {
		return "", err
	}
	return path, nil
}

// ListRuns returns the ids and folders of all jobs in the data folder.
func (cat *Catalog) ListRuns() (ids, folders []string, err error) {
	if err := cat.NeedData(); err != nil {
		return nil, nil, err
	}
	entries, err := hidden.ReadDir(cat.RunsDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, e := range entries {
		folder, err := runAt(filepath.Join(cat.RunsDir(), e.Name()))
		if err != nil || !isJob(folder, e.Name()) {
			continue // the folder was removed, is not a run, or has another job now
		}
		ids, folders = append(ids, e.Name()), append(folders, folder)
	}
	return ids, folders, nil
}

// IsListed reports whether an id leads to the folder of a job.
func (cat *Catalog) IsListed(id string) bool {
	folder, err := cat.registered(id)
	return err == nil && folder != ""
}
