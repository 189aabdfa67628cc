package publish

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/collection"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/objective"
)

// MLXSize describes the folder of a size. Its fields are as in [collection.File].
type MLXSize struct {
	Size    string         `json:"size"`
	Bytes   int64          `json:"bytes"` // of the weights
	Files   []string       `json:"files"` // that the export has written, with slashes
	KL      objective.Mean `json:"kl"`
	SameTop float64        `json:"same_top"`
	Tokens  int64          `json:"tokens"`
	Answers string         `json:"answers,omitempty"`
	Search  string         `json:"search,omitempty"`
}

// mlxRecord is the content of paretopress.json in a folder for MLX.
type mlxRecord struct {
	Runtime  string            `json:"runtime"` // mlx
	Base     collection.Base   `json:"base"`
	Settings map[string]string `json:"settings,omitempty"`
	Inputs   string            `json:"inputs"` // see [publication.mlxInputs]
	MLXSize
}

// mlxInputs returns a digest of what a folder depends on beside the model and the flags: the texts,
// and the base's card and licence files.
func (p *publication) mlxInputs() (string, error) {
	contents := [][]byte{p.c.Origin.FrontMatter()}
	for _, key := range []string{"text", "held-out-text"} {
		if name := p.value(key); name != "" {
			text, err := corpus.Read(name, "")
			if err != nil {
				return "", fault.BadSetting(key, "%w", err)
			}
			contents = append(contents, []byte(text.Digest))
		}
	}
	for _, pattern := range hub.LicenseFiles {
		for _, name := range p.beside.Glob(pattern) {
			data, _ := p.beside.ReadFile(name) // it may be a folder
			contents = append(contents, data)
		}
	}
	return durable.Digest(contents...)[:16], nil
}

func (p *publication) readRecord(size string) (r mlxRecord, err error) {
	err = durable.ReadJSON(filepath.Join(p.mlxPath(size), collection.ManifestFile), &r)
	return r, err
}

func (p *publication) writeRecord(s MLXSize) error {
	r := mlxRecord{export.FormatMLX, p.c.Base, p.c.Settings, p.c.Texts, s}
	return durable.Write(filepath.Join(p.mlxPath(s.Size), collection.ManifestFile), durable.EncodeJSON(r))
}

// exportedTo returns the files that an export has written into a folder and that are unchanged.
func exportedTo(folder string) (names []string, err error) {
	all, err := durable.Installed(folder)
	for _, name := range all {
		if !strings.HasPrefix(name, ".") {
			names = append(names, filepath.ToSlash(name))
		}
	}
	return names, err
}

// hasMLX reports whether the folder of a size is whole and up to date. Other settings are an error
// without --force, since a flag may have been forgotten. So is a file that somebody has changed,
// except for the README of a folder that need not be made again.
func (p *publication) hasMLX(size string) (current bool, err error) {
	was, err := p.readRecord(size)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	before := collection.Manifest{Recipe: collection.Recipe{Base: was.Base, Settings: was.Settings}, Files: make([]collection.File, 1)}
	if err := before.Conflict(p.c.Base.Ref, p.c.Settings); err != nil && !p.Force {
		return false, fault.AsUsage(err)
	}
	intact, err := exportedTo(p.mlxPath(size))
	if err != nil {
		return false, err
	}
	current = was.Base == p.c.Base && was.Inputs == p.c.Texts && maps.Equal(was.Settings, p.c.Settings) && (p.search() == "" || p.search() == was.Search)
	var changed []string
	for _, name := range was.Files {
		if _, err := os.Stat(filepath.Join(p.mlxPath(size), filepath.FromSlash(name))); err != nil {
			current = false
		} else if !slices.Contains(intact, name) {
			changed = append(changed, name)
		}
	}
	if changed != nil && (!current || !slices.Equal(changed, []string{collection.ReadmeFile})) {
		return false, fmt.Errorf("%s: %s has changed since publish wrote it: move it away, and publish will rebuild the directory", p.mlxPath(size), strings.Join(changed, ", "))
	}
	return current, nil
}

// errMLXFolder is for commands that take a collection of GGUF files.
var errMLXFolder = errors.New("it holds MLX models, which publish --deployable mlx updates and --stale does not list")

// holdsMLX reports whether a folder is that of a size for MLX, or has one in it.
func holdsMLX(folder string) bool {
	names, _ := fs.Glob(hidden.FS(os.DirFS(folder)), "*/"+collection.ManifestFile) // the pattern is well-formed
	return slices.ContainsFunc(append(names, collection.ManifestFile), func(name string) bool {
		var r mlxRecord
		return durable.ReadJSON(filepath.Join(folder, name), &r) == nil && r.Runtime == export.FormatMLX
	})
}
