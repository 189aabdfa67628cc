package collection

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/report"
)

// Collection is a folder with its manifest. Changes of the manifest's fields reach the disk with
// the next file that is added, or with [Collection.Finish]. One process at a time may change a
// folder.
type Collection struct {
	Manifest
	Folder string

	changed bool // something was written since Open
}

// Open reads a folder, which need not exist, and writes nothing. A size whose file was removed is
// no longer part of the collection. The error names a file that is not the collection's or that
// somebody has changed; hidden files, such as .git, are ignored.
func Open(folder string) (*Collection, error) {
	c := &Collection{Folder: folder, Manifest: Manifest{Version: version}}
	if info, err := os.Stat(folder); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is a file: give a directory", folder)
	}
	entries, err := hidden.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return nil, err
	}
	var own []string
	var saved time.Time // of the manifest
	if info, err := os.Stat(c.path(ManifestFile)); err == nil {
		saved = info.ModTime()
	}
	if m, err := ReadManifest(folder); err == nil {
		c.Manifest, own = m, slices.Concat(m.Names(), m.Loose)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if !slices.Contains(own, e.Name()) {
			return nil, fmt.Errorf("%s has %s, which publish did not write: move it away, or choose a new directory", folder, e.Name())
		}
	}
	for _, p := range c.parts() {
		info, err := os.Stat(c.path(p.Name))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			c.drop(p.Name)
		case err != nil:
			return nil, err
		case info.Size() != p.Bytes || !info.ModTime().Before(saved) && !c.intact(p):
			return nil, c.notOurs(p)
		}
	}
	_, err = c.ownText()
	return c, err
}

// intact reports whether a file can be read and has its digest. That takes minutes for a collection
// of a large model, so [Open] asks only about files that were written to after the manifest.
func (c *Collection) intact(p Part) bool {
	sum, err := outfile.Sum(c.path(p.Name))
	return err == nil && sum == p.SHA256
}

func (c *Collection) path(name string) string { return filepath.Join(c.Folder, name) }

// Names returns the names of all files that a finished collection can have.
func (m Manifest) Names() []string {
	names := []string{ReadmeFile, PictureFile, ParamsFile, ManifestFile}
	for _, p := range m.parts() {
		names = append(names, p.Name)
	}
	return names
}

// drop takes the size or the extra with a file of the given name out of the manifest. Its files
// become loose.
func (c *Collection) drop(name string) {
	c.Files = slices.DeleteFunc(c.Files, func(f File) bool {
		has := slices.ContainsFunc(f.Parts, func(p Part) bool { return p.Name == name })
		if has {
			for _, p := range f.Parts {
				c.Loose = append(c.Loose, p.Name)
			}
		}
		return has
	})
	c.Extras = slices.DeleteFunc(c.Extras, func(e Extra) bool { return e.Name == name })
	c.Loose = union(c.Loose, []string{name})
}

// Add copies the GGUF file at source into the collection, with the recipe's name, keys and split,
// in place of an earlier file of that size. f has the size and the measurements; Add fills in the
// rest. progress, which may be nil, is as in [export.GGUFOptions].
func (c *Collection) Add(f File, source string, progress func(done, total int64) error) error {
	stage, discard, err := c.stage()
	if err != nil {
		return err
	}
	defer discard()
	ck, err := model.OpenAny(source)
	if err != nil {
		return err
	}
	res, err := export.Relabel(filepath.Join(stage, c.Pattern.File(c.Base.Name, f.Size)), ck, c.Label(f.Size), export.GGUFOptions{Split: c.Split, Progress: progress})
	_ = ck.Close() // now, since the source may be the file that is replaced
	if err != nil {
		return err
	}
	f.Bytes, f.Recipe, f.Keys, f.Parts, f.Types = res.Bytes, c.digest(), nil, nil, map[string]int64{}
	for i, path := range res.Files {
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		f.Parts = append(f.Parts, Part{Name: info.Name(), Bytes: info.Size(), SHA256: res.Digests[i]})
	}
	for _, u := range res.Units() {
		f.Types[u.Type] += u.Bytes
	}
	if at := slices.IndexFunc(c.Files, func(old File) bool { return old.Size == f.Size }); at >= 0 {
		c.drop(c.Files[at].Parts[0].Name)
	}
	c.Batch = union(c.Batch, []string{f.Size}) // so that a crash between two manifests loses no size
	if err := c.moveIn(stage, f.Parts...); err != nil {
		return err
	}
	c.Files = append(c.Files, f)
	slices.SortFunc(c.Files, func(a, b File) int { return cmp.Or(cmp.Compare(a.Bytes, b.Bytes), cmp.Compare(a.Size, b.Size)) })
	return c.save()
}

// AddImportance adds an importance file of llama.cpp, in GGUF's form or in the older one.
func (c *Collection) AddImportance(data []byte) error {
	name := c.Pattern.File(c.Base.Name, "imatrix")
	if !bytes.HasPrefix(data, []byte("GGUF")) {
		name = strings.TrimSuffix(name, ".gguf") + ".dat"
	}
	return c.addExtra(name, data, Extra{Importance: true, Recipe: c.digest()})
}

// addExtra adds a file that is not a model. e says what it is; addExtra fills in its part.
func (c *Collection) addExtra(name string, data []byte, e Extra) error {
	sum := sha256.Sum256(data)
	e.Part = Part{name, int64(len(data)), hex.EncodeToString(sum[:])}
	if slices.Contains(c.Extras, e) {
		return nil
	}
	stage, discard, err := c.stage()
	if err != nil {
		return err
	}
	defer discard()
	if err := durable.Write(filepath.Join(stage, name), data); err != nil {
		return err
	}
	if err := c.moveIn(stage, e.Part); err != nil {
		return err
	}
	c.Extras = append(c.Extras, e)
	slices.SortFunc(c.Extras, func(a, b Extra) int { return cmp.Compare(a.Name, b.Name) })
	return c.save()
}

// stage makes a hidden folder in the collection's, where files are completed.
func (c *Collection) stage() (dir string, discard func(), err error) {
	return durable.Stage(c.path(ManifestFile))
}

// CheckRoom returns an error if the folder cannot be written to, or if its disk lacks room for the
// given number of bytes. It first removes the temporary files that a crash has left.
func (c *Collection) CheckRoom(bytes int64) error {
	_, discard, err := c.stage()
	if err != nil {
		return err
	}
	err = durable.Sweep(c.Folder, 0)
	discard()
	return cmp.Or(err, durable.CheckSpace(c.path(ManifestFile), bytes))
}

// moveIn moves files from a stage into the folder, in place of the loose ones. The manifest names
// them before they arrive, so that after a crash they are not taken for somebody else's.
func (c *Collection) moveIn(stage string, parts ...Part) error {
	for _, p := range parts {
		c.drop(p.Name)
	}
	if err := c.save(); err != nil {
		return err
	}
	if err := c.removeLoose(); err != nil {
		return err
	}
	for _, p := range parts {
		if err := durable.Move(filepath.Join(stage, p.Name), c.path(p.Name), false); err != nil {
			return err
		}
	}
	return nil
}

func (c *Collection) removeLoose() error {
	for _, name := range c.Loose {
		if err := durable.Remove(c.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	c.Loose = nil
	return nil
}

// save writes the manifest.
func (c *Collection) save() error {
	data, err := json.MarshalIndent(c.Manifest, "", "  ")
	if err != nil {
		return fmt.Errorf("%s: %w", ManifestFile, err)
	}
	return c.update(ManifestFile, append(data, '\n'))
}

// update writes a file unless it has this content already.
func (c *Collection) update(name string, data []byte) error {
	if old, err := os.ReadFile(c.path(name)); err == nil && bytes.Equal(old, data) {
		return nil
	}
	c.changed = true
	return durable.Write(c.path(name), data)
}

// Finish writes the README, its picture, Ollama's settings and the manifest of a collection that
// has at least one size and misses none, and removes extras of an earlier recipe. It reports
// whether anything in the folder has changed since [Open].
func (c *Collection) Finish() (changed bool, err error) {
	for _, e := range slices.Clone(c.Extras) {
		if e.Recipe != c.digest() && !e.Given {
			c.drop(e.Name)
		}
	}
	var sizes []report.Size
	for _, f := range c.Files {
		sizes = append(sizes, report.Size{Name: f.Size, Bytes: f.Bytes, KL: f.KL})
	}
	var picture bytes.Buffer
	if err = report.WriteSizes(&picture, c.Base.Name, sizes); errors.Is(err, report.ErrNoSizes) {
		c.drop(PictureFile)
	} else if err != nil {
		return false, err
	} else if err := c.update(PictureFile, picture.Bytes()); err != nil {
		return false, err
	}
	if err := c.removeLoose(); err != nil {
		return false, err
	}
	params := map[string]int{}
	for _, p := range c.Context.starts("").OllamaParameters() {
		params[p.Name] = p.Value
	}
	if err := c.update(ParamsFile, durable.EncodeJSON(params)); err != nil {
		return false, err
	}
	own, err := c.ownText()
	if err != nil {
		return false, err
	}
	if err := c.update(ReadmeFile, append(sealed(c.readme()), own...)); err != nil {
		return false, err
	}
	c.Batch = nil
	err = c.save()
	return c.changed, err
}

// Uploads returns the files of a finished collection.
func (c *Collection) Uploads() []hub.File {
	files := []hub.File{{Name: ReadmeFile}, {Name: ManifestFile}, {Name: ParamsFile}}
	if c.hasPicture() {
		files = append(files, hub.File{Name: PictureFile})
	}
	for _, p := range c.parts() {
		files = append(files, hub.File{Name: p.Name, SHA256: p.SHA256})
	}
	for i, f := range files {
		files[i].Path = c.path(f.Name)
	}
	return files
}

// hasPicture reports whether there is a file that [report.WriteSizes] draws.
func (m Manifest) hasPicture() bool {
	return slices.ContainsFunc(m.Files, func(f File) bool { return f.KL.Value > 0 })
}
