package evalworker

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/outfile"
)

// SetNamed notes the absolute path that a user has named for the GGUF file of the run in a folder;
// empty: none. The run keeps a copy of its file there, see [CopyNamed].
func SetNamed(folder, path string) error {
	name := filepath.Join(folder, jobdir.Named)
	if path != "" {
		return durable.Write(name, []byte(path))
	}
	if err := durable.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Named returns what [SetNamed] has noted.
func Named(folder string) string {
	path, _ := os.ReadFile(filepath.Join(folder, jobdir.Named)) // most runs have none
	if machine.IsForeign(string(path)) {
		return ""
	}
	return string(path)
}

// NamedPath returns where the file of a size goes if the user has named path and the run has so
// many files. Several have their sizes in their names.
func NamedPath(path, size string, files int) string {
	if files == 1 {
		return path
	}
	return strings.TrimSuffix(path, filepath.Ext(path)) + "-" + size + filepath.Ext(path)
}

// CheckNamed returns an error if there is something at path, or where its model card belongs, that
// this program has not written.
func CheckNamed(path string) error {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || writer.HasCard(path) {
		return writer.CheckBeside(path, false)
	}
	return fmt.Errorf("%s has no paretopress model card beside it, so it may be yours: move it away, or give another --out", path)
}

// CopyNamed brings the copies of a run's files up to date, with their cards and adapters, and
// returns where the user finds each of f's files: at the named path or in the folder. A file that
// the run has not written yet has its place in the folder.
func CopyNamed(folder string, f front.Front) (paths []string, err error) {
	return Deliver(folder, f, OwnedName(folder))
}

// OwnedName is like [Named], but returns "" if another job has claimed the path since.
func OwnedName(folder string) string {
	named := Named(folder)
	if named == "" {
		return ""
	}
	id, _ := jobs.ReadID(folder)   // A run without an id has claimed nothing.
	job, _ := jobs.ReadRun(folder) // A run without a job has no files.
	files := job.Files()
	for _, file := range files {
		if outfile.Lost(NamedPath(named, file.Size, len(files)), id) {
			return ""
		}
	}
	return named
}

// Deliver is like [CopyNamed] for the given path. If named is empty, the files stay in the run
// directory. Each file is checked against its checksum: a damaged copy is replaced, and a damaged
// original is an error.
func Deliver(folder string, f front.Front, named string) (paths []string, err error) {
	for _, file := range f.Files {
		path := filepath.Join(folder, file.Path)
		if _, err := os.Stat(path); err != nil || named == "" {
			if err := verify(folder, file.Path); err != nil {
				return nil, err
			}
			paths = append(paths, path)
			continue
		}
		to := NamedPath(named, file.Size, len(f.Files))
		err := copyModel(path, to, recordOf(folder, file.Path).fastestSums(file.Path))
		if errors.Is(err, outfile.ErrMismatch) {
			return nil, errDamaged(path)
		}
		if err != nil {
			return nil, fmt.Errorf("the run's file %s was not copied: %w", path, err)
		}
		paths = append(paths, to)
	}
	return paths, nil
}

// copyModel copies a GGUF file. Its card comes first, so that a crash leaves no file without one.
func copyModel(from, to string, sums map[string]string) error {
	if err := errors.Join(CheckNamed(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	old, now := writer.Beside(from), writer.Beside(to) // the card and the adapter
	card, err := os.ReadFile(old[0])
	if err != nil {
		return err
	}
	names := strings.NewReplacer(filepath.Base(old[1]), filepath.Base(now[1]), filepath.Base(from), filepath.Base(to))
	if err := writer.WriteCard(now[0], []byte(names.Replace(string(card)))); err != nil {
		return err
	}
	err = outfile.Copy(old[1], now[1], sums[filepath.Base(old[1])])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return outfile.Copy(from, to, sums[filepath.Base(from)])
}
