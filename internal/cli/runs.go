package cli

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
	"github.com/paretopress/paretopress/internal/jobs"
)

// A job is named by its id or by its folder. If its folder is outside the data
// folder, the file runs/ID in the data folder holds its path.

// runsDir returns the folder of all runs that were started without --out.
func (s *session) runsDir() string { return filepath.Join(s.data, "runs") }

// registerRun makes a run findable by its id. folder is absolute; the data folder need not be, or
// not exist at all. If the data folder has the same job, done before, that keeps the id.
func (s *session) registerRun(id, folder string) error {
	if s.data == "" {
		return nil
	}
	entry, err := filepath.Abs(filepath.Join(s.runsDir(), id))
	if err != nil {
		return err
	}
	info, err := os.Lstat(entry)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case info.IsDir():
		if entry == folder || os.Remove(entry) != nil { // it is empty, or has the job
			return nil
		}
	case entry == folder: // a folder that was named here is gone
		return os.Remove(entry)
	}
	if entry == folder {
		return nil
	}
	return durable.Write(entry, []byte(folder+"\n"))
}

// registered returns the folder of the job with the given id, or "" if there is none.
func (s *session) registered(id string) (string, error) {
	if s.data == "" {
		return "", nil
	}
	folder, err := runAt(filepath.Join(s.runsDir(), id))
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

// findRun returns the folder of the run with the given id, the beginning of its id, or folder. For
// a search of nas that is its last step with results.
func (s *session) findRun(run string) (string, error) {
	run, folder, err := s.complete(run)
	if err != nil {
		return "", err
	}
	if kind, err := kindAt(folder); err != nil || kind != subnetsKind {
		return s.findKind(run, runKind)
	}
	job, err := jobs.ReadSubnets(folder)
	if err != nil {
		return "", err
	}
	for _, step := range slices.Backward(job.Plan(folder)) {
		if step.Run == nil {
			continue
		}
		if _, err := results.ReadFrontSoFar(step.Path); !errors.Is(err, fs.ErrNotExist) {
			s.say("of the search %s, the step %s", run, step.Name)
			return step.Path, err
		}
	}
	return "", fault.Usage("no step of the search %s has results yet", run)
}

// complete returns the folder of the job that run names by its folder, its id or the beginning or
// the end of that, and its name: the whole id in the last two cases, else run.
func (s *session) complete(run string) (name, folder string, err error) {
	if folder, err = s.findJob(run, runKind.name); err == nil {
		return run, folder, nil
	}
	switch like := s.idsLike(run); len(like) {
	case 0:
		return run, "", err
	case 1:
		folder, err = s.findJob(like[0], runKind.name)
		return like[0], folder, err
	default:
		return run, "", fault.Usage("%d jobs have ids like %s: %s", len(like), run, strings.Join(like, ", "))
	}
}

// identify returns the id and the folder of a job; see complete. Without a folder here, id is run,
// which the server may know, and unknown says that this machine does not.
func (s *session) identify(run string) (id, folder string, unknown, err error) {
	if _, folder, unknown = s.complete(run); unknown != nil {
		return run, "", unknown, nil
	}
	id, err = jobs.ReadID(folder)
	if err == nil {
		err = s.followMove(id, folder)
	}
	return id, folder, nil, err
}

// followMove notes where a job is whose folder was known under a name that is gone.
func (s *session) followMove(id, folder string) error {
	if _, err := os.Lstat(filepath.Join(s.runsDir(), id)); s.data == "" || err != nil {
		return nil
	}
	known, err := s.registered(id)
	if err != nil || known != "" {
		return err
	}
	return s.registerRun(id, folder)
}

// idsLike returns the ids of jobs that begin with a text, or end with it as their last part.
func (s *session) idsLike(text string) []string {
	ids, _, err := s.listRuns()
	if err != nil || text == "" {
		return nil
	}
	return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, text) && !strings.HasSuffix(id, "-"+text) })
}

// findKind returns the folder of the job of kind k with the given id or folder.
func (s *session) findKind(name string, k jobKind) (string, error) {
	folder, err := s.findJob(name, k.name)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(folder, k.file)); err != nil {
		return "", fault.Usage("%s is not the folder of a %s: it has no %s", folder, k.name, k.file)
	}
	return folder, nil
}

// findJob returns the folder of the job with the given id or folder; what names the
// kind in errors.
func (s *session) findJob(run, what string) (string, error) {
	folder, err := runAt(run)
	if err == nil {
		return filepath.Abs(folder)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := s.needData(); err != nil {
		return "", err
	}
	if folder, err = s.registered(run); err != nil || folder != "" {
		return folder, err
	}
	return "", fault.Usage("%q is neither a %s folder nor the id of a %s in %s (paretopress jobs list shows them)", run, what, what, s.runsDir())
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
		b, err := os.ReadFile(path)
		if err != nil {
			return "", err
		}
		path = strings.TrimSpace(string(b))
	}
	_, err = kindAt(path)
	if errors.Is(err, syscall.ENOTDIR) { // something else has come where the folder was
		err = fs.ErrNotExist
	}
	if err != nil {
		return "", err
	}
	return path, nil
}

// listRuns returns the ids and folders of all jobs in the data folder.
func (s *session) listRuns() (ids, folders []string, err error) {
	if err := s.needData(); err != nil {
		return nil, nil, err
	}
	entries, err := os.ReadDir(s.runsDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, e := range entries {
		folder, err := runAt(filepath.Join(s.runsDir(), e.Name()))
		if err != nil || !isJob(folder, e.Name()) {
			continue // the folder was removed, is not a run, or has another job now
		}
		ids, folders = append(ids, e.Name()), append(folders, folder)
	}
	return ids, folders, nil
}

// isListed reports whether an id leads to the folder of a job.
func (s *session) isListed(id string) bool {
	folder, err := s.registered(id)
	return err == nil && folder != ""
}
