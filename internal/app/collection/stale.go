package collection

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/hub"
)

// Registry is a folder that remembers the collections of this machine, a file each.
type Registry string

// Entry is what a registry knows of a collection.
type Entry struct {
	Folder  string `json:"folder"`            // absolute
	Command string `json:"command,omitempty"` // for a shell: brings it up to date from any folder
	// Uploading is set from the beginning of an upload until it has succeeded.
	Uploading bool `json:"uploading,omitempty"`
}

// file returns the path, without an ending, of the files for the collection in an absolute folder.
func (r Registry) file(folder string) string {
	return filepath.Join(string(r), durable.Digest([]byte(folder))[:16])
}

// Lock reserves a collection for this process. If another has it, the error matches
// [durable.ErrLocked].
func (r Registry) Lock(folder string) (unlock func(), err error) {
	if err := os.MkdirAll(string(r), 0o755); err != nil {
		return nil, err
	}
	return durable.TryLock(r.file(folder) + ".lock")
}

// Note remembers a collection.
func (r Registry) Note(e Entry) error {
	return durable.Write(r.file(e.Folder)+".json", durable.EncodeJSON(e))
}

// Entry returns what is known of the collection in an absolute folder: at least the folder.
func (r Registry) Entry(folder string) (Entry, error) {
	e := Entry{Folder: folder}
	if err := durable.ReadJSON(r.file(folder)+".json", &e); !errors.Is(err, fs.ErrNotExist) {
		return e, err
	}
	return e, nil
}

// List returns the collections that are still where they were, sorted by folder.
func (r Registry) List() ([]Entry, error) {
	files, err := hidden.ReadDir(string(r))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all []Entry
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue
		}
		var e Entry
		if err := durable.ReadJSON(filepath.Join(string(r), f.Name()), &e); err != nil {
			return nil, err
		}
		if _, err := os.Stat(filepath.Join(e.Folder, ManifestFile)); !errors.Is(err, fs.ErrNotExist) {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(a.Folder, b.Folder) })
	return all, nil
}

// States of a collection beside its base.
const (
	Current    = "current"    // the base's branch is at the commit that it was made from
	Stale      = "stale"      // the branch has moved on
	Unfinished = "unfinished" // publish was stopped while it added or uploaded files
	Fixed      = "pinned"     // the base is a local model or a commit, so there is nothing to ask
	Unknown    = "unknown"    // the manifest or the hub's answer is missing
)

// Status is the state of a collection.
type Status struct {
	Entry
	State  string `json:"state"`
	Base   string `json:"base,omitempty"`
	Commit string `json:"commit,omitempty"` // that it was made from
	Latest string `json:"latest,omitempty"` // of the base's branch now
}

// Due reports whether the collection's command has work to do.
func (s Status) Due() bool { return s.State == Stale || s.State == Unfinished }

// Check asks the hub whether the base of a collection has a newer commit. With an error the state
// is [Unknown].
func Check(ctx context.Context, client *hub.Client, e Entry) (Status, error) {
	s := Status{Entry: e, State: Unknown}
	m, err := ReadManifest(e.Folder)
	if err != nil {
		return s, err
	}
	s.Base, s.Commit = m.Base.Ref, m.Base.Commit
	ref, err := hub.Parse(m.Base.Ref)
	follows := err == nil && !ref.Pinned()
	if follows {
		if s.Latest, err = client.Latest(ctx, ref); err != nil {
			return s, err
		}
	}
	switch {
	case follows && s.Latest != s.Commit:
		s.State = Stale
	case len(m.Batch) > 0 || e.Uploading:
		s.State = Unfinished
	case follows:
		s.State = Current
	default:
		s.State = Fixed
	}
	return s, nil
}
