package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/machine"
)

// swap sets a variable until the test ends.
func swap[T any](t *testing.T, variable *T, value T) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

// refuse makes the named operations fail with err until the test ends.
func refuse(t *testing.T, err error, operations ...string) {
	swap(t, &InjectFault, func(step, _ string) error {
		if slices.Contains(operations, step) {
			return err
		}
		return nil
	})
	if slices.Contains(operations, "chmod") {
		swap(t, &chmod, func(string, fs.FileMode) error { return err })
	}
	if slices.Contains(operations, "flock") {
		swap(t, &lockFile, func(*os.File, bool, bool) error { return err })
	}
}

func entryNames(t *testing.T, dir string) []string {
	t.Helper()
	names, err := fs.Glob(os.DirFS(dir), "*")
	require.NoError(t, err)
	return names
}

func requireContent(t *testing.T, path, want string) {
	t.Helper()
	got, err := ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

func TestDisksThatLackAnOperation(t *testing.T) {
	answers := []error{syscall.EPERM, syscall.EACCES, syscall.ENOSYS, syscall.ENOTSUP, syscall.EINVAL, syscall.ENOLCK}
	for _, operation := range []string{"link", "chmod", "sync", "syncdir", "flock"} {
		for _, answer := range answers {
			t.Run(operation+"/"+answer.Error(), func(t *testing.T) {
				refuse(t, answer, operation)
				dir := t.TempDir()
				at := func(name string) string { return filepath.Join(dir, name) }
				require.NoError(t, Check(at("new/out")))
				require.NoError(t, Publish(at("a"), []byte("first")))
				require.ErrorIs(t, Publish(at("a"), []byte("other")), ErrConflict)
				require.NoError(t, Snapshot(at("a"), at("b")))
				require.NoError(t, Write(at("a"), []byte("second")))
				require.ErrorIs(t, Move(at("a"), at("b"), false), fs.ErrExist)
				require.NoError(t, Move(at("a"), at("c"), false))
				require.NoError(t, Folder(at("d"), func(tmp string) error { return Write(filepath.Join(tmp, "f"), nil) }))
				unlock, err := TryLock(at("lock"))
				require.NoError(t, err)
				require.True(t, Locked(at("lock")))
				unlock()
				requireContent(t, at("b"), "first")
				requireContent(t, at("c"), "second")
				require.Equal(t, []string{"b", "c", "d", "lock"}, entryNames(t, dir))
			})
		}
	}
}

func TestFailingDiskIsNoMissingOperation(t *testing.T) {
	for _, operation := range []string{"link", "sync", "syncdir"} {
		for _, answer := range []error{syscall.EIO, syscall.ENOSPC} {
			refuse(t, answer, operation)
			require.ErrorIs(t, Publish(filepath.Join(t.TempDir(), "f"), nil), answer, operation)
		}
	}
}

func TestOnePublisherWinsWithoutLinks(t *testing.T) {
	swap(t, &InjectFault, func(step, _ string) error {
		switch step {
		case "link":
			return syscall.EPERM
		case "rename":
			time.Sleep(50 * time.Millisecond) // Without a guard, all would find the name free.
		}
		return nil
	})
	path := filepath.Join(t.TempDir(), "f")
	results := make([]error, 8)
	var all sync.WaitGroup
	for i := range results {
		all.Go(func() { results[i] = Publish(path, fmt.Append(nil, i)) })
	}
	all.Wait()
	winner := slices.Index(results, nil)
	requireContent(t, path, fmt.Sprint(winner))
	for _, err := range slices.Delete(results, winner, winner+1) {
		require.ErrorIs(t, err, ErrConflict)
	}
}

func TestGuardOfCrashedProcessIsBypassed(t *testing.T) {
	refuse(t, syscall.EPERM, "link")
	swap(t, &guardTimeout, 10*time.Millisecond)
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, tempName("f")+"guard0"), 0o755))
	require.NoError(t, Publish(filepath.Join(dir, "f"), nil))
	require.Equal(t, []string{"f"}, entryNames(t, dir))
}

func TestMarkersBehaveLikeLocks(t *testing.T) {
	refuse(t, syscall.ENOLCK, "flock")
	t.Run("exclusive", TestLock)
	t.Run("shared", TestShare)
}

func TestMarkersAdmitOneAtATime(t *testing.T) {
	refuse(t, syscall.ENOSYS, "flock")
	path := filepath.Join(t.TempDir(), "lock")
	var inside atomic.Int32
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			unlock, err := Lock(path)
			if err != nil {
				t.Error(err)
				return
			}
			defer unlock()
			if n := inside.Add(1); n != 1 {
				t.Errorf("%d goroutines hold the lock, want 1", n)
			}
			time.Sleep(2 * time.Millisecond)
			inside.Add(-1)
		})
	}
	all.Wait()
}

func TestWhichMarkersCount(t *testing.T) {
	refuse(t, syscall.ENOSYS, "flock")
	_, known := machine.Running(machine.Process())
	for name, c := range map[string]struct {
		process string
		age     time.Duration
		counts  bool
	}{
		"another machine":             {"other_1_1", 0, true},
		"another machine that is off": {"other_1_1", time.Hour, false},
		"a suspended process":         {machine.Process(), time.Hour, known},
		"a killed process":            {machine.Process() + "0", 0, !known},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "lock")
			marker := filepath.Join(filepath.Dir(path), markerPrefix(path)+exclusiveMarker+"-"+c.process+"-0")
			require.NoError(t, os.WriteFile(marker, nil, 0o644))
			require.NoError(t, os.Chtimes(marker, time.Time{}, time.Now().Add(-c.age)))
			unlock, err := TryLock(path)
			if c.counts {
				require.ErrorIs(t, err, ErrLocked)
				return
			}
			require.NoError(t, err)
			unlock()
			require.NoFileExists(t, marker)
		})
	}
}

// Only Windows makes the writer wait.
func TestReplacingAFileThatIsOpen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	require.NoError(t, Write(path, []byte("old")))
	reader, err := Open(path)
	require.NoError(t, err)
	time.AfterFunc(100*time.Millisecond, func() { _ = reader.Close() })
	require.NoError(t, Write(path, []byte("new")))
	requireContent(t, path, "new")
}

func TestFileThatStaysInUse(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	require.NoError(t, Write(path, []byte("old")))
	refuse(t, syscall.EBUSY, "rename")
	swap(t, &busyTimeout, 10*time.Millisecond)
	require.ErrorContains(t, Write(path, []byte("new")), "another program has the file open")
	requireContent(t, path, "old")
}

func TestLongNamesAndPaths(t *testing.T) {
	path := filepath.Join(t.TempDir(), strings.Repeat("d", 200), strings.Repeat("f", 255))
	require.NoError(t, Check(path))
	require.NoError(t, Publish(path, []byte("content")))
	requireContent(t, path, "content")
}

func TestCheckNamesTheDisk(t *testing.T) {
	refuse(t, syscall.ENOSYS, "rename")
	swap(t, &mountOf, func(string) machine.Mount { return machine.Mount{Path: "/bucket", Type: "fuse"} })
	dir := t.TempDir()
	require.EqualError(t, Check(filepath.Join(dir, "a", "b")),
		"cannot replace files in "+dir+", on the disk at /bucket (fuse): function not implemented")
	require.Empty(t, entryNames(t, dir))
}

func TestFileTooLargeForFAT32(t *testing.T) {
	swap(t, &mountOf, func(string) machine.Mount { return machine.Mount{Path: `E:\`, Type: "FAT32"} })
	require.NoError(t, CheckFileSize("x", 1<<32-1))
	require.ErrorContains(t, CheckFileSize("x", 1<<32), `E:\ (FAT32) holds no file larger than 4.29 GB`)
}

func TestRemoveIfEmpty(t *testing.T) {
	for name, want := range map[string]bool{".DS_Store": true, "._model": true, ".gitignore": false, "model": false} {
		dir := filepath.Join(t.TempDir(), "dir")
		require.NoError(t, Write(filepath.Join(dir, name), nil))
		empty, err := RemoveIfEmpty(dir)
		require.NoError(t, err)
		require.Equal(t, want, empty, name)
		_, err = os.Stat(dir)
		require.Equal(t, want, errors.Is(err, fs.ErrNotExist), name)
	}
}

func TestRemoveTree(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, Write(filepath.Join(dir, "a", "b", "c"), nil))
	require.NoError(t, removeTree(filepath.Join(dir, "a")))
	require.NoError(t, removeTree(filepath.Join(dir, "missing")))
	require.Empty(t, entryNames(t, dir))
}

// `make exfat` runs this on a disk that ignores case.
func TestCoversOtherSpelling(t *testing.T) {
	dir := t.TempDir()
	lower, upper := filepath.Join(dir, "model"), filepath.Join(dir, "MODEL")
	require.NoError(t, errors.Join(os.WriteFile(lower, nil, 0o644), os.WriteFile(upper, nil, 0o644)))
	ignoresCase := len(entryNames(t, dir)) == 1
	require.Equal(t, ignoresCase, Covers(upper, lower) != "")
}
