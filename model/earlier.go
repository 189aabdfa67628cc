package model

import "path/filepath"

// ForDigest returns the model that a stored run or bank knows by a digest, and reports whether
// these files hold that model. It is usually c itself. Earlier versions did not read an MTP head in
// a file of its own, so for their digest it is a view without the head. Closing either closes both.
func (c *Checkpoint) ForDigest(digest string) (*Checkpoint, bool) {
	if c.hasDigest(digest) {
		return c, true
	}
	if c.folder == nil || c.open() != nil {
		return nil, false
	}
	view, err := (&Checkpoint{ref: c.ref, folder: c.lend, glob: c.glob, mainFilesOnly: true}).readFolder()
	if err != nil {
		return nil, false
	}
	if !view.hasDigest(digest) {
		_ = view.Close() // opened for reading only
		return nil, false
	}
	view.close, view.closed = c.close, c.closed
	return view, true
}

func (c *Checkpoint) hasDigest(want string) bool {
	got, err := c.Digest()
	return err == nil && got == want
}

// lend is a [source] that shares the files which c has open. They stay open until c is closed.
func (c *Checkpoint) lend(name string) (*file, error) {
	for _, f := range c.files {
		if filepath.Base(f.name) == name {
			return &file{name: f.name, data: f.data, id: f.id}, nil
		}
	}
	return c.folder(name)
}
