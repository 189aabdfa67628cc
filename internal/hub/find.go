package hub

import (
	"net/url"
	"os"
	"slices"
	"strings"
)

// hosts are the names of the hub in addresses that people copy from a browser.
var hosts = []string{"huggingface.co", "www.huggingface.co", "hf.co"}

// Find returns the reference that [Parse] reads for a model as other tools take it: the address of
// its page or of a file, or owner/name if there is no such file or folder. Anything else is
// returned as it is.
func Find(s string) string {
	if ref, ok := fromAddress(s); ok {
		return ref
	}
	if _, err := os.Stat(s); err != nil && IsName(s) {
		return prefix + s
	}
	return s
}

// IsName reports whether s has the form owner/name, with a revision or without.
func IsName(s string) bool {
	if IsRef(s) || isGGUF(s) || !strings.Contains(s, "/") {
		return false
	}
	r, err := Parse(prefix + s)
	return err == nil && r.File == ""
}

// fromAddress reads an address of the hub, with or without its scheme: of a model, of a revision
// (/tree/REVISION) or of a file (/blob/REVISION/FILE, or /resolve/…).
func fromAddress(s string) (ref string, ok bool) {
	if !strings.Contains(s, "://") {
		s = "https://" + s
	}
	u, err := url.Parse(s)
	if err != nil {
		return "", false
	}
	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	if !slices.Contains(hosts, strings.ToLower(u.Host)) || parts[0] == "" {
		return "", false
	}
	isPart := func(part string) bool { return part == "tree" || part == "blob" || part == "resolve" }
	name := min(len(parts), 2)
	if name == 2 && isPart(parts[1]) { // of a model without an owner
		name = 1
	}
	ref = prefix + strings.Join(parts[:name], "/")
	if parts = parts[name:]; len(parts) > 1 && isPart(parts[0]) {
		revision := strings.Join(parts[1:], "/")
		if file := strings.TrimPrefix(revision, mainBranch+"/"); name == 2 && file != revision && isGGUF(file) {
			return ref + "/" + file, true
		}
		if revision != mainBranch {
			ref += "@" + revision
		}
	}
	return ref, true
}
