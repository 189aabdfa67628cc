package catalog

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/outfile"
)

// Absolute makes the paths of configurations absolute.
func Absolute(f *front.Front, folder string) {
	locate := func(c *front.Compressed) {
		if c.Config = filepath.Join(folder, filepath.FromSlash(c.Config)); c.Refined != nil {
			c.Refined.Bank = filepath.Join(folder, filepath.FromSlash(c.Refined.Bank))
		}
	}
	for i := range f.Points {
		locate(&f.Points[i].Compressed)
	}
	for i := range f.Healed {
		h := &f.Healed[i]
		h.Config, h.Delta = filepath.Join(folder, filepath.FromSlash(h.Config)), filepath.Join(folder, filepath.FromSlash(h.Delta))
	}
	for i := range f.Mixes {
		locate(&f.Mixes[i])
	}
	for i := range f.Files {
		f.Files[i].Path = filepath.Join(folder, f.Files[i].Path)
	}
	for i := range f.Baselines {
		locate(&f.Baselines[i].Compressed)
	}
}

// Folded reports whether the files of a run have scales folded in.
func Folded(folder string) bool {
	p, _ := rundir.ReadPrepared(folder) // a run that cannot read it has no files
	return p != nil && p.Bank != nil && p.Bank.Fold != ""
}

// ReadResult reads the front of a run, with absolute paths, and its files where the user finds
// them: see [evalworker.Deliver].
func ReadResult(folder, named string) (front.Front, error) {
	f, err := front.Read(folder)
	if err != nil {
		return f, err
	}
	paths, err := evalworker.Deliver(folder, f, named)
	Absolute(&f, folder)
	for i, path := range paths {
		f.Files[i].Path = path
	}
	return f, err
}

// Writer returns the folder of the last run that was started with --out naming the GGUF file at
// path, or "" if there is none.
func (cat *Catalog) Writer(path string) (folder string, err error) {
	if !strings.EqualFold(filepath.Ext(path), ".gguf") {
		return "", nil
	}
	if path, err = filepath.Abs(path); err != nil {
		return "", err
	}
	_, folders, err := cat.ListRuns()
	var last time.Time
	for _, f := range folders {
		if at := Changed(f, jobdir.Named); evalworker.Named(f) == path && at.After(last) {
			folder, last = f, at
		}
	}
	return folder, err
}

// RunOf returns the folder of the [Catalog.Writer] of a file, and any other name as it is.
func (cat *Catalog) RunOf(name string) string {
	folder, _ := cat.Writer(name) // whoever looks the name up says what is wrong with it
	return cmp.Or(folder, name)
}

// DiffersFrom reports whether there is a file at path that is a copy of none of the originals.
func DiffersFrom(path string, originals []string) bool {
	sum, err := outfile.Sum(path)
	return !errors.Is(err, fs.ErrNotExist) && !slices.ContainsFunc(originals, func(original string) bool {
		other, err := outfile.Sum(original)
		return err == nil && other == sum
	})
}
