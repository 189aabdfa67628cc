package durable

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	unlock, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := TryLock(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("TryLock of what is locked: %v", err)
	}
	if !Locked(path) {
		t.Fatal("a lock that is held does not count")
	}
	taken := make(chan func())
	go func() {
		second, err := Lock(path)
		if err != nil {
			t.Error(err)
		}
		taken <- second
	}()
	select {
	case <-taken:
		t.Fatal("two have the lock")
	case <-time.After(20 * time.Millisecond):
	}
	unlock()
	(<-taken)()
	unlock, err = TryLock(path)
	if err != nil {
		t.Fatal(err)
	}
	unlock()
	if Locked(path) || Locked(path+" that is not there") {
		t.Fatal("a lock that nobody holds counts")
	}
	if _, err := Lock(filepath.Join(path, "below a file")); err == nil {
		t.Fatal("locked a file that cannot be")
	}
}

// A lock remains exclusive if holders remove the lock file when they release it, as some programs
// do.
func TestLockOfRemovedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	unlock, err := Lock(path)
	if err != nil {
		t.Fatal(err)
	}
	taken := make(chan func())
	go func() {
		second, err := Lock(path)
		if err != nil {
			t.Error(err)
		}
		taken <- second
	}()
	time.Sleep(20 * time.Millisecond) // the other goroutine waits for the lock of the file that is removed
	if err := os.Remove(path); err != nil {
		unlock()
		(<-taken)()
		t.Skipf("a file that is open cannot be removed here: %v", err)
	}
	unlock()
	second := <-taken
	defer second()
	if _, err := TryLock(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("TryLock: %v, want ErrLocked: the other locked a file that has no name", err)
	}
}

func TestShare(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	one, err := Share(path)
	if err != nil {
		t.Fatal(err)
	}
	two, err := Share(path)
	if err != nil {
		t.Fatal(err)
	}
	one()
	if _, err := TryLock(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("TryLock of what is shared: %v", err)
	}
	two()
	if unlock, err := TryLock(path); err != nil {
		t.Fatal(err)
	} else {
		unlock()
	}
}
