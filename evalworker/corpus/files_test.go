package corpus

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestPatterns: patterns find what they find in a shell, where ** stands for all folders below.
func TestPatterns(t *testing.T) {
	const png = "\x89PNG\r\n\x1a\n\x00"
	dir := folder(t, map[string]string{
		"docs/top.md": "top", "docs/a/one.md": "one", "docs/a/b/two.md": "two", "docs/a/b/three.txt": "three", "docs/.git/no.md": "no", "docs/a/._one.md": "\x00Mac",
		"docs/img/logo.png": png, "docs/img/plan.svg": "<svg/>", "docs/BMW.txt": "BMW", ".notes/x.md": "x", "img/logo.png": png,
	})
	for pattern, want := range map[string]string{
		"docs/**/*.md":      "two one top",
		"docs/**/b/*":       "three two",
		"docs/**/b":         "three two",
		"**/a/*.md":         "one",
		"docs/a/*.md":       "one",
		"docs/*/._one.md":   "\x00Mac",
		"docs/a/b/*.{md,c}": "two",
		"docs":              "BMW three two one top",
		"docs/**":           "BMW three two one top",
		"docs/*":            "BMW three two one top",
		"docs/img/*.svg":    "<svg/>",
		".notes/*":          "x",
		".notes/**/*.md":    "x",
	} {
		files, err := Latest.find(filepath.Join(dir, pattern))
		if err != nil {
			t.Errorf("%s: %v", pattern, err)
			continue
		}
		if strings.Contains(want, "\x00") {
			if len(files) != 1 {
				t.Errorf("%s: %v", pattern, files)
			}
			continue
		}
		s, err := Read(filepath.Join(dir, pattern), "")
		if got := strings.Join(strings.Fields(string(s.Data)), " "); err != nil || got != want {
			t.Errorf("%s: %q, %v, want %q", pattern, got, err, want)
		}
	}
	for pattern, want := range map[string]string{"docs/**/*.doc": "no such file", "none/**": "no such file", "img": "img contains images or other media, but no text files"} {
		if _, err := Read(filepath.Join(dir, pattern), ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", pattern, err, want)
		}
	}
	if files, err := AsTurns.find(filepath.Join(dir, "docs/**/*.md")); err != nil || len(files) != 3 {
		t.Errorf("a job of an earlier version finds %v, %v", files, err)
	}
}

// TestInTheWay: the pattern that an error advises leaves out the file that it is about.
func TestInTheWay(t *testing.T) {
	dir := folder(t, map[string]string{"src/a.go": "a", "src/b/c.go": "c", "src/b/d.md": "d", "src/b/x.csv": "id,n\n1,2\n", "pdf/a.txt": "a", "pdf/b.pdf": "%PDF-1.4"})
	for name, pattern := range map[string]string{"src": "src/**/*.go", "s*": "src/**/*.go", "pdf": "pdf/**/*.txt"} {
		_, err := Read(filepath.Join(dir, name), "")
		if err == nil {
			t.Fatalf("%s: no error", name)
		}
		_, advised, _ := strings.Cut(err.Error(), "such as '")
		if s, err := Read(strings.TrimSuffix(advised, "'"), ""); err != nil || len(s.Data) == 0 {
			t.Errorf("%s: %q is advised: %v", name, advised, err)
		}
		if !strings.HasSuffix(advised, filepath.FromSlash("**/"+filepath.Base(pattern))+"'") {
			t.Errorf("%s: advises %q, want %s", name, advised, pattern)
		}
	}
}
