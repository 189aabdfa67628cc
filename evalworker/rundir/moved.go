package rundir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/machine"
)

// movedBank finds a bank that has moved together with a run directory, as on a drive that got
// another letter or mount point. banks is the directory that used to hold it. It looks for the end
// of the old path below each directory above the run, and returns "" if the bank is in none.
func movedBank(run, banks, name string) string {
	parts := strings.Split(machine.ToSlash(banks), "/")
	for above, _ := filepath.Abs(run); above != filepath.Dir(above); {
		above = filepath.Dir(above)
		for i := range slices.Backward(parts) {
			path := filepath.Join(above, filepath.Join(parts[i:]...), name)
			if _, err := os.Stat(path); err == nil {
				return path
			}
		}
	}
	return ""
}
