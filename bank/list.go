package bank

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/hidden"
)

// Unit describes the levels of a unit in a bank.
type Unit struct {
	Name   string        `json:"name"`
	Rows   int           `json:"rows"`
	Cols   int           `json:"cols"`
	Levels []StoredLevel `json:"levels"` // by name, ascending
}

// List describes the units of the bank, by name, as they are on disk now, without checking the
// weights. It omits shards that cannot be read, and returns an error that names them along with the
// other units.
func (b *Bank) List() ([]Unit, error) {
	var units []Unit
	err := b.eachShard(context.Background(), func(s *shard, _ int64) []error {
		units = append(units, Unit{s.Unit, s.Rows, s.Cols, s.Levels})
		return nil
	})
	return units, err
}

// Verify checks every byte of the bank. progress, unless nil, is called after each shard with the
// number of bytes checked and the total. The error joins one error for each damaged file or level,
// each wrapping [ErrCorrupt], [ErrOtherModel] or [ErrOtherBuild].
func (b *Bank) Verify(ctx context.Context, progress func(done, total int64)) error {
	if _, err := readManifest(b.dir); err != nil {
		return err
	}
	done := int64(0)
	return b.eachShard(ctx, func(s *shard, total int64) (errs []error) {
		for i := range s.Levels {
			_, err := s.weights(&s.Levels[i])
			errs = append(errs, err)
		}
		if done += s.length; progress != nil {
			progress(done, total)
		}
		return errs
	})
}

// eachShard calls f with each shard in the order of unit names, and with the size of all shards. It
// joins the errors.
func (b *Bank) eachShard(ctx context.Context, f func(s *shard, total int64) []error) error {
	names, total, err := b.shards()
	if err != nil {
		return err
	}
	var errs []error
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		s, err := b.openShard(name)
		if err == nil {
			errs = append(errs, f(s, total)...)
			err = s.unmap()
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// shards lists the units that have a shard, by name, and returns the total size of all shards.
func (b *Bank) shards() (names []string, total int64, err error) {
	entries, err := hidden.ReadDir(filepath.Join(b.dir, unitsDir)) // sorted by name
	if err != nil {
		return nil, 0, fmt.Errorf("bank: %w", err)
	}
	for _, e := range entries {
		name, ok := strings.CutSuffix(e.Name(), shardExt)
		if !ok || checkName("unit", name, unitSigns) != nil {
			continue
		}
		if info, err := e.Info(); err == nil {
			names = append(names, name)
			total += info.Size()
		}
	}
	return names, total, nil
}
