package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestManualPages checks that there is a page for a command, that it names a flag and an example,
// and where the exit codes are.
func TestManualPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "man1")
	if r := call(t, nil, "man", dir); r.code != exitOK {
		t.Fatal(r.err)
	}
	for name, wanted := range map[string][]string{
		"paretopress-run.1": {`\fB--size\fP`, ".SH EXAMPLE", "paretopress run"},
		"paretopress.1":     {".SH EXIT STATUS", "\n130 "},
	} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range wanted {
			if !strings.Contains(string(page), want) {
				t.Errorf("no %s in %s", want, name)
			}
		}
	}
}
