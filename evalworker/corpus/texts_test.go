package corpus

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/jobs"
)

// folder writes files and returns the folder that they are in.
func folder(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestReadTexts(t *testing.T) {
	dir := folder(t, map[string]string{"a.txt": "a", "b.txt": "b\n", "sub/c.md": "c", ".hidden": "x", ".git/y": "y", "one,two": "comma", "bin/z": "z\x00"})
	in := func(names ...string) string {
		for i, n := range names {
			names[i] = filepath.Join(dir, n)
		}
		return strings.Join(names, ",")
	}
	for _, c := range []struct {
		name string
		want []string
	}{
		{in("a.txt"), []string{"a"}},
		{in("*.txt"), []string{"a\nb\n"}},
		{in("one,two"), []string{"comma"}},
		{in("sub", "b.txt"), []string{"c\n", "b\n"}},
	} {
		s, err := Read(c.name, "")
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		got := []string{string(s.Data)}
		if s.Parts != nil {
			got = nil
			for _, p := range s.Parts {
				got = append(got, string(p.Data))
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
		if _, err := Read(c.name, s.Digest); err != nil {
			t.Errorf("%s, read again: %v", c.name, err)
		}
	}
	for name, want := range map[string]string{dir: "bin/z: it is not a text file: it has a NUL at byte 1; to leave it out, name the texts with a pattern", in("a.txt", "none"): "none: no such file", in("*.doc"): "no such file"} {
		if _, err := Read(name, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
	if got := jobs.Texts(in("one,two")); len(got) != 1 {
		t.Errorf("a file with a comma in its name is taken as %q", got)
	}
}

// Each of several texts is divided by purpose in the same way, and has as many windows as its share.
func TestSeveralTexts(t *testing.T) {
	cut := func(s Source, limit int) (Windows, error) {
		ids := make([]int32, len(s.Data))
		for i, c := range s.Data {
			ids[i] = int32(c)
		}
		return Cut(s.Name, ids, 8, limit)
	}
	s := Source{Parts: []Source{{Name: "x/a", Data: []byte(strings.Repeat("a", 8*21))}, {Name: "y/a", Data: []byte(strings.Repeat("b", 8*8))}}}
	all, err := cutParts(s.Parts, cut, 8, 0)
	if err != nil {
		t.Fatal(err)
	}
	if all.Len() != 20+8 {
		t.Errorf("%d windows, want 28", all.Len())
	}
	split, err := Divide("", all, 8)
	if err != nil {
		t.Fatal(err)
	}
	for name, part := range map[string]Windows{"calibration": split.Calibration, "search": split.Search, "held-out": split.HeldOut} {
		count := [2]int{}
		for i, of := range part.Of {
			count[of]++
			if part.Tokens[i][0] != int32("ab"[of]) {
				t.Errorf("%s: window %d is of text %d, but has its token %d", name, i, of, part.Tokens[i][0])
			}
		}
		if share := part.Len() / 7; count != [2]int{5 * share, 2 * share} {
			t.Errorf("%s has %v windows of the texts", name, count)
		}
	}
	if first := split.Calibration.First(4); !slices.Equal(first.Of, []int{0, 0, 1, 1}) {
		t.Errorf("the first windows for calibration are of texts %v, want some of each", first.Of)
	}
	domains := s.Domains(split.HeldOut)
	if domains[0].Name != "a" || domains[1].Name != "y/a" || !slices.Equal(domains[1].Windows, []int{7, 15}) {
		t.Errorf("held-out windows by text: %+v", domains)
	}
	if limited, err := cutParts(s.Parts, cut, 8, 18); err != nil || limited.Len() != 16 {
		t.Errorf("a limit of 18 gives %d windows, want 16; %v", limited.Len(), err)
	}
	s.Parts[1].Data = s.Parts[1].Data[:8*7]
	if _, err := cutParts(s.Parts, cut, 8, 0); err == nil || !strings.Contains(err.Error(), "y/a gives 7 windows") {
		t.Errorf("a text that is too short: %v", err)
	}
}
