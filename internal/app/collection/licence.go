package collection

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/hub"
)

// Beside has the files that lie beside a model's weights. A model.Checkpoint is one.
type Beside interface {
	Glob(pattern string) []string
	ReadFile(name string) ([]byte, error)
}

// AddLicences adds the licence files that lie beside the base's weights, except where the user has
// given one of the same name, and drops those that the base no longer has.
func (c *Collection) AddLicences(base Beside) error {
	var names []string
	for _, pattern := range hub.LicenseFiles {
		for _, name := range base.Glob(pattern) {
			names = append(names, LicenceName(name))
			given := slices.ContainsFunc(c.Extras, func(e Extra) bool { return e.Given && e.Name == LicenceName(name) })
			if given || len(base.Glob(name+"/*")) > 0 { // a folder, such as LICENSES
				continue
			}
			data, err := base.ReadFile(name)
			if err == nil {
				err = c.addExtra(LicenceName(name), data, Extra{Recipe: c.digest()})
			}
			if err != nil {
				return err
			}
		}
	}
	for _, e := range slices.Clone(c.Extras) {
		if !e.Given && !e.Importance && !slices.Contains(names, e.Name) {
			c.drop(e.Name)
		}
	}
	return nil
}

// Replaces reports whether a file of the user's would take the place of one of the base's licence
// files that has another text.
func Replaces(base Beside, name string, data []byte) bool {
	own, err := base.ReadFile(LicenceName(name))
	return err == nil && !bytes.Equal(own, data)
}

// AddGivenLicence adds a licence file of the user's, which stays when the recipe changes.
func (c *Collection) AddGivenLicence(name string, data []byte) error {
	return c.addExtra(LicenceName(name), data, Extra{Given: true})
}

// ForgetGiven forgets all that the user has said of the base, for a collection of another model.
func (m *Manifest) ForgetGiven() {
	m.Given = Given{}
	for i := range m.Extras {
		m.Extras[i].Given = false // so that [Collection.Finish] removes it
	}
}

// LicenceName returns the name that a licence file has in a collection: its own in plain
// characters, or LICENSE if nobody would know it for a licence by that.
func LicenceName(name string) string {
	for _, pattern := range hub.LicenseFiles {
		if ok, _ := path.Match(pattern, name); ok { // the patterns are well-formed
			return strings.TrimRight(unplain.ReplaceAllString(name, "-"), "-")
		}
	}
	return "LICENSE"
}
