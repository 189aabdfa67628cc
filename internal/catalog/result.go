package catalog

import (
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/jobdir"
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
// them.
func ReadResult(folder string) (front.Front, error) {
	f, err := front.Read(folder)
	if err != nil {
		return f, err
	}
	paths, err := evalworker.CopyNamed(folder, f)
	Absolute(&f, folder)
	for i, path := range paths {
		f.Files[i].Path = path
	}
	return f, err
}

// Writer returns the folder of the last run that was started with --out naming the GGUF file at
// path, or "" if there is none.
func (cat *Catalog) Writer(path string) (folder string) {
	path, _ = filepath.Abs(path)    // what has no absolute path is no run's
	_, folders, _ := cat.ListRuns() // nor is anything without a list of runs
	var last time.Time
	for _, f := range folders {
		if at := Changed(f, jobdir.Named); evalworker.Named(f) == path && at.After(last) {
			folder, last = f, at
		}
	}
	return folder
}
