package catalog

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobs"
)

// PrunedDir returns the directory for the copies of models with a pruned vocabulary. Each copy is
// in a directory of its own there.
func (cat *Catalog) PrunedDir() string { return filepath.Join(cat.Data, "pruned") }

// PrunedCopies returns the directories of all pruned copies.
func (cat *Catalog) PrunedCopies() (dirs []string) {
	entries, _ := hidden.ReadDir(cat.PrunedDir()) // Most data directories have none.
	for _, e := range entries {
		dirs = append(dirs, filepath.Join(cat.PrunedDir(), e.Name()))
	}
	return dirs
}

// PrunedCopiesOf returns the directories of the pruned copies that the job in a directory reads.
func (cat *Catalog) PrunedCopiesOf(folder string) []string {
	job, _ := jobs.ReadRun(folder) // The directory holds at most one of the two.
	training, _ := jobs.ReadTraining(folder)
	return slices.DeleteFunc(cat.PrunedCopies(), func(dir string) bool {
		return durable.Covers(dir, job.Model, job.Teacher, training.Teacher) == ""
	})
}

// RemovePrunedCopies removes those of the given copies that no run reads.
func (cat *Catalog) RemovePrunedCopies(dirs []string) (freed int64, err error) {
	if len(dirs) == 0 {
		return 0, nil
	}
	_, folders, err := cat.ListRuns()
	if err != nil {
		return 0, err
	}
	var used []string
	for _, folder := range folders {
		used = append(used, cat.PrunedCopiesOf(folder)...)
	}
	for _, dir := range dirs {
		if !slices.Contains(used, dir) {
			bytes, _, _ := durable.DiskUse(dir) // The size is only reported.
			freed += bytes
			err = errors.Join(err, durable.RemoveAll(dir))
		}
	}
	return freed, err
}
