package durable

import (
	"io"
	"os"
	"path/filepath"
)

// Create writes a new file with the content that fill writes. If path exists, even if it was
// created during the writing, the error is fs.ErrExist.
func Create(path string, fill func(io.Writer) error) error {
	tmp, err := stage(path, fill)
	if err != nil {
		return err
	}
	if err = renameNew(tmp, path); err != nil {
		_ = Remove(tmp)
	}
	return err
}

// rename gives a synced file or folder another name, in place of a file that has it.
func rename(from, path string) error {
	if err := Rename(from, path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

// Move renames a synced file or folder within a file system. If path exists the error is
// fs.ErrExist, unless replace is set.
func Move(from, path string, replace bool) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	switch {
	case !replace && info.IsDir(): // a folder cannot have a second name
		err = vacant(path)
	case !replace:
		return renameNew(from, path)
	case info.IsDir(): // a rename cannot replace a folder that has files
		err = RemoveAll(path)
	}
	if err != nil {
		return err
	}
	return rename(from, path)
}
