package durable

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/hidden"
)

// listFile is the file in which a folder lists what [Install] wrote there, so that a later result
// replaces these files and leaves the user's own alone.
const listFile = ".paretopress.json"

// list is the content of listFile.
type list struct {
	Files map[string]string `json:"files"` // their digests by slash-separated name: see fileDigest
}

// Stage makes a temporary folder in which a result can be completed before it is moved to path. It
// lies in path if that is a folder, which may be a file system of its own, and beside it otherwise.
// Missing parent folders are created. discard removes the temporary folder, and these parents if
// nothing else has come into them.
func Stage(path string) (dir string, discard func(), err error) {
	at := filepath.Dir(path)
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		at = path
	}
	var made []string // the innermost first
	for p := at; p != filepath.Dir(p); p = filepath.Dir(p) {
		if _, err := os.Stat(p); err == nil {
			break
		}
		made = append(made, p)
	}
	discard = func() {
		if dir != "" {
			_ = RemoveAll(dir)
		}
		for _, p := range made {
			if os.Remove(p) != nil {
				break
			}
		}
	}
	if err = os.MkdirAll(at, 0o755); err == nil {
		dir, err = os.MkdirTemp(at, tempPrefix+"stage-*")
	}
	if err != nil {
		discard()
		return "", nil, err
	}
	return dir, discard, nil
}

// Install moves a complete folder, which lies below one that [Stage] made, to path, like [Merge],
// and lists its files there for [Installed].
func Install(from, path string, old []string) error {
	names, err := filesIn(from)
	if err != nil {
		return err
	}
	l := list{Files: map[string]string{}}
	for _, name := range names {
		if l.Files[filepath.ToSlash(name)], err = fileDigest(filepath.Join(from, name)); err != nil {
			return err
		}
	}
	if err := Write(filepath.Join(from, listFile), EncodeJSON(l)); err != nil {
		return err
	}
	return Merge(from, path, old)
}

// Installed returns the names, relative to folder, of the files that [Install] wrote there, without
// those that were changed since. If there are none, or no such folder, it returns none.
func Installed(folder string) ([]string, error) {
	var l list
	data, err := os.ReadFile(filepath.Join(folder, listFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, &l); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(folder, listFile), err)
	}
	names := []string{listFile}
	for name, digest := range l.Files {
		if name = filepath.FromSlash(name); !filepath.IsLocal(name) {
			continue
		}
		switch now, err := fileDigest(filepath.Join(folder, name)); {
		case err == nil && now == digest:
			names = append(names, name)
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	slices.Sort(names)
	return names, nil
}

// Merge moves all files of the folder from to the folder path, which need not exist, where they
// take the place of the files old, named relative to path. All others stay: if one of them has the
// name of a new file, the error matches fs.ErrExist. If Merge fails, path is as it was before.
func Merge(from, path string, old []string) (err error) {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return Move(from, path, false)
	}
	names, err := filesIn(from)
	if err != nil {
		return err
	}
	if err := Free(path, old, names...); err != nil {
		return err
	}
	away, err := os.MkdirTemp(path, tempPrefix+"replaced-*")
	if err != nil {
		return err
	}
	var moves [][2]string // from where to where
	move := func(from, to string) error {
		err := os.MkdirAll(filepath.Dir(to), 0o755)
		if err == nil {
			err = Rename(from, to)
		}
		if err == nil {
			moves = append(moves, [2]string{from, to})
		}
		return err
	}
	defer func() {
		if err != nil {
			for _, m := range slices.Backward(moves) {
				if undo := retry(func() error { return os.Rename(m[1], m[0]) }); undo != nil {
					err = fmt.Errorf("%w; %s has files that belong to %s: %w", err, away, path, undo)
					return
				}
			}
		}
		_ = RemoveAll(away)
		for _, name := range slices.Concat(old, names) {
			for dir := filepath.Dir(name); dir != "."; dir = filepath.Dir(dir) {
				_ = os.Remove(filepath.Join(path, dir)) // which fails if it has files
			}
		}
	}()
	// The list, whose name is the first, goes last and comes first: whenever this is interrupted,
	// it has all files that are not the user's.
	for _, name := range slices.Backward(old) {
		if vacant(filepath.Join(path, name)) == nil {
			continue
		}
		if err := move(filepath.Join(path, name), filepath.Join(away, name)); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := move(filepath.Join(from, name), filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return syncDir(path)
}

// Free returns an error that matches fs.ErrExist if a file in folder, other than those in old, has
// one of the given names, all relative to folder.
func Free(folder string, old []string, names ...string) error {
	for _, name := range names {
		if slices.Contains(old, name) {
			continue
		}
		if err := vacant(filepath.Join(folder, name)); err != nil {
			return err
		}
	}
	return nil
}

// filesIn returns the names of all files below a folder, relative to it, sorted. It leaves out
// junk: macOS moves "._x" by itself when x is moved.
func filesIn(folder string) (names []string, err error) {
	err = filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || hidden.IsJunk(d.Name()) {
			return err
		}
		name, err := filepath.Rel(folder, path)
		names = append(names, name)
		return err
	})
	slices.Sort(names)
	return names, err
}

// digestBytes is how much of a file fileDigest reads: all of one that people edit, and enough of
// weights to tell them from others of the same size.
const digestBytes = 1 << 20

// fileDigest returns the size of a file and the SHA-256 of its first megabyte.
func fileDigest(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	h := sha256.New()
	if _, err := io.Copy(h, io.LimitReader(f, digestBytes)); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d-%s", info.Size(), hex.EncodeToString(h.Sum(nil))), nil
}

// Covers returns the first of the given files and folders that path is, by whatever name, or that
// lies in the folder path, and "" if there is none. Empty names are left out. Links are followed.
func Covers(path string, files ...string) string {
	target, err := os.Stat(path)
	if err != nil {
		return "" // nothing is there
	}
	for _, file := range files {
		if file == "" {
			continue
		}
		named, err := filepath.Abs(file)
		if err != nil {
			continue
		}
		real, err := filepath.EvalSymlinks(named)
		if err != nil {
			continue
		}
		for _, p := range []string{named, real} {
			for {
				if info, err := os.Stat(p); err == nil && (os.SameFile(info, target) || sameButForCase(p, path)) {
					return file
				}
				if p == filepath.Dir(p) {
					break
				}
				p = filepath.Dir(p)
			}
		}
	}
	return ""
}

// sameButForCase reports whether two paths, which exist, are spellings of one name on a disk that
// ignores case. FUSE gives each spelling an inode number of its own.
func sameButForCase(a, b string) bool {
	b, err := filepath.Abs(b)
	if err != nil || !strings.EqualFold(a, b) {
		return false
	}
	for ; a != b && a != filepath.Dir(a); a, b = filepath.Dir(a), filepath.Dir(b) {
		names, _ := fs.Glob(os.DirFS(filepath.Dir(a)), "*") // The pattern is valid.
		one, other := filepath.Base(a), filepath.Base(b)
		if one != other && slices.Contains(names, one) && slices.Contains(names, other) {
			return false
		}
	}
	return true
}
