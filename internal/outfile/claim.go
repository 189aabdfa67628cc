// Package outfile protects the files that runs deliver to their users. It gives an output path to
// one run at a time, and it checks files against their checksums.
package outfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
)

// ErrTaken is wrapped by the error of [Claim] while another run holds the path.
var ErrTaken = errors.New("another job is writing this file")

// owner identifies the run that claimed a path last.
type owner struct {
	ID     string `json:"run"`
	Folder string `json:"folder"` // A digest, because the output directory may be published.
}

// The lock and the owner are hidden files beside the output. That is the only place that runs with
// different data directories have in common.
func sidecar(path, suffix string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+suffix)
}

// Check returns an error if the file at path, or those that belong beside it, could not be written.
// It tries the one with the longest name, and leaves nothing behind.
func Check(path string) error { return durable.Check(sidecar(path, ".lock")) }

// ownerOf returns the zero value if no run has claimed the path.
func ownerOf(path string) owner {
	var o owner
	if durable.ReadJSON(sidecar(path, ".run"), &o) != nil {
		return owner{}
	}
	return o
}

// Lost reports whether a job other than the one with this id was the last to claim the path.
func Lost(path, id string) bool {
	last := ownerOf(path).ID
	return last != "" && last != id
}

// Claim reserves an output path for the run with the given id and directory, until release is
// called or the process ends. Callers that work on the same run share the claim. All others get an
// error that wraps [ErrTaken].
func Claim(path, id, folder string) (release func(), err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	me := owner{id, durable.Digest([]byte(folder))}
	release, err = tryClaim(path, me)
	if errors.Is(err, ErrTaken) { // The last owner may have held the lock only to remove it.
		time.Sleep(10 * time.Millisecond)
		return tryClaim(path, me)
	}
	return release, err
}

// tryClaim changes the owner only under the exclusive lock, so the owner that it then reads under
// the shared lock stays the same until that is released.
func tryClaim(path string, me owner) (release func(), err error) {
	lock := sidecar(path, ".lock")
	unlock, err := durable.TryLock(lock)
	if err == nil {
		err = durable.Write(sidecar(path, ".run"), durable.EncodeJSON(me))
		unlock()
	}
	if err != nil && !errors.Is(err, durable.ErrLocked) {
		return nil, err
	}
	unshare, err := durable.Share(lock)
	if err != nil {
		return nil, err
	}
	if other := ownerOf(path); other != me {
		unshare()
		return nil, fmt.Errorf("%s: %w (%s); choose another name, or wait for that job to end", path, ErrTaken, other.ID)
	}
	return func() {
		unshare()
		if unlock, err := durable.TryLock(lock); err == nil {
			_ = os.Remove(lock) // A lock file that stays does no harm.
			unlock()
			if runtime.GOOS == "windows" { // It removes a file only while nobody has it open.
				_ = os.Remove(lock)
			}
		}
	}, nil
}
