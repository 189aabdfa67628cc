package hub

import (
	"cmp"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// prefix begins every reference to a model of the hub.
const prefix = "hf:"

// mainBranch is the default revision.
const mainBranch = "main"

// Ref names a model of the hub.
type Ref struct {
	Owner, Name string // without an owner: one of the hub's oldest models, such as gpt2
	Revision    string // branch, tag or commit; empty: the branch main
	File        string // GGUF file, a slash-separated path in the repository; empty: the model in Hugging Face's layout
}

var (
	repoPart     = regexp.MustCompile(`^[A-Za-z0-9_]([A-Za-z0-9._-]*[A-Za-z0-9_])?$`)
	revisionPart = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._+-]*$`)
	commitHash   = regexp.MustCompile(`^([0-9a-f]{40}|[0-9a-f]{64})$`)
)

// maxPartLength is the maximum length of an owner or a name on the hub.
const maxPartLength = 96

// IsRef reports whether a model reference names a model of the hub, even if it is malformed.
func IsRef(s string) bool { return strings.HasPrefix(s, prefix) }

// Parse reads hf:owner/name, hf:owner/name@revision, hf:owner/name/file.gguf or
// hf:owner/name@revision/file.gguf. A revision may contain slashes; with a file only refs/pr/N may.
// The first models of the hub had no owners, and hf:gpt2 or hf:gpt2@revision still leads to them. The
// error matches [ErrPermanent].
func Parse(s string) (Ref, error) {
	bad := func(format string, args ...any) (Ref, error) {
		return Ref{}, permanentf("hub: %q: %s; name a model on the Hub as hf:owner/name, "+
			"hf:owner/name@revision or hf:owner/name/file.gguf",
			s, fmt.Sprintf(format, args...))
	}
	rest, ok := strings.CutPrefix(s, prefix)
	if !ok {
		return bad("it does not begin with %s", prefix)
	}
	var r Ref
	var names []string
	if i := strings.IndexAny(rest, "/@"); i >= 0 && rest[i] == '/' {
		r.Owner, rest = rest[:i], rest[i+1:]
		names = append(names, r.Owner)
	}
	r.Name = rest
	if i := strings.IndexAny(rest, "@/"); i >= 0 {
		r.Name = rest[:i]
		if rest[i] == '/' {
			r.File = rest[i+1:]
		} else {
			r.Revision, r.File = cutRevision(rest[i+1:])
		}
		if r.Revision+r.File == "" {
			return bad("nothing follows the %q", rest[i])
		}
	}
	for _, part := range append(names, r.Name) {
		if len(part) > maxPartLength || !repoPart.MatchString(part) || strings.Contains(part, "--") || strings.Contains(part, "..") || strings.HasSuffix(part, ".git") {
			return bad("%q is not a name that the Hub allows", part)
		}
	}
	for part := range strings.SplitSeq(r.Revision, "/") {
		if r.Revision != "" && !revisionPart.MatchString(part) {
			return bad("%q is not a revision", r.Revision)
		}
	}
	if r.File != "" && (!isGGUF(r.File) || !isLocal(r.File)) {
		return bad("%q is not the name of a .gguf file", r.File)
	}
	return r, nil
}

// cutRevision splits the part of a reference after the @.
func cutRevision(s string) (revision, file string) {
	if !isGGUF(s) {
		return s, ""
	}
	n := 1
	if strings.HasPrefix(s, "refs/pr/") {
		n = 3
	}
	parts := strings.Split(s, "/")
	n = min(n, len(parts))
	return strings.Join(parts[:n], "/"), strings.Join(parts[n:], "/")
}

func isGGUF(name string) bool { return strings.HasSuffix(strings.ToLower(name), ".gguf") }

// isLocal reports whether name is a valid path below a folder on every operating system.
func isLocal(name string) bool {
	odd := strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == '\\' || r == ':' || r == 0x7f })
	return !odd && path.Clean(name) == name && filepath.IsLocal(filepath.FromSlash(name))
}

// String returns the reference as [Parse] reads it.
func (r Ref) String() string {
	s := prefix + r.Repo()
	if r.Revision != "" {
		s += "@" + r.Revision
	}
	if r.File != "" {
		s += "/" + r.File
	}
	return s
}

// Repo returns the repository's id, by which other tools know the model: owner/name.
func (r Ref) Repo() string { return strings.TrimPrefix(r.Owner+"/"+r.Name, "/") }

// Pinned reports whether the reference names a commit, which never changes.
func (r Ref) Pinned() bool { return commitHash.MatchString(r.Revision) }

// revision returns the revision, or main if the reference has none.
func (r Ref) revision() string { return cmp.Or(r.Revision, mainBranch) }
