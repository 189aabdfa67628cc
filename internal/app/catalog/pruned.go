package catalog

import (
	"errors"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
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

// RemovePrunedCopies removes those of the given copies that no job needs.
func RemovePrunedCopies(dirs []string, needs Needs) (freed int64, err error) {
	for _, dir := range dirs {
		if len(needs.Of(dir)) == 0 {
			bytes, _, _ := durable.DiskUse(dir) // The size is only reported.
			freed += bytes
			err = errors.Join(err, durable.RemoveAll(dir))
		}
	}
	return freed, err
}
