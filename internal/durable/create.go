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
	defer os.Remove(tmp)
	return give(tmp, path)
}

// give gives a synced file a second name, which must not exist.
func give(from, path string) error {
	if err := step("link", path); err != nil {
		return err
	}
	if err := os.Link(from, path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

// rename gives a synced file or folder another name, in place of a file that has it.
func rename(from, path string) error {
	if err := step("rename", path); err != nil {
		return err
	}
	if err := os.Rename(from, path); err != nil {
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
		if err := give(from, path); err != nil {
			return err
		}
		return os.Remove(from)
	case info.IsDir(): // a rename cannot replace a folder that has files
		err = os.RemoveAll(path)
	}
	if err != nil {
		return err
	}
	return rename(from, path)
}
