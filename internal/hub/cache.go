package hub

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
)

// folder returns the name of the repository's folder in the cache.
func (f *fetch) folder() string { return "models--" + strings.ReplaceAll(f.ref.Repo(), "/", "--") }

// repoPath returns a path in the repository's folder.
func (f *fetch) repoPath(elements ...string) string {
	return filepath.Join(append([]string{f.cache, f.folder()}, elements...)...)
}

// snapshotPath returns the path of a file of a commit, or of the commit's folder if file is empty.
func (f *fetch) snapshotPath(commit, file string) string {
	return f.repoPath("snapshots", commit, filepath.FromSlash(file))
}

// lastCommit returns the commit that the reference names, if the cache knows it.
func (f *fetch) lastCommit() (string, bool) {
	if f.ref.Pinned() {
		return f.ref.Revision, true
	}
	b, err := os.ReadFile(f.repoPath("refs", filepath.FromSlash(f.ref.revision())))
	commit := strings.TrimSpace(string(b))
	return commit, err == nil && commitHash.MatchString(commit)
}

// storeCommit stores the commit of the reference's revision in the cache. Errors are ignored, so
// that a read-only cache can be used.
func (f *fetch) storeCommit(commit string) {
	if have, ok := f.lastCommit(); ok && have == commit {
		return
	}
	_ = durable.Write(f.repoPath("refs", filepath.FromSlash(f.ref.revision())), []byte(commit))
}

// storeAbsent stores in the cache which optional files a commit does not have, which shows that the
// cache has the commit completely.
func (f *fetch) storeAbsent(l listing) {
	for _, name := range extraFiles {
		path := f.repoPath(".no_exist", l.Commit, name)
		if l.has(name) || exists(path) {
			continue
		}
		if os.MkdirAll(filepath.Dir(path), 0o755) == nil {
			_ = os.WriteFile(path, nil, 0o644) // as in storeCommit
		}
	}
}

// cached returns the path of a commit if the cache has it: for a model in Hugging Face's layout at
// least the configuration and the weights and, if whole is set, all optional files that the
// repository is not known to lack.
func (f *fetch) cached(commit string, whole bool) (string, bool) {
	path := f.snapshotPath(commit, f.ref.File)
	if f.ref.File != "" {
		return path, !slices.ContainsFunc(fileParts(f.ref.File), func(name string) bool { return !exists(f.snapshotPath(commit, name)) })
	}
	names, _ := fs.Glob(os.DirFS(path), "*.safetensors") // the pattern is well-formed
	need, err := weightFiles(names, f.snapshotPath(commit, indexFile))
	if err != nil {
		return path, false
	}
	for _, name := range append(need, configFile) {
		if !exists(f.snapshotPath(commit, name)) {
			return path, false
		}
	}
	for _, name := range extraFiles {
		if whole && !exists(f.snapshotPath(commit, name)) && !exists(f.repoPath(".no_exist", commit, name)) {
			return path, false
		}
	}
	return path, true
}

// exists reports whether path is a file or a link to one.
func exists(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// linkBlob links a blob into a commit's folder: by a relative symbolic link or, if the file system
// does not support them, by a hard link or a copy.
func (f *fetch) linkBlob(commit, name, blob string) error {
	pointer := f.snapshotPath(commit, name)
	if exists(pointer) {
		return nil
	}
	dir := filepath.Dir(pointer)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	target, err := filepath.Rel(dir, blob)
	if err != nil {
		return err
	}
	if err := durable.Remove(pointer); err != nil && !errors.Is(err, fs.ErrNotExist) { // a dangling link
		return err
	}
	_ = f.symlink(target, pointer) // Only the result counts: Wine reports success and makes no link.
	if !exists(pointer) {
		if blob, err = filepath.EvalSymlinks(blob); err != nil {
			return err
		}
		_ = f.link(blob, pointer)
	}
	if exists(pointer) { // another process may have done it
		return nil
	}
	return durable.WriteFrom(pointer, func(w io.Writer) error {
		file, err := os.Open(blob)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = io.Copy(w, file)
		return err
	})
}
