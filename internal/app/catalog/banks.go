package catalog

import (
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
)

// buildingLock is a file in a bank. It is locked while a command that is no job builds the bank.
const buildingLock = ".building"

// HoldBank keeps clean-ups away from a bank until release is called or the process ends.
func HoldBank(dir string) (release func()) {
	release, err := durable.Share(filepath.Join(dir, buildingLock))
	if err != nil { // Nobody can remove a bank that cannot be written to.
		return func() {}
	}
	return release
}

// BankHeld reports whether a process has called [HoldBank].
func BankHeld(dir string) bool {
	path := filepath.Join(dir, buildingLock)
	if !Exists(path) {
		return false
	}
	release, err := durable.TryLock(path)
	if err == nil {
		release()
	}
	return err != nil
}

// RemoveUnusedBank removes a bank unless any job uses it, even a finished run. It returns the
// reason if the bank stays.
func (cat *Catalog) RemoveUnusedBank(dir string) (*Kept, error) {
	needs, err := cat.Needs()
	if err != nil {
		return nil, err
	}
	if by := needs.Of(dir); len(by) > 0 {
		return &Kept{dir, by[0].String()}, nil
	}
	if BankHeld(dir) {
		return &Kept{dir, ReasonBuilding}, nil
	}
	return nil, durable.RemoveAll(dir)
}

// ReasonBuilding is the reason for keeping a bank for which [BankHeld] is true.
const ReasonBuilding = "paretopress bank build is filling it"

// BuildersOf returns the directories of the runs that can build the bank in dir, which may be gone.
func (cat *Catalog) BuildersOf(dir string) (folders []string) {
	needs, _ := cat.Needs() // The caller says that the bank is missing.
	dir, _ = filepath.Abs(dir)
	for _, n := range needs {
		if n.Builder != "" && filepath.Base(n.Path) == filepath.Base(dir) &&
			sameDir(filepath.Dir(n.Path), filepath.Dir(dir)) {
			folders = append(folders, n.Builder)
		}
	}
	return folders
}
