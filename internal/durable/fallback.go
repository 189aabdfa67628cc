package durable

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/paretopress/paretopress/internal/machine"
)

// unsupported reports whether err, the result of an optional operation on a file of our own, means
// that the file system lacks the operation. File systems disagree on how to say so. A full or
// failing disk never counts.
func unsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) ||
		machine.IsErrno(err, syscall.EINVAL, syscall.EBADF, syscall.ENOTTY, syscall.ENOLCK, syscall.EXDEV,
			syscall.EMLINK, syscall.EISDIR, kernelNotSupported)
}

// kernelNotSupported is Linux's internal ENOTSUPP, which NFS and Cray's DVS let through.
const kernelNotSupported = syscall.Errno(524)

// optional runs a step that some file systems lack, and does without it on those.
func optional(name, path string, op func() error) error {
	if err := do(name, path, op); !unsupported(err) {
		return err
	}
	return nil
}

// Tests replace these calls to imitate disks that lack them. No content depends on permissions, so
// the errors of chmod are ignored.
var (
	chmod    = os.Chmod
	lockFile = flock
)

// syncDir syncs a directory, so that the names in it survive a power cut. Windows and some network
// file systems do not allow that, and write the names out by themselves.
func syncDir(dir string) error {
	return optional("syncdir", dir, func() error {
		if runtime.GOOS == "windows" {
			return nil
		}
		d, err := os.Open(dir)
		if err != nil {
			return err
		}
		return errors.Join(d.Sync(), d.Close())
	})
}

// renameNew renames a synced file. If path exists, the error matches fs.ErrExist; of several
// processes that race for a path, exactly one succeeds.
func renameNew(from, path string) error {
	record(from, path)
	err := do("link", path, func() error { return os.Link(from, path) })
	switch {
	case unsupported(err):
		return renameGuarded(from, path)
	case err != nil:
		return err
	}
	if err := syncDir(filepath.Dir(path)); err != nil {
		return err
	}
	_ = Remove(from) // The file is in place, whether or not its old name stays.
	return nil
}

// LinkOrCopy gives the content of the file from to the new path to: by a hard link, which takes no
// time, or else by a copy. The content stays when this package replaces from, since it never writes
// into an existing file.
func LinkOrCopy(from, to string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil || do("link", to, func() error { return os.Link(from, to) }) == nil {
		return err
	}
	source, err := Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // It is only read.
	return WriteFrom(to, func(w io.Writer) error {
		_, err := io.Copy(w, source)
		return err
	})
}

// guardTimeout is how long a process may take to look for a file and rename another, before others
// assume that it has crashed.
var guardTimeout = 10 * time.Second

// renameGuarded is renameNew without hard links. Creating a directory is atomic on every file
// system, so a directory beside path admits one process at a time. The guard of a crashed process
// is not removed but bypassed by the next number, since two processes could each remove and
// recreate it.
func renameGuarded(from, path string) error {
	guard := func(n int) string {
		return filepath.Join(filepath.Dir(path), fmt.Sprint(tempName(path), "guard", n))
	}
	n, since := 0, time.Now()
	for {
		err := retry(func() error { return os.Mkdir(guard(n), 0o755) })
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := vacant(path); err != nil {
			return err
		}
		if time.Since(since) > guardTimeout {
			n, since = n+1, time.Now()
		}
		time.Sleep(5 * time.Millisecond)
	}
	defer func() {
		for ; n >= 0; n-- {
			_ = Remove(guard(n)) // Sweep removes what stays.
		}
	}()
	if err := vacant(path); err != nil {
		return err
	}
	return rename(from, path)
}

// Snapshot creates a file at path with the content that the file from has now, and keeps it when
// from is replaced. It is a hard link or, on disks without them, a copy. Windows always gets a
// copy, since it would not replace from while the link is open. If path exists, the error matches
// fs.ErrExist.
func Snapshot(from, path string) error {
	if runtime.GOOS != "windows" {
		if err := do("link", path, func() error { return os.Link(from, path) }); !unsupported(err) {
			return err
		}
	}
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return Create(path, func(w io.Writer) error {
		_, err := io.Copy(w, f)
		return err
	})
}
