package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
)

// Times of the cache of a [Config].
const (
	trimEvery = 10 * time.Minute
	inUse     = time.Hour
)

// cached is an entry of the cache: the copy of a run folder, a bank or a model.
type cached struct {
	dir   string
	bytes int64
	used  time.Time
}

// touch notes that an entry is in use. There may be none.
func touch(dir string) {
	now := time.Now()
	_ = os.Chtimes(dir, now, now) // at worst, it is fetched again
}

// trimCache keeps the cache within its limit, if no other process uses it at this moment. The
// caller holds the mutex of its config.
func (l *Link) trimCache() error {
	m := l.config
	if time.Since(m.trimmed) < trimEvery {
		return nil
	}
	m.trimmed = time.Now()
	if err := os.MkdirAll(m.Cache, 0o755); err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	if m.release != nil {
		m.release()
		m.release = nil
	}
	lock := filepath.Join(m.Cache, ".lock")
	alone, err := durable.TryLock(lock)
	if err == nil {
		err = l.trim()
		alone()
	} else if errors.Is(err, durable.ErrLocked) {
		err = nil
	}
	if err == nil {
		m.release, err = durable.Share(lock)
	}
	if err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	return nil
}

// trim removes the entries that were not used for the longest time until the rest is within the
// limit.
func (l *Link) trim() error {
	if l.config.Limit <= 0 {
		return nil
	}
	var all []cached
	var total int64
	for _, kind := range []string{cachedRuns, cachedBanks, cachedModels, cachedHosted, cachedBrought, cachedInputs} {
		entries, err := hidden.ReadDir(filepath.Join(l.config.Cache, kind))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			c, err := measure(filepath.Join(l.config.Cache, kind, e.Name()))
			if err != nil {
				return err
			}
			all, total = append(all, c), total+c.bytes
		}
	}
	slices.SortFunc(all, func(a, b cached) int { return a.used.Compare(b.used) })
	for _, c := range all {
		if total <= l.config.Limit || time.Since(c.used) < inUse {
			break
		}
		if l.host.HasOpen(c.dir) || l.config.Needed != nil && l.config.Needed(c.dir) {
			continue
		}
		if err := durable.RemoveAll(c.dir); err != nil {
			return err
		}
		total -= c.bytes
	}
	return nil
}

// measure returns an entry with its size.
func measure(dir string) (c cached, err error) {
	info, err := os.Stat(dir)
	if err != nil {
		return c, err
	}
	c = cached{dir: dir, used: info.ModTime()}
	c.bytes, _, err = durable.DiskUse(dir)
	return c, err
}

// leastRoom is the disk space in bytes below which a worker takes no tasks.
const leastRoom = 64 << 20

// Examine returns an error if this machine cannot work for others: it cannot write its cache, or
// the store does not answer.
func (l *Link) Examine(ctx context.Context) error {
	if durable.CheckSpace(l.config.Cache, leastRoom) != nil {
		return fmt.Errorf("the disk of %s has less than %d MB free", l.config.Cache, leastRoom>>20)
	}
	if err := durable.Write(filepath.Join(l.config.Cache, ".examined"), nil); err != nil {
		return err
	}
	return l.config.Store.Ping(ctx)
}
