package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/hidden"
)

// Folder creates a folder at path that is either complete or absent: fill writes its files into a
// temporary folder beside it, which is synced and renamed. If path exists the error is fs.ErrExist.
// Missing parent folders are created.
func Folder(path string, fill func(dir string) error) error {
	if err := vacant(path); err != nil {
		return err
	}
	parent := filepath.Dir(path)
	if err := os.MkdirAll(parent, 0o755); err != nil {
		return err
	}
	if err := step("create", path); err != nil {
		return err
	}
	tmp, err := os.MkdirTemp(parent, tempName(path)+"*")
	if err != nil {
		return err
	}
	if err = complete(tmp, path, fill); err != nil {
		return errors.Join(err, RemoveAll(tmp))
	}
	return nil
}

// complete fills the folder tmp and renames it to path.
func complete(tmp, path string, fill func(dir string) error) error {
	_ = chmod(tmp, 0o755)
	if err := fill(tmp); err != nil {
		return err
	}
	err := filepath.WalkDir(tmp, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return syncDir(name)
		case hidden.IsJunk(d.Name()):
			return nil
		}
		return syncFile(name)
	})
	if err != nil {
		return err
	}
	if err := vacant(path); err != nil { // a rename replaces an empty folder
		return err
	}
	return rename(tmp, path)
}

// vacant returns an error if path exists.
func vacant(path string) error {
	_, err := os.Lstat(path)
	switch {
	case err == nil:
		return fmt.Errorf("%s: %w", path, fs.ErrExist)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return nil
}

// syncFile syncs a file, so that its content survives a power cut.
func syncFile(path string) error {
	var f *os.File
	err := retry(func() (err error) {
		f, err = os.OpenFile(path, os.O_WRONLY, 0)
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(optional("sync", path, f.Sync), f.Close())
}

// DiskUse returns the size of all files below a folder, and when the newest one was written.
func DiskUse(folder string) (bytes int64, newest time.Time, err error) {
	err = filepath.WalkDir(folder, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		bytes += info.Size()
		if info.ModTime().After(newest) {
			newest = info.ModTime()
		}
		return nil
	})
	return bytes, newest, err
}
