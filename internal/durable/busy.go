package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/machine"
)

// busyTimeout is how long an operation waits for a file that is in use.
var busyTimeout = 5 * time.Second

// busy reports whether err may mean that a file is in use. Windows and SMB servers neither replace
// nor remove a file that anybody has open, and virus scanners open every new file for a moment.
func busy(err error) bool {
	return machine.IsErrno(err, syscall.EBUSY, syscall.ETXTBSY) ||
		runtime.GOOS == "windows" && errors.Is(err, fs.ErrPermission)
}

// retry repeats op while its file is in use, for at most busyTimeout.
func retry(op func() error) error {
	deadline := time.Now().Add(busyTimeout)
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err := op()
		if !busy(err) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w (if another program has the file open, close it and try again)", err)
		}
		time.Sleep(pause)
	}
}

// Rename is [os.Rename], but waits a few seconds for files that are in use. It syncs nothing.
func Rename(from, to string) error {
	record(from, to)
	return retry(func() error {
		return do("rename", to, func() error { return os.Rename(from, to) })
	})
}

// Remove is [os.Remove], but waits a few seconds for a file that is in use.
func Remove(path string) error {
	return retry(func() error { return os.Remove(path) })
}

// Open is [os.Open] for a file that may be replaced at the same moment, which Windows reports as an
// error.
func Open(path string) (f *os.File, err error) {
	err = retry(func() error {
		f, err = os.Open(path)
		return err
	})
	return f, err
}

// ReadFile is [os.ReadFile] for a file that may be replaced at the same moment; see [Open].
func ReadFile(path string) (data []byte, err error) {
	err = retry(func() error {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

// RemoveAll is [os.RemoveAll], but waits a few seconds for files that are in use. NFS and FUSE keep
// a removed file under a hidden name for as long as it is open. Its directory then stays, which is
// not an error.
func RemoveAll(path string) error {
	if err := os.RemoveAll(path); err == nil || filepath.Base(path) == "." {
		return err
	}
	return retry(func() error { return removeTree(path) })
}

// removeTree removes files by their paths. That also works where the call that os.RemoveAll needs
// is missing, as it is in Wine.
func removeTree(path string) error {
	info, err := os.Lstat(path)
	if err == nil && info.IsDir() {
		entries, _ := os.ReadDir(path) // Removing the directory reports the cause.
		for _, e := range entries {
			if failed := removeTree(filepath.Join(path, e.Name())); err == nil && !hidden.IsJunk(e.Name()) {
				err = failed
			}
		}
		if err == nil && len(entries) > 0 {
			if err = os.Remove(path); errors.Is(err, fs.ErrExist) { // Only hidden files are left.
				return nil
			}
		}
	}
	if err == nil {
		err = os.Remove(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// RemoveIfEmpty removes a directory unless it holds anything but junk such as .DS_Store, and
// reports whether it was empty in this sense.
func RemoveIfEmpty(dir string) (empty bool, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if e.IsDir() || !hidden.IsJunk(e.Name()) {
			return false, nil
		}
	}
	for _, e := range entries {
		_ = os.Remove(filepath.Join(dir, e.Name())) // A file that is still open stays.
	}
	if err := Remove(dir); !errors.Is(err, fs.ErrExist) {
		return true, err
	}
	return true, nil
}
