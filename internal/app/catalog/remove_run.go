package catalog

import (
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
)

// InUse reports whether a command or a library call is working in a job's directory.
func InUse(folder string) bool {
	release, held := hold(durable.TryLock, folder)
	release()
	return !held
}

// Unregister removes the entry that leads from an id to the directory of a removed job.
func (cat *Catalog) Unregister(id string) error {
	if id == "" || cat.Data == "" || cat.IsListed(id) { // If it is listed, a copy was removed.
		return nil
	}
	entry := filepath.Join(cat.RunsDir(), id)
	if info, err := os.Lstat(entry); err != nil || info.IsDir() {
		return nil
	}
	return durable.Remove(entry)
}

// RemoveUnusedBank removes a bank unless a job in the data directory uses it, or is still starting
// and so may be about to use it.
func (cat *Catalog) RemoveUnusedBank(bank string) error {
	_, folders, err := cat.ListRuns()
	if err != nil {
		return err
	}
	for _, folder := range folders {
		used, _ := rundir.BankDir(folder) // A job that is starting names no bank yet.
		if filepath.Base(used) == filepath.Base(bank) || used == "" && InUse(folder) {
			return nil
		}
	}
	return durable.RemoveAll(bank)
}
