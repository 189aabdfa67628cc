package model

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/blobsum"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
)

// errEmpty is the error of an empty file, which some files beside a model may be.
var errEmpty = fault.Malformed("the file is empty")

// pointer begins the files that stand for large ones in a repository that was cloned without Git
// LFS.
const pointer = "version https://git-lfs.github.com/spec/"

// brokenLink returns an error if the cause of err is that path is a symbolic link to nothing. Such
// a file must not pass for an absent one: a folder that was copied out of the hub's cache without
// the targets of its links would silently lose its optional files.
func brokenLink(path string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	target, err := os.Readlink(path)
	if err != nil {
		return nil
	}
	return advise(fault.Malformed("%s is a broken symbolic link (%s)", path, target), "copy the model again with the files behind its links (cp -rL), or download it again")
}

// mapFile maps a regular file of at least one byte. Its errors name the file.
func mapFile(path string) (*file, error) {
	f, err := os.Open(path)
	if link := brokenLink(path, err); link != nil {
		return nil, link
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: not a regular file", path)
	}
	size := info.Size()
	if size == 0 {
		return nil, fmt.Errorf("%s: %w", path, errEmpty)
	}
	if size != int64(int(size)) {
		return nil, fmt.Errorf("%s: %d bytes do not fit this machine's address space", path, size)
	}
	data, free, err := machine.Map(f, int(size))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if bytes.HasPrefix(data, []byte(pointer)) {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, advise(fault.Malformed("the file is only a Git LFS pointer"), "run git lfs pull in its directory")), free())
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, errors.Join(err, free())
	}
	id := fmt.Sprintf("%s\x00%d\x00%d", abs, size, info.ModTime().UnixNano())
	if sum := blobsum.Lookup(abs, info); sum != "" {
		sums.Store(id, sum)
	}
	return &file{name: path, data: data, id: id, free: free}, nil
}
