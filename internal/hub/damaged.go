package hub

import (
	"encoding/hex"
	"io"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
)

// dropDamaged removes the files of a model whose contents do not have the hash that names them in
// the cache, and reports whether there were any. Files that are not links to such names pass.
func (f *fetch) dropDamaged(m Model) (dropped bool, err error) {
	var paths []string
	if f.ref.File == "" {
		entries, err := hidden.ReadDir(m.Path)
		if err != nil {
			return false, err
		}
		for _, e := range entries {
			paths = append(paths, filepath.Join(m.Path, e.Name()))
		}
	} else {
		for _, name := range fileParts(f.ref.File) {
			paths = append(paths, f.snapshotPath(m.Ref.Revision, name))
		}
	}
	for _, path := range paths {
		target, notLink := os.Readlink(path)
		if notLink != nil || !exists(path) {
			continue
		}
		f.report(Progress{File: filepath.Base(path), Note: "verifying the cache"})
		whole, err := hashesTo(path, filepath.Base(target))
		if err == nil && !whole {
			dropped, err = true, durable.Remove(f.repoPath("blobs", filepath.Base(target)))
		}
		if err != nil {
			return dropped, err
		}
	}
	return dropped, nil
}

// hashesTo reports whether a file has the hash that is its tag. It is true if that is no hash.
func hashesTo(path, tag string) (bool, error) {
	file, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // opened for reading only
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	hashes := hashesFor(tag, info.Size())
	for _, h := range hashes {
		if _, err := io.Copy(h, io.NewSectionReader(file, 0, info.Size())); err != nil || hex.EncodeToString(h.Sum(nil)) == tag {
			return true, err
		}
	}
	return len(hashes) == 0, nil
}
