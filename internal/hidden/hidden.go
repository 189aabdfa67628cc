// Package hidden lists directories as their owners see them, without the files that operating
// systems, file managers and file servers add.
//
// On exFAT and on network shares, macOS writes a binary "._x" beside every file x, so a match on
// the extension alone finds each file twice.
package hidden

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// LockPrefix begins the names of the files that stand for locks on a disk that has none.
const LockPrefix = ".held-"

var (
	// NFS, SMB and FUSE rename a file that is removed while it is open.
	junkPrefixes = []string{"._", ".nfs", ".smbdelete", ".fuse_hidden", LockPrefix}
	junkNames    = []string{".ds_store", "thumbs.db", "desktop.ini", "icon\r"}
	// These directories are at the root of a drive, in unpacked ZIP archives and on Synology's
	// file servers.
	systemDirs = []string{"$recycle.bin", "system volume information", "lost+found", "__macosx", "@eadir"}
)

// IsJunk reports whether a file of this name holds nobody's data, so that it need not be copied
// with its directory and may be removed with it. All such names are hidden.
func IsJunk(name string) bool {
	name = strings.ToLower(name)
	begins := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.Contains(junkNames, name) || slices.ContainsFunc(junkPrefixes, begins) ||
		strings.HasSuffix(name, ":zone.identifier") // WSL shows Windows' download marks as files.
}

// Is reports whether a file or directory of this name is hidden. The name has no separators.
func Is(name string) bool {
	if name == "." || name == ".." {
		return false
	}
	return strings.HasPrefix(name, ".") || IsJunk(name) || slices.Contains(systemDirs, strings.ToLower(name))
}

// ErrNotDir is the error of [ReadDir] for a file. syscall.ENOTDIR cannot serve, because on Windows
// it also means that the path does not exist.
var ErrNotDir = errors.New("not a directory")

// ReadDir is [os.ReadDir] without hidden entries. If dir is a file, the error wraps [ErrNotDir].
func ReadDir(dir string) ([]fs.DirEntry, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: ErrNotDir}
	}
	entries, err := os.ReadDir(dir)
	return without(entries, Is), err
}

// FS returns a view of fsys in which [fs.Glob] and [fs.WalkDir] find no hidden entries. They can
// still be opened by name.
func FS(fsys fs.FS) fs.FS { return filtered{fsys, Is} }

// WithoutJunk is like [FS], but leaves out only the entries for which [IsJunk] is true.
func WithoutJunk(fsys fs.FS) fs.FS { return filtered{fsys, IsJunk} }

type filtered struct {
	fs.FS
	skip func(name string) bool
}

func (f filtered) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(f.FS, name)
	return without(entries, f.skip), err
}

func (f filtered) Stat(name string) (fs.FileInfo, error)  { return fs.Stat(f.FS, name) }
func (f filtered) Lstat(name string) (fs.FileInfo, error) { return fs.Lstat(f.FS, name) }
func (f filtered) ReadLink(name string) (string, error)   { return fs.ReadLink(f.FS, name) }

func without(entries []fs.DirEntry, skip func(name string) bool) []fs.DirEntry {
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return skip(e.Name()) })
}
