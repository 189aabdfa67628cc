// Package durable writes files that are either complete or absent.
//
// A file is written under a temporary name in its own directory, synced, and renamed; the directory
// is synced as well, so that the name survives a power cut. A crash leaves at most a temporary
// file, which [Sweep] removes. [Write] replaces an existing file; [Create] and [Publish] never do.
// [Folder] writes a whole directory of files atomically, and [Finish] does the last steps for a
// file that takes long to write. [Lock] prevents several processes from writing the same file.
//
// A directory with a [Ledger] remembers which files were written into it.
//
// This package holds all fallbacks for file systems. It works without hard links, permissions,
// locks and syncing of directories, and waits for files that Windows reports as in use. It needs
// only a rename that replaces a file; [Check] tries a disk before any work is done.
package durable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// ErrConflict is returned by [Publish] if the file exists with other content.
var ErrConflict = errors.New("durable: the file exists with other content")

// tempPrefix starts the name of every temporary file, by which Sweep recognises it.
const tempPrefix = ".tmp-"

// temporaryName matches the names of temporary files. They end in a number, unlike most files of
// users that begin with the same prefix.
var temporaryName = regexp.MustCompile(`(?s)^` + regexp.QuoteMeta(tempPrefix) + `.+-(guard)?[0-9]+$`)

func isTemporary(name string) bool { return temporaryName.MatchString(name) }

// tempName begins the names of the temporary files for path. It is short enough for a suffix even
// if the name of path has the greatest length that the disk allows.
func tempName(path string) string { return fmt.Sprintf("%s%.48s-", tempPrefix, filepath.Base(path)) }

// InjectFault, if set by a test, is called before each step ("create", "write", "sync", "rename",
// "link", "syncdir") on a path. If it returns an error, the step fails with it.
var InjectFault func(step, path string) error

func step(name, path string) error {
	if InjectFault == nil {
		return nil
	}
	return InjectFault(name, path)
}

// do runs op as a step that a test can make fail.
func do(name, path string, op func() error) error {
	if err := step(name, path); err != nil {
		return err
	}
	return op()
}

// Write writes data to path, replacing an existing file. It creates missing parent folders.
func Write(path string, data []byte) error {
	return WriteFrom(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// WriteFrom is like Write, with the content that fill writes.
func WriteFrom(path string, fill func(io.Writer) error) error {
	tmp, err := stage(path, fill)
	if err != nil {
		return err
	}
	if err = rename(tmp, path); err != nil {
		os.Remove(tmp)
	}
	return err
}

// Finish syncs and closes f, a file in the folder of path, and renames it to path, replacing an
// existing file. If it fails, f keeps its name.
func Finish(f *os.File, path string) error {
	if err := errors.Join(optional("sync", path, f.Sync), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return rename(f.Name(), path)
}

// Publish writes data to path for good: if the file exists with the same content it does nothing,
// and with other content it returns an error that wraps [ErrConflict]. If several processes publish
// at once, exactly one writes the file.
func Publish(path string, data []byte) error {
	if done, err := published(path, data); done || err != nil {
		return err
	}
	err := Create(path, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
	if errors.Is(err, fs.ErrExist) {
		if done, err := published(path, data); done || err != nil {
			return err
		}
	}
	return err
}

// published reports whether the file at path has the content data.
func published(path string, data []byte) (bool, error) {
	old, err := ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !bytes.Equal(old, data):
		return false, fmt.Errorf("%w: %s", ErrConflict, path)
	}
	return true, nil
}

// stage writes a synced temporary file beside path and returns its name.
func stage(path string, fill func(io.Writer) error) (name string, err error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if err := step("create", path); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(dir, tempName(path)+"*")
	if err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			f.Close()
			os.Remove(f.Name())
			if at := new(fs.PathError); errors.As(err, &at) && at.Path == f.Name() { // a name that says nothing
				err = at.Err
			}
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	if err := step("write", path); err != nil {
		return "", err
	}
	if err := fill(f); err != nil {
		return "", err
	}
	_ = chmod(f.Name(), 0o644)
	if err := optional("sync", path, f.Sync); err != nil {
		return "", err
	}
	return f.Name(), f.Close()
}

// StaleAfter is an age at which a temporary file in a job's folder must be left over from a crash.
// No such file takes that long to write.
const StaleAfter = 10 * time.Minute

// Sweep removes the temporary files and folders that a crash left directly in dir, if they are
// older than age. Newer ones may belong to a running process.
func Sweep(dir string, age time.Duration) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !isTemporary(e.Name()) {
			continue
		}
		info, err := e.Info()
		if err != nil || time.Since(info.ModTime()) < age {
			continue
		}
		if err := RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}
