package resolve

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/hidden"
)

// FindBank returns the folder of the bank that a user names: by that folder, by a name that bank ls
// prints, or by the beginning of one such name. That includes a removed bank that a job still
// names. Anything else is returned as it is, for the error of whoever opens it.
func (rs *Resolver) FindBank(name string) string {
	folder, err := rs.BankFolder("")
	if name == "" || err != nil || name != filepath.Base(name) || bank.Exists(name) {
		return name
	}
	if catalog.Exists(filepath.Join(folder, name)) {
		return filepath.Join(folder, name)
	}
	entries, _ := hidden.ReadDir(folder) // there may be no banks yet
	var found []string
	for _, e := range entries {
		if path := filepath.Join(folder, e.Name()); strings.HasPrefix(e.Name(), name) && bank.Exists(path) {
			found = append(found, path)
		}
	}
	if len(found) == 0 {
		needs, _ := rs.Catalog.Needs() // Without them the name stays unknown.
		for _, n := range needs {
			if n.IsBank() && strings.HasPrefix(filepath.Base(n.Path), name) && !slices.Contains(found, n.Path) {
				found = append(found, n.Path)
			}
		}
	}
	if len(found) != 1 {
		return name
	}
	return found[0]
}
