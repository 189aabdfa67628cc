package collection

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/objective"
)

// version is the version of the manifest's format.
const version = 1

// Manifest is the content of paretopress.json: all that the README says, for programs.
type Manifest struct {
	Version int `json:"version"` // of this format: 1
	Recipe
	Repo    string  `json:"repo,omitempty"`    // owner/name that the README's commands download from; empty: they take local files
	Private bool    `json:"private,omitempty"` // that repository was private, so the next one must be
	Given   Given   `json:"given,omitzero"`
	Context Context `json:"context"`
	// Ollama is what Ollama needs for all sizes.
	Ollama start.Ollama `json:"ollama,omitzero"`
	Files  []File       `json:"files"`  // from the smallest to the largest
	Extras []Extra      `json:"extras"` // the importance file, an mmproj file, and the base's licence files

	// Batch lists the sizes of the run whose files are being added. After a crash the same run is
	// asked again, since another set of sizes would be another search.
	Batch []string `json:"batch,omitempty"`
	// Loose names files that are about to come or go. They are the collection's, but no part of it.
	Loose []string `json:"loose,omitempty"`
}

// Recipe is what the content of the files depends on. A file that was made by another recipe is
// made again, unless [Manifest.SetOrigin] or [Manifest.SetCommit] has made the difference.
type Recipe struct {
	Base     Base              `json:"base"`
	Origin   export.Origin     `json:"origin"`
	Pattern  Pattern           `json:"pattern"`
	Split    int64             `json:"split_bytes"`        // largest size of a file; 0: any
	Settings map[string]string `json:"settings,omitempty"` // flags of the run by name, paths without their folders
	Texts    string            `json:"texts,omitempty"`    // digest of the calibration text and the held-out text
}

// Base is the model that a collection is made from.
type Base struct {
	Name string `json:"name"` // see [ModelName]
	// Ref is the reference to a model of the hub as the user gave it, with a branch or none, or the
	// name of a local file or folder.
	Ref    string `json:"ref"`
	Commit string `json:"commit,omitempty"` // of a model of the hub
	Digest string `json:"sha256,omitempty"` // of a local model, as `paretopress model info` prints it
	// Template is a digest of a local folder's chat template and generation settings, which Digest
	// leaves out.
	Template string `json:"template,omitempty"`
	// Vocabulary is the digest of the model with its vocabulary pruned. Name then has a suffix.
	Vocabulary string `json:"vocabulary,omitempty"`
}

// Given is what the user has said of the base, in place of what its files say. Later commands need
// not repeat it.
type Given struct {
	BaseModel string `json:"base_model,omitempty"` // owner/name on the hub
	License   string `json:"license,omitempty"`    // as the hub names it; a list has commas

	LicenseName string `json:"license_name,omitempty"`
	LicenseLink string `json:"license_link,omitempty"`
}

// With returns what was given, after a later command has given more. The name and the link of a
// licence do not pass to another licence.
func (g Given) With(later Given) Given {
	if later.License != "" && later.License != cmp.Or(g.License, "other") {
		g.LicenseName, g.LicenseLink = "", ""
	}
	return Given{
		BaseModel: cmp.Or(later.BaseModel, g.BaseModel), License: cmp.Or(later.License, g.License),
		LicenseName: cmp.Or(later.LicenseName, g.LicenseName), LicenseLink: cmp.Or(later.LicenseLink, g.LicenseLink),
	}
}

// Over returns an origin with what was given.
func (g Given) Over(o export.Origin) export.Origin {
	if g.License != "" && g.License != o.License {
		if names, _ := export.HubLicenses(o.License); strings.Join(names, ",") != g.License { // not merely another spelling
			o.LicenseName, o.LicenseLink = "", ""
		}
		o.License, o.LicenseOnHub = g.License, false
	}
	o.LicenseName, o.LicenseLink = cmp.Or(g.LicenseName, o.LicenseName), cmp.Or(g.LicenseLink, o.LicenseLink)
	if o.License == "" && g.LicenseName+g.LicenseLink != "" {
		o.License = "other"
	}
	o.BaseModel = cmp.Or(g.BaseModel, o.BaseModel)
	return o
}

// Context is the context that the README's advice on memory assumes.
type Context struct {
	Tokens int    `json:"tokens"`
	Bytes  int64  `json:"bytes"` // that llama.cpp holds beside the weights: a cache in f16, and buffers
	Flags  string `json:"flags"` // of llama-server for it
}

// starts returns how a file is meant to be run with the context.
func (c Context) starts(path string) start.Model {
	return start.Model{Path: path, Cache: &jobs.Cache{Context: c.Tokens, Keys: "f16", Values: "f16"}}
}

// File is one size of the model.
type File struct {
	Size  string `json:"size"`  // a preset such as Q4_K_M, or a size such as 4.5GB
	Bytes int64  `json:"bytes"` // of all parts
	Parts []Part `json:"parts"` // one, unless it is split; runtimes are given the first

	Bits  float64          `json:"bits_per_weight"` // of the matrices
	Types map[string]int64 `json:"types"`           // bytes of the matrices by ggml's type

	KL      objective.Mean `json:"kl"`       // from the base on held-out text, nats per token
	SameTop float64        `json:"same_top"` // share of the positions with the base's most likely token
	Tokens  int64          `json:"tokens"`   // scored positions
	Window  int            `json:"window"`   // tokens of a window of the text
	// Answers is one sentence on how the file answers prompts beside the base; empty: not checked.
	Answers string `json:"answers,omitempty"`
	// Folded is set if scales are folded into its norms, so that adapters of the base do not fit.
	Folded bool `json:"folded,omitempty"`

	Search string `json:"search,omitempty"` // flags that limited the search, such as "--time 2h"; empty: the first file
	Recipe string `json:"recipe"`           // digest of the recipe that it was made by
	// Keys is what the keys inside the file say of the base, if that is not the recipe's origin.
	Keys *export.Origin `json:"keys,omitempty"`
}

// Part is a file on disk.
type Part struct {
	Name   string `json:"name"`
	Bytes  int64  `json:"bytes"`
	SHA256 string `json:"sha256"`
}

// Extra is a file that is not a model.
type Extra struct {
	Part
	Importance bool   `json:"importance,omitempty"` // it is an importance file of llama.cpp
	Recipe     string `json:"recipe"`               // as of a [File]
	Given      bool   `json:"given,omitempty"`      // a file of the user's, which no recipe made
	Projector  bool   `json:"mmproj,omitempty"`     // it is the model's part for pictures
}

// ReadManifest reads the manifest of a folder. If there is none, the error matches
// [fs.ErrNotExist].
func ReadManifest(folder string) (m Manifest, err error) {
	path := filepath.Join(folder, ManifestFile)
	if err := durable.ReadJSON(path, &m); err != nil {
		return m, err
	}
	if m.Version != version {
		return m, fmt.Errorf("%s has format version %d, this program reads %d", path, m.Version, version)
	}
	// These names are removed and uploaded, and the folder may be a download.
	if m.Pattern.Check() != nil || slices.ContainsFunc(m.Files, func(f File) bool { return len(f.Parts) == 0 }) ||
		slices.ContainsFunc(slices.Concat(m.Loose, m.Names(), m.Sizes()), func(name string) bool { return !plainName.MatchString(name) }) {
		return m, fmt.Errorf("%s lists file names that publish does not use: choose another directory", path)
	}
	return m, nil
}

// parts returns the files of all sizes, then the extras.
func (m Manifest) parts() (all []Part) {
	for _, f := range m.Files {
		all = append(all, f.Parts...)
	}
	for _, e := range m.Extras {
		all = append(all, e.Part)
	}
	return all
}

// Sizes returns the sizes that the collection has or is about to get.
func (m Manifest) Sizes() (sizes []string) {
	for _, f := range m.Files {
		sizes = append(sizes, f.Size)
	}
	return union(sizes, m.Batch)
}

// Missing returns the sizes that are to be made so that the collection has the wanted ones, and all
// its files follow its recipe. search is as in [File]; if it is not empty, wanted files that were
// searched otherwise are among them.
func (m Manifest) Missing(wanted []string, search string) []string {
	recipe := m.digest()
	return slices.DeleteFunc(union(wanted, m.Sizes()), func(size string) bool {
		return slices.ContainsFunc(m.Files, func(f File) bool {
			return f.Size == size && f.Recipe == recipe && (search == "" || f.Search == search || !slices.Contains(wanted, size))
		})
	})
}

// NextBatch returns the sizes to ask a run for, given those that are missing.
func (m Manifest) NextBatch(missing []string) []string {
	if len(union(m.Batch, missing)) == len(m.Batch) {
		return m.Batch
	}
	return missing
}

// HasImportance reports whether the collection has an importance file that follows its recipe.
func (m Manifest) HasImportance() bool {
	return slices.ContainsFunc(m.Extras, func(e Extra) bool { return e.Importance && e.Recipe == m.digest() })
}

// union returns a, followed by what b has more.
func union(a, b []string) []string {
	all := slices.Clone(a)
	for _, s := range b {
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// digest returns a short name of the recipe.
func (r Recipe) digest() string { return durable.Digest(durable.EncodeJSON(r))[:16] }

// Label returns the keys of the file of a size.
func (r Recipe) Label(size string) export.Label {
	l := export.Label{Name: r.Base.Name, Origin: r.Origin}
	if export.IsPreset(size) {
		l.Preset = size
	}
	return l
}

// Conflict returns an error, which names the flag, if a command with the given model and settings
// would replace the collection's files by mistake: a newer state of the same model is no conflict,
// but another model is, and so is a forgotten flag.
func (m Manifest) Conflict(ref string, settings map[string]string) error {
	if len(m.Files) == 0 {
		return nil
	}
	if withoutRevision(ref) != withoutRevision(m.Base.Ref) {
		return fmt.Errorf("--out: the directory holds a collection of %s: choose another directory, or replace it with --force", m.Base.Ref)
	}
	for _, name := range union(slices.Sorted(maps.Keys(settings)), slices.Sorted(maps.Keys(m.Settings))) {
		if was, now := m.Settings[name], settings[name]; was != now {
			return fmt.Errorf("--%s: the collection was made with %s, not %s: use the same value, or rebuild all sizes with --force",
				name, cmp.Or(was, "the default"), cmp.Or(now, "the default"))
		}
	}
	return nil
}

func withoutRevision(ref string) string {
	r, err := hub.Parse(ref)
	if err != nil {
		return ref
	}
	r.Revision = ""
	return r.String()
}
