package lint

import (
	"archive/zip"
	"bytes"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"golang.org/x/exp/apidiff"
)

// released lists the commits whose exported Go API must keep working.
var released = []string{"dc544e8", "4586414", "f2979cdd", "1f5daadd"}

// arbiter is the release that counts where earlier ones contradict it. For example, no version can
// have both signatures that evaluator.DefaultCache was released with.
const arbiter = "1f5daadd"

// harmless has the beginnings of the reports of apidiff that break no program. A type that moves to
// another package and leaves an alias behind belongs here.
var harmless = []string{
	"./evalworker/corpus.Latest: value changed",  // It is defined as the newest way to read texts.
	"./export.RotationNote: value changed",       // It is a sentence for people.
	"./evalworker/score.FoldNote: value changed", // So is this one.
}

var moduleRoot = filepath.Join("..", "..")

func TestReleasedAPI(t *testing.T) {
	for _, commit := range released {
		if err := exec.Command("git", "cat-file", "-e", commit).Run(); err != nil {
			t.Skipf("the released API is read from commit %s, which needs git and a full clone: %v", commit, err)
		}
	}
	dependencies := compiledDependencies(t)
	now, problems := loadAPI(t, os.DirFS(moduleRoot), dependencies)
	require.Empty(t, problems, "the current source does not type-check")
	versions := map[string]*apidiff.Module{}
	for _, commit := range released {
		archive := output(t, "git", "archive", "--format=zip", "-0", commit, "*.go")
		source, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
		require.NoError(t, err)
		// Old commits import some modules that are gone. If that affects an exported type, it is
		// reported as a change.
		versions[commit], _ = loadAPI(t, source, dependencies)
		require.Greater(t, len(versions[commit].Packages), 10)
	}
	for i, commit := range released {
		var conflicts []string
		if i < slices.Index(released, arbiter) {
			conflicts = breaks(versions[commit], versions[arbiter])
		}
		for _, change := range breaks(versions[commit], now) {
			if !slices.Contains(conflicts, change) {
				t.Errorf("since %s: %s", commit, change)
			}
		}
	}
}

func TestAPICheckFindsBreaks(t *testing.T) {
	load := func(source string) *apidiff.Module {
		api, problems := loadAPI(t, fstest.MapFS{"p/p.go": {Data: []byte("package p;" + source)}}, nil)
		require.Empty(t, problems)
		return api
	}
	old := load("type T struct{ A int }")
	require.Empty(t, breaks(old, load("type T struct{ A, B int }")))
	for _, source := range []string{"", "type T struct{ A int64 }", "type T struct{ A int; B []int }"} {
		require.Len(t, breaks(old, load(source)), 1, source)
	}
}

// breaks returns the changes that keep a program written for old from compiling.
func breaks(old, now *apidiff.Module) (messages []string) {
	for _, c := range apidiff.ModuleChanges(old, now).Changes {
		excuses := func(prefix string) bool { return strings.HasPrefix(c.Message, prefix) }
		if !c.Compatible && !slices.ContainsFunc(harmless, excuses) {
			messages = append(messages, c.Message)
		}
	}
	return messages
}

// output runs a program in the module's root and returns what it prints.
func output(t *testing.T, name string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = moduleRoot, &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	return out
}

// isPublic reports whether other modules can import the package in a directory.
func isPublic(dir string) bool {
	return !within(dir, "internal") && !within(dir, "cmd") && !within(dir, "bench")
}

// compiledDependencies imports what the public packages need of other modules from Go's cache.
func compiledDependencies(t *testing.T) types.Importer {
	t.Helper()
	args := []string{"list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	for dir := range arrows {
		if isPublic(dir) {
			args = append(args, "./"+dir)
		}
	}
	files := map[string]string{}
	for line := range strings.Lines(string(output(t, "go", args...))) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[name] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(name string) (io.ReadCloser, error) {
		return os.Open(files[name])
	})
}

// loadAPI type-checks the declarations of the public packages in one version of the source. That
// takes a second, where compiling the version would take minutes.
func loadAPI(t *testing.T, source fs.FS, dependencies types.Importer) (*apidiff.Module, []error) {
	t.Helper()
	v := &version{source: source, others: dependencies, files: token.NewFileSet(), done: map[string]*types.Package{}}
	api := &apidiff.Module{Path: module}
	require.NoError(t, fs.WalkDir(source, ".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if !isPublic(dir) || d.Name() == "testdata" || dir != "." && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		p, err := v.Import(path.Join(module, dir))
		if err == nil && p.Name() != "" {
			api.Packages = append(api.Packages, p)
		}
		return err
	}))
	return api, v.problems
}

// version imports the module's packages from one version of its source.
type version struct {
	source   fs.FS
	others   types.Importer
	files    *token.FileSet
	done     map[string]*types.Package
	problems []error
}

func (v *version) Import(name string) (*types.Package, error) {
	if !within(name, module) {
		return v.others.Import(name)
	}
	if p, ok := v.done[name]; ok {
		return p, nil
	}
	files, err := v.parse(path.Join(".", strings.TrimPrefix(name, module)))
	if err != nil {
		return nil, err
	}
	note := func(err error) { v.problems = append(v.problems, err) }
	config := types.Config{Importer: v, IgnoreFuncBodies: true, Error: note}
	v.done[name], _ = config.Check(name, v.files, files, nil)
	return v.done[name], nil
}

// parse returns the files of a package that are compiled on this system, without tests.
func (v *version) parse(dir string) (files []*ast.File, err error) {
	system := build.Default
	system.JoinPath = path.Join
	system.OpenFile = func(name string) (io.ReadCloser, error) { return v.source.Open(name) }
	names, err := fs.Glob(v.source, path.Join(dir, "*.go"))
	for _, name := range names {
		if used, _ := system.MatchFile(path.Split(name)); !used || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(v.source, name)
		if err != nil {
			return nil, err
		}
		file, err := parser.ParseFile(v.files, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, err
}
