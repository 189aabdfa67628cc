package machine

import (
	"path/filepath"
	"regexp"
	"strings"
)

var rooted = regexp.MustCompile(`^(?:/|[A-Za-z]:\\|\\\\)`)

// IsForeign reports whether a path is absolute on another kind of system, but not on this one. Jobs
// have such paths when their drive moves between Windows and Unix.
func IsForeign(path string) bool { return !filepath.IsAbs(path) && rooted.MatchString(path) }

// ToSlash is [filepath.ToSlash] for a path that may be foreign.
func ToSlash(path string) string {
	if IsForeign(path) {
		return strings.ReplaceAll(path, `\`, "/")
	}
	return filepath.ToSlash(path)
}
