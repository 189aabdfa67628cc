package hidden

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
)

var drive = fstest.MapFS{
	"a.jinja": {}, "._a.jinja": {}, ".DS_Store": {}, "Thumbs.db": {}, "Desktop.ini": {}, ".git/config": {},
	"System Volume Information/x": {}, "_own": {},
}

func TestViews(t *testing.T) {
	for _, c := range []struct {
		name string
		view fs.FS
		want []string
	}{
		{"FS", FS(drive), []string{"_own", "a.jinja"}},
		{"WithoutJunk", WithoutJunk(drive), []string{".git", "System Volume Information", "_own", "a.jinja"}},
	} {
		if got, err := fs.Glob(c.view, "*"); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s lists %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestReadDir(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, drive); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadDir(dir); err != nil || len(got) != 2 {
		t.Errorf("got %v, %v; want _own and a.jinja", got, err)
	}
	if _, err := ReadDir(filepath.Join(dir, "_own")); !errors.Is(err, ErrNotDir) || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a file gives %v, want ErrNotDir alone", err)
	}
}
