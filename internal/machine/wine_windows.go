//go:build wine

package machine

import (
	"os"
	"strings"
	_ "unsafe" // for go:linkname
)

// Wine 8 lacks the call by which os.RemoveAll deletes files, so every test that uses t.TempDir
// would fail at its end. This switch selects Go's code for older versions of Windows. Only
// .ci/windows sets the build tag.
//
//go:linkname oldDelete internal/syscall/windows.TestDeleteatFallback
var oldDelete bool

// A test binary that runs as the program has no test flags, and behaves like a released one.
func init() { oldDelete = len(os.Args) > 1 && strings.HasPrefix(os.Args[1], "-test.") }
