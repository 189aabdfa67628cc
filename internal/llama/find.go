package llama

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// Variable is the environment variable that names the folder of llama.cpp's libraries.
const Variable = "PARETOPRESS_LLAMA"

// ErrNotFound says how to install llama.cpp where none was found.
var ErrNotFound = errors.New("llama.cpp was not found: install it with " + installs() + ", or name the folder of its libraries with --llama or " + Variable)

// installs lists the commands that install llama.cpp on this system.
func installs() string {
	if runtime.GOOS == "windows" {
		return "`winget install llama.cpp` or `conda install -c conda-forge llama.cpp`"
	}
	return "`brew install llama.cpp`, `nix profile install nixpkgs#llama-cpp` or `conda install -c conda-forge llama.cpp`"
}

// Find lists the folders that hold llama.cpp's libraries, the preferred one first. dir is the folder
// that the user named; if it is empty, the one that the environment names. With either, no other
// place is searched, and a folder without the libraries is an error.
func Find(dir string, getenv func(string) string) ([]string, error) {
	by := "--llama"
	if dir == "" {
		dir, by = getenv(Variable), Variable
	}
	if dir != "" {
		if found := within([]string{dir}); len(found) > 0 {
			return found[:1], nil
		}
		if _, err := os.Stat(dir); err != nil {
			return nil, errors.New(by + ": " + strings.TrimPrefix(err.Error(), "stat "))
		}
		return nil, errors.New(by + ": " + dir + " has no " + libraryName("llama"))
	}
	if found := within(places(getenv)); len(found) > 0 {
		return found, nil
	}
	return nil, ErrNotFound
}

// within returns the folders that have the libraries, of those given and of those below them where
// installations and archives of releases put them.
func within(dirs []string) []string {
	var found []string
	for _, dir := range dirs {
		for _, sub := range []string{"", "lib", "lib64", "bin", "build/bin"} {
			at := filepath.Join(dir, filepath.FromSlash(sub))
			if real, err := filepath.EvalSymlinks(at); err == nil {
				at = real
			}
			if library(at, "llama") != "" && !slices.Contains(found, at) {
				found = append(found, at)
			}
		}
	}
	return found
}

// places lists the folders to search: the folder of llama-cli and the ones that package managers use.
func places(getenv func(string) string) []string {
	var dirs []string
	for _, tool := range []string{"llama-cli", "llama-server"} {
		if path, err := exec.LookPath(tool); err == nil {
			if real, err := filepath.EvalSymlinks(path); err == nil {
				path = real
			}
			dirs = append(dirs, filepath.Dir(path), filepath.Dir(filepath.Dir(path)))
		}
	}
	add := func(pattern ...string) {
		if pattern[0] != "" {
			more, _ := filepath.Glob(filepath.Join(pattern...)) // fails only on a malformed pattern
			dirs = append(dirs, more...)
		}
	}
	home, _ := os.UserHomeDir() // without a home there is nothing in it
	prefixes := []string{getenv("HOMEBREW_PREFIX"), "/opt/homebrew", "/home/linuxbrew/.linuxbrew", getenv("CONDA_PREFIX"), "/usr/local", "/usr"}
	for _, prefix := range prefixes {
		add(prefix)
	}
	for _, prefix := range append([]string{getenv("VIRTUAL_ENV"), home + "/.local"}, prefixes...) {
		add(prefix, "lib/python3*/*-packages/llama_cpp")
	}
	for _, prefix := range append([]string{home + "/.npm-global", getenv("NPM_CONFIG_PREFIX")}, prefixes...) {
		add(prefix, "lib/node_modules/@node-llama-cpp/*/bins/*")
		add(prefix, "lib/node_modules/node-llama-cpp/node_modules/@node-llama-cpp/*/bins/*")
	}
	return dirs
}

// library returns the path of one of llama.cpp's libraries in a folder, or "". Some distributions
// have the version in the name.
func library(dir, name string) string {
	entries, err := fs.ReadDir(os.DirFS(dir), ".")
	if err != nil {
		return ""
	}
	want := libraryName(name)
	stem, ext, _ := strings.Cut(want, ".")
	for _, e := range entries {
		if e.Name() == want {
			return filepath.Join(dir, want)
		}
	}
	for _, e := range entries { // libllama.v0.9.0.so, libllama.so.0, libllama.0.dylib
		if strings.HasPrefix(e.Name(), stem+".") && slices.Contains(strings.Split(e.Name(), "."), ext) {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}

// libraryName returns the usual name of a library on this system.
func libraryName(name string) string {
	switch runtime.GOOS {
	case "windows":
		return name + ".dll"
	case "darwin":
		return "lib" + name + ".dylib"
	}
	return "lib" + name + ".so"
}
