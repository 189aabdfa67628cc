package resolve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWindowsPaths checks that a job's file names the cause where a path lost its backslashes, and
// that paths which keep them are taken as they are.
func TestWindowsPaths(t *testing.T) {
	file := filepath.Join(t.TempDir(), "job.yaml")
	for _, c := range []struct {
		line string
		want string // value; "": the backslashes are escapes
	}{
		{`text: "C:\data\corpus.txt"`, ""},
		{`text: "C:\new\text.txt"`, ""}, // a line break and a tab to YAML
		{`model: "C:\Users\ann\model"`, ""},
		{`model: "c:\users\ann\model"`, ""},
		{`model: "D:\x64\model"`, ""},
		{`text: ["a.txt", "..\b.txt"]`, ""},
		{`out: "C:\runs\"`, ""},
		{`text: 'C:\new\text.txt'`, `C:\new\text.txt`},
		{`text: C:\new\text.txt`, `C:\new\text.txt`},
		{`text: "C:\\new\\text.txt"`, `C:\new\text.txt`},
		{`text: "C:/new/text.txt"`, `C:/new/text.txt`},
		{`text: "caf\u00e9.txt"`, `café.txt`},
	} {
		if err := os.WriteFile(file, []byte("seed: 1\n"+c.line+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		all, err := ReadJobFile(file)
		switch {
		case c.want == "" && (err == nil || !strings.Contains(err.Error(), "job.yaml:2: backslashes between double quotes are escapes in YAML; use single quotes or /")):
			t.Errorf("%s: %v, %v", c.line, all, err)
		case c.want != "" && (err != nil || all.Settings[1].Value != c.want):
			t.Errorf("%s: %v, %v, want %s", c.line, all, err, c.want)
		}
	}
}
