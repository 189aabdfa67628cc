package jobdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
)

// Keep is asked before a file is removed, and reports whether it has to stay.
type Keep func(path string) bool

// Remove removes what a job of this kind has written into its folder, except for the spared names
// of the table. Files that the table does not know stay, and so do the folders that hold them. It
// follows no link to a folder.
func (k Kind) Remove(folder string, keep Keep, spared ...string) error {
	if err := durable.Sweep(folder, 0); err != nil { // A crash may have left a whole model there.
		return err
	}
	for _, e := range table {
		if e.in&k == 0 || slices.Contains(spared, e.name) {
			continue
		}
		dir, pattern := filepath.Split(filepath.FromSlash(e.name))
		if dir != "" && !isFolder(filepath.Join(folder, dir)) {
			continue
		}
		found, err := hidden.ReadDir(filepath.Join(folder, dir))
		if err != nil {
			return err
		}
		for _, f := range found {
			if matches, _ := filepath.Match(pattern, f.Name()); matches { // the table's patterns are valid
				if err := e.remove(filepath.Join(folder, dir, f.Name()), keep); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// RemoveModel removes an exported model: a file, or a Hugging Face folder without the files that
// somebody else has put there. A missing model is no error.
func RemoveModel(path string, keep Keep) error {
	if isFolder(path) {
		return entry{files: modelFiles}.remove(path, keep)
	}
	return removeFile(path, keep)
}

// RemoveTree removes a directory whose files are all the job's. A missing directory is no error.
func RemoveTree(path string, keep Keep) error { return entry{files: ".+"}.remove(path, keep) }

func removeFile(path string, keep Keep) error {
	if keep(path) {
		return nil
	}
	if err := durable.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// remove removes the entry at path, unless a file is there in place of its folder or the reverse.
func (e entry) remove(path string, keep Keep) error {
	switch folder := e.job != 0 || e.files != ""; {
	case folder != isFolder(path):
		return nil
	case !folder:
		return removeFile(path, keep)
	case e.job == 0:
		return removeFiles(path, regexp.MustCompile("^(?:"+e.files+")$"), keep)
	}
	if err := e.job.Remove(path, keep); err != nil {
		return err
	}
	return removeIfEmpty(path)
}

// removeFiles removes the files below a folder whose names match, and folders that are then empty.
func removeFiles(folder string, own *regexp.Regexp, keep Keep) error {
	if err := durable.Sweep(folder, 0); err != nil {
		return err
	}
	found, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	for _, f := range found {
		if path := filepath.Join(folder, f.Name()); f.IsDir() {
			err = removeFiles(path, own, keep)
		} else if own.MatchString(f.Name()) && !hidden.IsJunk(f.Name()) {
			err = removeFile(path, keep)
		}
		if err != nil {
			return err
		}
	}
	return removeIfEmpty(folder)
}

func removeIfEmpty(folder string) error {
	_, err := durable.RemoveIfEmpty(folder)
	return err
}

func isFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}
