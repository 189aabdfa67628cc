package collection

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
)

// What is said about a model (its licence, its card, the commit that has them) is in the digest of
// a recipe, as stored collections have it, but no weight depends on it. When it changes, the files
// move to the new digest instead of being made again.

// restate changes a part of the recipe that no weight depends on, and keeps the sizes and the
// importance file that were up to date. The licence files are the caller's to add again.
func (m *Manifest) restate(change func()) {
	was := m.digest()
	change()
	now := m.digest()
	for i, f := range m.Files {
		if f.Recipe == was {
			m.Files[i].Recipe = now
		}
	}
	for i, e := range m.Extras {
		if e.Recipe == was && e.Importance {
			m.Extras[i].Recipe = now
		}
	}
}

// SetCommit moves the collection to a commit of its base at which the model is the same.
func (m *Manifest) SetCommit(commit string) { m.restate(func() { m.Base.Commit = commit }) }

// SetOrigin changes what the README and new files say of the base. The files that the collection
// has stay up to date, and keep their keys until [Collection.Relabel].
func (m *Manifest) SetOrigin(o export.Origin) {
	for i, f := range m.Files {
		keys := m.Origin
		if f.Keys != nil {
			keys = *f.Keys
		}
		if m.Files[i].Keys = &keys; bytes.Equal(durable.EncodeJSON(keys), durable.EncodeJSON(o)) {
			m.Files[i].Keys = nil
		}
	}
	m.restate(func() { m.Origin = o })
}

// Mislabelled returns the sizes whose keys name another licence or base model than the README.
func (m Manifest) Mislabelled() (sizes []string) {
	terms := func(o export.Origin) [4]string {
		if names, ok := export.HubLicenses(o.License); ok { // another spelling is no other licence
			o.License = strings.Join(names, ",")
		}
		return [4]string{o.BaseModel, o.License, o.LicenseName, o.LicenseLink}
	}
	for _, f := range m.Files {
		if f.Keys != nil && terms(*f.Keys) != terms(m.Origin) {
			sizes = append(sizes, f.Size)
		}
	}
	return sizes
}

// Relabel replaces a size of the collection by a copy with the recipe's keys and the same tensors.
// The copy has another digest, so an upload sends all of it. progress is as in [Collection.Add].
func (c *Collection) Relabel(f File, progress func(done, total int64) error) error {
	if f.Recipe != c.digest() {
		return errors.New("it was made with different settings")
	}
	// A new digest must not vouch for a file that was damaged.
	if at := slices.IndexFunc(f.Parts, func(p Part) bool { return !c.intact(p) }); at >= 0 {
		return c.notOurs(f.Parts[at])
	}
	if err := c.CheckRoom(f.Bytes); err != nil {
		return err
	}
	return c.Add(f, c.path(f.Parts[0].Name), progress)
}

// notOurs returns the error for a file that has changed since it was written.
func (c *Collection) notOurs(p Part) error {
	return fmt.Errorf("%s is not the file that publish wrote: move it away, and name its size in --sizes to get it again", c.path(p.Name))
}

// frontMatter returns the head of the README.
func (m Manifest) frontMatter() []byte {
	if !slices.ContainsFunc(m.Extras, func(e Extra) bool { return e.Name == m.Origin.LicenseFile() }) {
		return m.Origin.Detached().FrontMatter()
	}
	return m.Origin.FrontMatter()
}
