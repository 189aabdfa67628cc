package durable

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree writes files, by their names below a new folder.
func tree(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		if err := Write(filepath.Join(dir, name), []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// treeAt returns the contents of all files below a folder, except the list of Install.
func treeAt(t *testing.T, dir string) map[string]string {
	t.Helper()
	names, err := filesIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if name != listFile {
			files[filepath.ToSlash(name)] = string(data)
		}
	}
	return files
}

// install stages files and installs them at path, in place of those that were installed before.
func install(t *testing.T, path string, files map[string]string) error {
	t.Helper()
	dir, discard, err := Stage(path)
	if err != nil {
		t.Fatal(err)
	}
	defer discard()
	for name, content := range files {
		if err := Write(filepath.Join(dir, "new", name), []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	old, err := Installed(path)
	if err != nil {
		t.Fatal(err)
	}
	return Install(filepath.Join(dir, "new"), path, old)
}

// TestInstall replaces a result in a folder that also has files of the user's, one of them where
// the result has files too.
func TestInstall(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "b")
	first := map[string]string{"config": "1", "shard-1": "1", "shard-2": "1", "adapter/weights": "1"}
	if err := install(t, path, first); err != nil || !maps.Equal(treeAt(t, path), first) {
		t.Fatalf("%v, %v", treeAt(t, path), err)
	}
	for name, content := range map[string]string{"notes": "mine", "adapter/notes": "mine"} {
		if err := Write(filepath.Join(path, name), []byte(content)); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]string{"config": "2", "shard-1": "2", "notes": "mine", "adapter/notes": "mine"}
	if err := install(t, path, map[string]string{"config": "2", "shard-1": "2"}); err != nil || !maps.Equal(treeAt(t, path), want) {
		t.Errorf("again: %v, %v, want %v", treeAt(t, path), err, want)
	}

	// A file that the user has changed, and one that was never a result's, are in the way.
	for name, new := range map[string]string{"config": "edited", "other": "mine"} {
		before := treeAt(t, path)
		before[name] = new
		if err := Write(filepath.Join(path, name), []byte(new)); err != nil {
			t.Fatal(err)
		}
		err := install(t, path, map[string]string{"shard-1": "3", name: "3"})
		if !errors.Is(err, fs.ErrExist) || !strings.Contains(err.Error(), filepath.Join(path, name)) || !maps.Equal(treeAt(t, path), before) {
			t.Errorf("%s: %v, and %v is left of %v", name, err, treeAt(t, path), before)
		}
	}
}

// TestInstallFails lets each move of a file fail in turn: all is then as it was.
func TestInstallFails(t *testing.T) {
	t.Cleanup(func() { InjectFault = nil })
	path := filepath.Join(t.TempDir(), "model")
	if err := install(t, path, map[string]string{"a": "1", "b": "1", "sub/c": "1"}); err != nil {
		t.Fatal(err)
	}
	if err := Write(filepath.Join(path, "notes"), []byte("mine")); err != nil {
		t.Fatal(err)
	}
	before := treeAt(t, path)
	for fail := 1; ; fail++ {
		moves := 0
		InjectFault = func(step, to string) error {
			if step == "rename" && !strings.Contains(to, "stage-") {
				if moves++; moves == fail {
					return errors.New("no")
				}
			}
			return nil
		}
		err := install(t, path, map[string]string{"a": "2", "d/e": "2"})
		InjectFault = nil
		if err == nil {
			if fail < 7 { // 4 files go and 3 come, with the lists
				t.Errorf("it moved %d files", fail-1)
			}
			break
		}
		if left, err := os.ReadDir(path); !maps.Equal(treeAt(t, path), before) || len(left) != 5 || err != nil {
			t.Fatalf("move %d fails: %v is left of %v, %v", fail, treeAt(t, path), before, left)
		}
	}
}

// TestStage checks that what is discarded leaves no folder behind, and that a folder that exists
// has its temporary folder within.
func TestStage(t *testing.T) {
	top := t.TempDir()
	for _, path := range []string{filepath.Join(top, "a", "b", "c"), top} {
		dir, discard, err := Stage(path)
		if err != nil {
			t.Fatal(err)
		}
		if path == top && filepath.Dir(dir) != top {
			t.Errorf("%s is staged in %s", path, dir)
		}
		discard()
		if left, err := os.ReadDir(top); err != nil || len(left) > 0 {
			t.Errorf("%s: %v is left, %v", path, left, err)
		}
	}
}

func TestCovers(t *testing.T) {
	dir := tree(t, map[string]string{"models/m/config": "", "models/other": "", "link/x": ""})
	source := filepath.Join(dir, "models", "m", "config")
	link, linked := filepath.Join(dir, "link", "m"), filepath.Join(dir, "link", "config")
	if err := errors.Join(os.Symlink(filepath.Dir(source), link), os.Symlink(source, linked)); err != nil {
		t.Skip(err)
	}
	if _, err := os.Lstat(link); err != nil {
		t.Skip("this system only pretends to make symbolic links: ", err)
	}
	for path, want := range map[string]bool{
		source: true, filepath.Dir(source): true, filepath.Dir(source) + "/": true, filepath.Join(dir, "models"): true, dir: true, link: true, linked: true,
		filepath.Join(dir, "models", "other"): false, filepath.Join(dir, "models", "m", "new"): false, filepath.Join(dir, "link"): false,
	} {
		if got := Covers(path, "", source); (got != "") != want {
			t.Errorf("%s covers %q", path, got)
		}
	}
	if Covers(filepath.Join(dir, "link"), filepath.Join(link, "config")) == "" {
		t.Error("a folder does not cover a file that is named by a link in it")
	}
}
