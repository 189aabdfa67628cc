package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
)

// ErrInUse is wrapped by the error of [Acquire] when another process serves the folder.
var ErrInUse = fault.Mark(fault.ErrUnavailable, errors.New("data directory in use"))

// Info holds the addresses of the server of a data folder.
type Info struct {
	Address string `json:"address"` // host:port of the Temporal frontend
	UI      string `json:"ui"`      // URL of the Temporal UI, without a path; empty if there is none
	PID     int    `json:"pid"`     // process id of the server
	// Embedded is set for the server of a command that carries out a job and takes the server with
	// it when it ends. Without it, the server stays until somebody stops it.
	Embedded bool `json:"embedded,omitempty"`
	// Keys names the keys by which the workers of that process encrypt; empty if it has no workers.
	Keys string `json:"keys,omitempty"`
}

// Files in the data folder.
const (
	lockFile = "lock"
	infoFile = "server.json"
)

// lockTimeout is how long [Acquire] waits for the lock, which [Lookup] holds for an instant.
const lockTimeout = 300 * time.Millisecond

// Lease is the right to serve a data folder.
type Lease struct {
	dir    string
	unlock func()
}

// Acquire takes the lock of dir, which it creates if necessary. If another process holds the lock,
// the error wraps [ErrInUse] and names the folder and, if known, the address of its server.
func Acquire(dir string) (*Lease, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	l := &Lease{dir: dir}
	var err error
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(10 * time.Millisecond) {
		l.unlock, err = durable.TryLock(filepath.Join(dir, lockFile))
		if !errors.Is(err, durable.ErrLocked) || time.Now().After(deadline) {
			break
		}
	}
	if errors.Is(err, durable.ErrLocked) {
		return nil, inUse(dir)
	} else if err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	if err := l.Unpublish(); err != nil { // information published by a killed process is outdated
		l.unlock()
		return nil, err
	}
	return l, nil
}

// inUse returns the error for a folder whose lock another process holds.
func inUse(dir string) error {
	if info, err := read(dir); err == nil {
		return fmt.Errorf("lease: %w: process %d serves %s at %s", ErrInUse, info.PID, dir, info.Address)
	}
	return fmt.Errorf("lease: %w: another process is starting or stopping a server on %s", ErrInUse, dir)
}

// Publish publishes the server's addresses for [Lookup].
func (l *Lease) Publish(info Info) error {
	b, err := json.Marshal(info)
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(l.dir, infoFile), append(b, '\n'))
}

// Unpublish removes the published addresses, so that nobody connects to a server that is about to
// stop.
func (l *Lease) Unpublish() error {
	if err := durable.Remove(filepath.Join(l.dir, infoFile)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("lease: %w", err)
	}
	return nil
}

// Release releases the folder. The lock file stays, since two processes could lock two different
// files if it were removed.
func (l *Lease) Release() error {
	err := l.Unpublish()
	l.unlock()
	return err
}

// Lookup returns the addresses of the server of dir, and false if no process serves it.
func Lookup(dir string) (Info, bool) {
	info, err := read(dir)
	if err != nil {
		return Info{}, false
	}
	return info, durable.Locked(filepath.Join(dir, lockFile))
}

// read reads the published information of dir.
func read(dir string) (Info, error) {
	b, err := durable.ReadFile(filepath.Join(dir, infoFile))
	if err != nil {
		return Info{}, err
	}
	var info Info
	if err := json.Unmarshal(b, &info); err != nil {
		return Info{}, err
	}
	if info.Address == "" {
		return Info{}, fmt.Errorf("lease: %s holds no address", filepath.Join(dir, infoFile))
	}
	return info, nil
}
