package durable

import (
	"errors"
	"fmt"
	"os"
	"sync"
)

// ErrLocked is wrapped by the error of [TryLock] if another process or goroutine holds the lock.
var ErrLocked = errors.New("durable: the file is locked")

// held has the files whose locks are held. Out of reach they would be closed, and unlocked with
// that.
var held sync.Map

// Lock takes the lock of the file at path, waiting until no other process or goroutine holds it. It
// creates the file if necessary. The lock is released when the process ends. On a disk without
// locks, others may take 90 seconds to notice that.
func Lock(path string) (unlock func(), err error) { return takeLock(path, true, true) }

// TryLock is like Lock, but returns an error that wraps [ErrLocked] instead of waiting.
func TryLock(path string) (unlock func(), err error) { return takeLock(path, true, false) }

// Share is like Lock for any number of holders at a time, while nobody holds the lock alone.
func Share(path string) (unlock func(), err error) { return takeLock(path, false, true) }

// TryShare is like Share, but returns an error that wraps [ErrLocked] instead of waiting.
func TryShare(path string) (unlock func(), err error) { return takeLock(path, false, false) }

func takeLock(path string, exclusive, wait bool) (unlock func(), err error) {
	for {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			return nil, err
		}
		if err := lockFile(f, exclusive, wait); err != nil {
			f.Close()
			if unsupported(err) {
				return lockByMarker(path, exclusive, wait)
			}
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		if same(f, path) {
			held.Store(f, nil)
			return func() {
				held.Delete(f)
				f.Close()
			}, nil
		}
		f.Close()
	}
}

// Locked reports whether another process or goroutine holds the lock of the file at path. It
// creates no file, and any number of callers can ask at the same time.
func Locked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	err = lockFile(f, false, false)
	if unsupported(err) {
		err = checkMarkers(path, false, nil)
	}
	return errors.Is(err, ErrLocked)
}

// same reports whether path still names f. Some programs remove a lock file when they release it,
// and the lock of a removed file excludes nobody.
func same(f *os.File, path string) bool {
	have, err := f.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(have, named)
}
