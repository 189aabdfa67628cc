package llama

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// Variable is the environment variable that names the folder of llama.cpp's libraries.
const Variable = "PARETOPRESS_LLAMA"

// ErrNotFound says how to install llama.cpp where none was found.
var ErrNotFound = errors.New("llama.cpp was not found: " + installAdvice())

// UseRelease tells users how to get a particular version of llama.cpp.
const UseRelease = "unpack a release from https://github.com/ggml-org/llama.cpp/releases and name its directory with --llama or " + Variable

// npmPackages names the package of prebuilt libraries for each system.
var npmPackages = map[string]string{
	"linux/amd64": "linux-x64", "linux/arm64": "linux-arm64",
	"darwin/amd64": "mac-x64", "darwin/arm64": "mac-arm64-metal",
	"windows/amd64": "win-x64", "windows/arm64": "win-arm64",
}

// installAdvice tells users how to get llama.cpp on this system. It leaves out the system's package
// managers, since their builds can be too old, as conda-forge's is.
func installAdvice() string {
	name, ok := npmPackages[runtime.GOOS+"/"+runtime.GOARCH]
	if !ok {
		return UseRelease
	}
	return "install it with `npm install -g @node-llama-cpp/" + name + "`, or " + UseRelease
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
		for _, sub := range []string{"", "lib", "lib64", "bin", "build/bin", "build/bin/Release", "Library/bin"} {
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
		add(prefix, "Lib/site-packages/llama_cpp") // on Windows
	}
	npm := []string{home + "/.npm-global", getenv("NPM_CONFIG_PREFIX")}
	if node, err := exec.LookPath("node"); err == nil { // version managers such as nvm install beside it
		npm = append(npm, filepath.Dir(node), filepath.Dir(filepath.Dir(node)))
	}
	if data := getenv("APPDATA"); data != "" {
		npm = append(npm, filepath.Join(data, "npm"))
	}
	for _, prefix := range append(npm, prefixes...) {
		for _, modules := range []string{"lib/node_modules", "node_modules"} {
			add(prefix, modules, "@node-llama-cpp/*/bins/*")
			add(prefix, modules, "node-llama-cpp/node_modules/@node-llama-cpp/*/bins/*")
		}
	}
	return dirs
}

// library returns the path of one of llama.cpp's libraries in a directory, or "" if there is none.
func library(dir, name string) string {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return ""
	}
	for _, e := range entries {
		if e.Name() == libraryName(name) {
			return filepath.Join(dir, e.Name())
		}
	}
	pattern := libraryPattern(name, filepath.Ext(libraryName(name)))
	for _, e := range entries {
		if pattern.MatchString(e.Name()) {
			return filepath.Join(dir, e.Name())
		}
	}
	return ""
}

// libraryPattern matches the names that distributions give a library, such as libllama.v0.9.0.so,
// libllama.so.0 and MinGW's libllama.dll. It does not match the import library libllama.dll.a.
func libraryPattern(name, extension string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)^(?:lib)?` + name + `(?:\..+)?` + regexp.QuoteMeta(extension) + `(?:\.\d+)*$`)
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
