package lint

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/zip"
)

// TestInstallable checks what `go install …@VERSION` needs beyond a build in a clone: no
// replacements in go.mod, and a module archive that the proxy accepts and that has every file of
// the program. `make check-install` does the installation itself.
func TestInstallable(t *testing.T) {
	t.Chdir(filepath.Join("..", ".."))
	data, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	mod, err := modfile.Parse("go.mod", data, nil)
	require.NoError(t, err)
	require.Empty(t, mod.Replace)
	require.Empty(t, mod.Exclude)

	names, err := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Skip("this is no clone: ", err)
	}
	var files []zip.File
	for name := range strings.SplitSeq(string(names), "\x00") {
		if _, err := os.Lstat(name); err == nil {
			files = append(files, moduleFile(name))
		}
	}
	archive, err := zip.CheckFiles(files)
	require.NoError(t, err)
	const sources = `{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}`
	needed, err := exec.Command("go", "list", "-tags=", "-deps", "-f", sources, "./cmd/paretopress").Output()
	require.NoError(t, err)
	for path := range strings.FieldsSeq(string(needed)) {
		if name, own := strings.CutPrefix(path, module+"/"); own && !slices.Contains(archive.Valid, name) {
			t.Errorf("the module's archive lacks %s", name)
		}
	}
}

type moduleFile string

func (f moduleFile) Path() string                 { return string(f) }
func (f moduleFile) Lstat() (os.FileInfo, error)  { return os.Lstat(string(f)) }
func (f moduleFile) Open() (io.ReadCloser, error) { return os.Open(string(f)) }
