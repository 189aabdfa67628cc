package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/machine"
)

// On a disk without locks, such as Lustre or NFS without its lock service, every holder of a lock
// keeps a marker file beside the lock file. A process first creates its marker and then looks for
// others, so of two that come at once at least one sees the other and gives way.
//
// A marker counts while its process runs. Where that cannot be looked up, as on another machine,
// it counts while its process keeps writing to it.
const (
	markerRefresh = 5 * time.Second
	markerExpiry  = 90 * time.Second // NFS clients cache modification times for up to a minute.
)

// The kinds of markers.
const (
	exclusiveMarker = "x"
	sharedMarker    = "s"
)

// markerPrefix begins the names of a lock's markers. KIND-PROCESS-RANDOM follows.
func markerPrefix(path string) string {
	return hidden.LockPrefix + Digest([]byte(strings.ToLower(filepath.Base(path))))[:16] + "-"
}

// lockByMarker is takeLock for a disk without locks.
func lockByMarker(path string, exclusive, wait bool) (unlock func(), err error) {
	const tries = 4 // Two processes may both give way, and one of them should get the lock.
	for try := 1; ; try++ {
		marker, err := placeMarker(path, exclusive)
		if err == nil {
			return holdMarker(marker), nil
		}
		if !errors.Is(err, ErrLocked) || !wait && try == tries {
			return nil, fmt.Errorf("lock %s: %w", path, err)
		}
		time.Sleep(rand.N(time.Duration(min(try, 20)) * 10 * time.Millisecond))
	}
}

// placeMarker creates a marker and returns its path, or ErrLocked if another one is in the way.
func placeMarker(path string, exclusive bool) (string, error) {
	kind := sharedMarker
	if exclusive {
		kind = exclusiveMarker
	}
	name := fmt.Sprintf("%s%s-%s-%x", markerPrefix(path), kind, machine.Process(), rand.Uint64())
	marker := filepath.Join(filepath.Dir(path), name)
	if err := os.WriteFile(marker, nil, 0o644); err != nil {
		return "", err
	}
	own, err := os.Stat(marker)
	if err == nil {
		err = checkMarkers(path, exclusive, own)
	}
	if err != nil {
		_ = Remove(marker)
		return "", err
	}
	return marker, nil
}

// checkMarkers returns ErrLocked if a marker other than own prevents taking a lock. own is new, so
// it tells the time by the disk's clock. If it is nil, this machine's clock serves, which is not
// trusted enough to remove expired markers.
func checkMarkers(path string, exclusive bool, own fs.FileInfo) error {
	now, ownName := time.Now(), ""
	if own != nil {
		now, ownName = own.ModTime(), own.Name()
	}
	dir, prefix := filepath.Dir(path), markerPrefix(path)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		rest, isMarker := strings.CutPrefix(e.Name(), prefix)
		fields := strings.Split(rest, "-")
		if !isMarker || len(fields) != 3 || e.Name() == ownName {
			continue
		}
		marker := filepath.Join(dir, e.Name())
		switch live := isLive(marker, fields[1], now); {
		case live && (exclusive || fields[0] == exclusiveMarker):
			return ErrLocked
		case !live && own != nil:
			_ = os.Remove(marker)
		}
	}
	return nil
}

// isLive reports whether the marker of a process still counts.
func isLive(marker, process string, now time.Time) bool {
	if running, known := machine.Running(process); known {
		return running
	}
	info, err := os.Stat(marker)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return now.Sub(info.ModTime()).Abs() < markerExpiry
}

// holdMarker keeps a marker from expiring until release is called, which removes it.
func holdMarker(marker string) (release func()) {
	stop := make(chan struct{})
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(markerRefresh):
				_ = os.WriteFile(marker, []byte{'\n'}, 0o644) // The next attempt may succeed.
			}
		}
	}()
	return sync.OnceFunc(func() {
		stop <- struct{}{}
		_ = Remove(marker)
	})
}
