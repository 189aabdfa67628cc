package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/machine"
)

// mountOf is a variable so that tests can pretend a disk's format.
var mountOf = machine.MountOf

// Check tries out whether a file or a directory can be written at path, which need not exist, and
// leaves nothing behind. Callers use it before work that would otherwise be lost. The error names
// the disk and what it cannot do, and wraps the system's error.
func Check(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if runtime.GOOS == "windows" && !validOnWindows(path) {
		return fmt.Errorf("Windows does not allow the path %s (%s)", path, nameRules) //nolint:staticcheck // a name
	}
	// The missing part of the path is tried inside a temporary directory, since other processes
	// may be about to use the real one.
	existing, missing := path, ""
	for existing != filepath.Dir(existing) {
		info, err := os.Stat(existing)
		if err == nil && info.IsDir() {
			break
		}
		if err == nil && existing != path {
			return fmt.Errorf("%s is a file, %w", existing, hidden.ErrNotDir)
		}
		existing, missing = filepath.Dir(existing), filepath.Join(filepath.Base(existing), missing)
	}
	action, err := probe(existing, missing)
	if err == nil {
		return nil
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		err = errno // The names of temporary files mean nothing to the user.
	}
	return fmt.Errorf("cannot %s in %s, on %v: %w", action, existing, mountOf(existing), err)
}

// probe does in dir what jobs and exports do, and returns the action that failed.
func probe(dir, below string) (action string, err error) {
	tmp, err := os.MkdirTemp(dir, tempPrefix+"check-*")
	if err != nil {
		return "create files", err
	}
	defer func() { _ = RemoveAll(tmp) }()
	if err := os.MkdirAll(filepath.Join(tmp, below), 0o755); err != nil {
		if strings.ContainsAny(below, reservedCharacters) {
			return fmt.Sprintf("use the name %q (%s)", below, nameRules), err
		}
		return fmt.Sprintf("create %q", below), err
	}
	file := filepath.Join(tmp, below, "probe")
	if err := Publish(file, []byte("first")); err != nil {
		return "write files", err
	}
	return "replace files", Write(file, []byte("second"))
}

// Windows, exFAT and SMB shares have these rules for names.
const (
	reservedCharacters = `<>:"|?*`
	nameRules          = "avoid the characters " + reservedCharacters + " and device names such as NUL"
)

// validOnWindows checks an absolute path without trying it, because NTFS accepts "a:b" as a hidden
// stream of the file "a".
func validOnWindows(path string) bool {
	rest := path[len(filepath.VolumeName(path)):]
	return !strings.HasPrefix(path, `\\.\`) && !strings.ContainsAny(rest, reservedCharacters) && filepath.IsLocal("."+rest)
}

// CheckFileSize returns an error if the format of the disk at path cannot hold a single file of so
// many bytes. FAT32 ends at 4 GiB.
func CheckFileSize(path string, bytes int64) error {
	if disk := mountOf(path); bytes > disk.MaxFileSize() {
		return fmt.Errorf("%v holds no file larger than %.2f GB, and this one may take %.2f GB", disk,
			float64(disk.MaxFileSize())/1e9, float64(bytes)/1e9)
	}
	return nil
}

// CheckSpace returns an error if the disk for a new file or folder at path has less than the given
// number of bytes free. path and its parent folders need not exist. If the free space is not known,
// CheckSpace returns nil.
func CheckSpace(path string, bytes int64) error {
	dir, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if _, free, ok := machine.DiskOf(dir); ok && free < bytes {
		return fmt.Errorf("%s: it takes %d bytes and the disk has %d free", path, bytes, free)
	}
	return nil
}
