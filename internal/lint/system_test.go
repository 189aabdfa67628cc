package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var fragileCall = regexp.MustCompile(`\bos\.(Link|Rename|RemoveAll)\(|\.(Chmod|Flock)\(|\.Sync\(\)`)

// Calls that fail on Windows or on some disks belong in package durable, which has the fallbacks.
func TestFragileCallsStayInDurable(t *testing.T) {
	eachGoFile(t, func(dir, file string, _ []string) {
		forTests := strings.HasSuffix(file, "_test.go") || strings.HasSuffix(dir, "test")
		if forTests || dir == "internal/durable" || within(dir, "bench") {
			return
		}
		source, err := os.ReadFile(filepath.Join(moduleRoot, file))
		if err != nil {
			t.Fatal(err)
		}
		if call := fragileCall.Find(source); call != nil {
			t.Errorf("%s calls %s; use package durable instead", file, call)
		}
	})
}
