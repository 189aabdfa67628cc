package llama

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestFind checks the order of the places, and that a named folder is the only one.
func TestFind(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	install := func(dir, name string) string {
		at := filepath.Join(root, dir)
		if err := os.MkdirAll(at, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(at, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
		return at
	}
	beside := install("archive/build/bin", libraryName("llama"))
	install("archive/build/bin", "llama-cli")
	brewed := install("brew/lib", libraryName("llama"))
	python := install("venv/lib/python3.12/site-packages/llama_cpp/lib", libraryName("llama"))
	install("empty", "notes.txt")
	env := map[string]string{"HOMEBREW_PREFIX": root + "/brew", "VIRTUAL_ENV": root + "/venv"}
	getenv := func(key string) string { return env[key] }
	t.Setenv("PATH", beside)
	t.Setenv("HOME", root)

	found, err := Find("", getenv)
	if err != nil || len(found) < 3 || found[0] != beside || found[1] != brewed || found[2] != python {
		t.Errorf("found %v, %v", found, err)
	}
	if found, err = Find(root+"/archive", getenv); err != nil || len(found) != 1 || found[0] != beside {
		t.Errorf("--llama: %v, %v", found, err)
	}
	if _, err = Find(root+"/empty", getenv); err == nil || !strings.HasPrefix(err.Error(), "--llama: "+root+"/empty has no ") {
		t.Error(err)
	}
	env[Variable] = root + "/none"
	if _, err = Find("", getenv); err == nil || !strings.HasPrefix(err.Error(), Variable+": ") {
		t.Error(err)
	}
	t.Setenv("PATH", "")
	if found, err = Find("", func(string) string { return "" }); err != nil && (!errors.Is(err, ErrNotFound) || !strings.Contains(err.Error(), UseRelease)) {
		t.Errorf("found %v, %v", found, err)
	}
}

// TestLibraryNames checks the names that distributions give to libraries.
func TestLibraryNames(t *testing.T) {
	for _, name := range []string{libraryName("ggml"), strings.Replace(libraryName("ggml"), ".", ".v0.9.0.", 1)} {
		dir := t.TempDir()
		for _, other := range []string{name, libraryName("ggml-base"), libraryName("ggml-cpu")} {
			if err := os.WriteFile(filepath.Join(dir, other), nil, 0o755); err != nil {
				t.Fatal(err)
			}
		}
		if got := library(dir, "ggml"); got != filepath.Join(dir, name) {
			t.Errorf("found %s, want %s", got, name)
		}
	}
}

func TestWindowsLibraryNames(t *testing.T) {
	for name, want := range map[string]bool{
		"llama.dll": true, "LLAMA.DLL": true, "libllama.dll": true, "llama.vulkan.v0.9.0.dll": true,
		"libllama.dll.a": false, "llama.dll.manifest": false, "llama-common.dll": false, "._llama.dll": false,
	} {
		if got := libraryPattern("llama", ".dll").MatchString(name); got != want {
			t.Errorf("%s is the library: got %v, want %v", name, got, want)
		}
	}
}
