package corpus

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/paretopress/paretopress/internal/hidden"
)

// found is a file that a part of --text names.
type found struct {
	path   string
	inside bool // of a folder
	size   int64
}

// Files returns the paths of the files that one part of --text names now: a file, the files below a
// directory, or those that match a pattern. It returns none if they cannot be listed.
func Files(part string) (paths []string) {
	files, _ := Latest.find(part) // Reading the text reports the error.
	for _, f := range files {
		paths = append(paths, f.path)
	}
	return paths
}

// find returns the files that a part of --text names: a file, all files below a folder, or all that
// match a pattern, in the order of their names. Hidden files and folders are left out. From
// [AsText] on symbolic links are followed, and what several paths lead to is taken once.
func (r Reading) find(name string) ([]found, error) {
	info, err := os.Stat(name)
	if err == nil && !info.IsDir() {
		return []found{{path: name, size: info.Size()}}, nil
	}
	w := walker{links: r >= AsText, skips: r.skips, seen: map[string]bool{}}
	roots := []string{name}
	if err != nil {
		if r >= AsRows && strings.Contains(name, "**") {
			files, e := w.below(name)
			if len(files) == 0 && e == nil {
				e = err
			}
			return files, e
		}
		if roots = r.match(name); len(roots) == 0 {
			return nil, err
		}
	}
	for _, root := range roots {
		if info, err = os.Lstat(root); err != nil {
			return nil, err
		}
		if err := w.walk(root, info.Mode().Type(), false); err != nil {
			return nil, err
		}
	}
	return w.files, nil
}

// skips reports whether a file of this name is read only if the user names it.
func (r Reading) skips(name string) bool {
	return strings.HasPrefix(name, ".") || r >= AsVisible && hidden.Is(name)
}

// match returns the paths that match a pattern without **. A bad pattern matches nothing. From
// [AsRows] on, * and ? leave out hidden files as in a shell, and {a,b} stands for a and for b.
func (r Reading) match(pattern string) []string {
	paths, _ := filepath.Glob(pattern)
	if r < AsRows {
		return paths
	}
	if len(paths) == 0 {
		paths, _ = doublestar.FilepathGlob(pattern)
	}
	names := strings.Split(filepath.ToSlash(filepath.Clean(pattern)), "/")
	return slices.DeleteFunc(paths, func(path string) bool {
		parts := strings.Split(filepath.ToSlash(path), "/")
		for i := 1; i <= min(len(parts), len(names)); i++ { // from the end: the beginnings may differ by ./
			if r.skips(parts[len(parts)-i]) && !r.skips(names[len(names)-i]) {
				return true
			}
		}
		return false
	})
}

// below returns the files that match a pattern in which ** stands for any number of folders, and
// those in folders that match it.
func (w *walker) below(pattern string) ([]found, error) {
	base, rest := doublestar.SplitPattern(filepath.ToSlash(filepath.Clean(pattern)))
	base = filepath.FromSlash(base)
	info, err := os.Lstat(base)
	if err != nil {
		return nil, err
	}
	if err := w.walk(base, info.Mode().Type(), false); err != nil {
		return nil, err
	}
	var files []found
	for _, f := range w.files {
		path, err := filepath.Rel(base, f.path)
		if err != nil {
			return nil, err
		}
		path = filepath.ToSlash(path)
		itself := doublestar.MatchUnvalidated(rest, path)
		if itself || doublestar.MatchUnvalidated(rest+"/**", path) {
			f.inside = !itself || strings.HasSuffix(rest, "**")
			files = append(files, f)
		}
	}
	return files, nil
}

// isMedia reports whether a file that is no text is a picture, a sound, a film or a font.
func isMedia(data []byte) bool {
	kind, _, _ := strings.Cut(http.DetectContentType(data), "/")
	return slices.Contains([]string{"image", "audio", "video", "font"}, kind)
}

// usualPattern returns a pattern for the most frequent file extension that a part of --text found,
// ignoring the extension of other, the file that is in the way. It returns "" if there is no other
// extension.
func usualPattern(name string, files []found, other found) string {
	count, most := map[string]int{}, ""
	for _, f := range files {
		ext := filepath.Ext(f.path)
		if ext == "" || ext == filepath.Ext(other.path) || hasExt(ext, ".svg", ".png", ".jpg", ".jpeg", ".gif") {
			continue
		}
		if count[ext]++; count[ext] > count[most] {
			most = ext
		}
	}
	if most == "" {
		return ""
	}
	if info, err := os.Stat(name); err != nil || !info.IsDir() {
		base, _ := doublestar.SplitPattern(filepath.ToSlash(name))
		name = filepath.FromSlash(base)
	}
	return filepath.Join(name, "**", "*"+most)
}

// walker collects files.
type walker struct {
	links bool
	skips func(name string) bool
	seen  map[string]bool // paths without links
	files []found
}

// walk adds the files at and below a path.
func (w *walker) walk(path string, kind fs.FileMode, inside bool) error {
	if kind == fs.ModeSymlink && !w.links {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		if _, e := os.Lstat(path); e == nil && kind == fs.ModeSymlink {
			return fmt.Errorf("%s is a broken symbolic link: %w", path, err)
		}
		return err
	}
	if w.links {
		real, err := filepath.EvalSymlinks(path)
		if err != nil {
			return err
		}
		if w.seen[real] {
			return nil
		}
		w.seen[real] = true
	}
	if info.Mode().IsRegular() {
		w.files = append(w.files, found{path, inside, info.Size()})
	}
	if !info.IsDir() {
		return nil
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if w.skips(e.Name()) {
			continue
		}
		err = errors.Join(err, w.walk(filepath.Join(path, e.Name()), e.Type(), true))
		if err != nil {
			return err
		}
	}
	return err
}
