// Package hubtest provides a small Hugging Face Hub on the local machine for tests.
package hubtest

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Server is a hub and, on another host, the content server that it redirects to for large files.
type Server struct {
	Hub, Content *httptest.Server
	Token        string // required token, set before the first request; empty: none
	Gated        bool   // access to files is denied to everyone; set before the first request
	PartBytes    int    // larger files are uploaded in parts of this size; 0: none is

	// Set before the first request:
	PrivateByDefault bool     // a repository that is created without a visibility is private
	Anonymous        bool     // what is not private can be read without a token, but not with a wrong one
	Licenses         []string // that a README's metadata may name; nil: any

	mu       sync.Mutex
	hook     Hook
	repos    map[string]map[string]map[string][]byte // files by repository, commit and name
	branches map[string]string                       // commits by repository and branch: owner/name@main
	requests []Request
	uploads
}

// Hook is called with a request before the server handles it, and reports whether it has answered.
type Hook func(w http.ResponseWriter, r *http.Request) bool

// SetHook sets the hook for the following requests; nil removes it.
func (s *Server) SetHook(f Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = f
}

// Request is a request that a server received.
type Request struct {
	Content bool // received by the content server
	Method  string
	Path    string
	Range   string
	Token   string
}

// String returns the method and the path.
func (r Request) String() string { return r.Method + " " + r.Path }

// New starts a hub and stops it when the test ends.
func New(t testing.TB) *Server {
	s := &Server{repos: map[string]map[string]map[string][]byte{}, branches: map[string]string{}}
	s.uploads = uploads{private: map[string]bool{}, objects: map[string][]byte{}, parts: map[string][]byte{}}
	s.Hub = httptest.NewServer(s.handler(false))
	s.Content = httptest.NewServer(s.handler(true))
	t.Cleanup(func() { s.Hub.Close(); s.Content.Close() })
	return s
}

// Commit puts files on the branch main of a repository and returns the commit. Files that end in
// .safetensors or .gguf are served as large files.
func (s *Server) Commit(repo string, files map[string]string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := sha1.New()
	content := map[string][]byte{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(h, "%s %s %d\n%s\n", repo, name, len(files[name]), files[name])
		content[name] = []byte(files[name])
	}
	commit := hex.EncodeToString(h.Sum(nil))
	if s.repos[repo] == nil {
		s.repos[repo] = map[string]map[string][]byte{}
	}
	s.repos[repo][commit] = content
	s.branches[repo+"@main"] = commit
	return commit
}

// Branch sets another branch or tag of a repository to a commit.
func (s *Server) Branch(repo, branch, commit string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.branches[repo+"@"+branch] = commit
}

// Env returns an environment with this hub as HF_ENDPOINT, home as HF_HOME, and more pairs of names
// and values.
func (s *Server) Env(home string, more ...string) func(string) string {
	env := map[string]string{"HF_ENDPOINT": s.Hub.URL, "HF_HOME": home}
	for i := 0; i+1 < len(more); i += 2 {
		env[more[i]] = more[i+1]
	}
	return func(name string) string { return env[name] }
}

// Requests returns the requests since the last call.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.requests
	s.requests = nil
	return r
}

// large reports whether a file is kept on the content server.
func large(name string) bool {
	return strings.HasSuffix(name, ".safetensors") || strings.HasSuffix(name, ".gguf")
}

// Tag returns the entity tag of a file, which is the name of its blob in the cache.
func Tag(name, content string) string {
	if large(name) {
		sum := sha256.Sum256([]byte(content))
		return hex.EncodeToString(sum[:])
	}
	sum := sha1.Sum(fmt.Appendf(nil, "blob %d\x00%s", len(content), content))
	return hex.EncodeToString(sum[:])
}

func (s *Server) handler(content bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		s.mu.Lock()
		s.requests = append(s.requests, Request{Content: content, Method: r.Method, Path: r.URL.EscapedPath(), Range: r.Header.Get("Range"), Token: token})
		hook := s.hook
		s.mu.Unlock()
		if hook != nil && hook(w, r) || s.store(w, r, content) {
			return
		}
		if !content && s.Token != "" && token != s.Token && (token != "" || !s.open(r)) {
			Refuse(w, http.StatusUnauthorized, "", "Invalid username or password.")
			return
		}
		parts := strings.Split(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
		for i, p := range parts {
			parts[i], _ = url.PathUnescape(p)
		}
		switch {
		case !content && r.Method == http.MethodPost:
			s.write(w, r, parts)
		case content && len(parts) > 3:
			s.serve(w, r, strings.Join(parts[:2], "/"), parts[2], strings.Join(parts[3:], "/"))
		case !content && len(parts) == 6 && parts[0] == "api" && parts[1] == "models" && parts[4] == "revision":
			s.list(w, parts[2]+"/"+parts[3], parts[5])
		case !content && len(parts) > 4 && parts[2] == "resolve":
			s.resolve(w, r, parts[0]+"/"+parts[1], parts[3], strings.Join(parts[4:], "/"))
		default:
			http.NotFound(w, r)
		}
	})
}

// open reports whether a request needs no token.
func (s *Server) open(r *http.Request) bool {
	parts := strings.Split(strings.TrimPrefix(r.URL.Path, "/api/models"), "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Anonymous && r.Method != http.MethodPost && len(parts) > 2 && !s.private[parts[1]+"/"+parts[2]]
}

// Refuse answers with an error in the hub's format.
func Refuse(w http.ResponseWriter, status int, code, message string) {
	if code != "" {
		w.Header().Set("X-Error-Code", code)
	}
	w.Header().Set("X-Error-Message", message)
	w.WriteHeader(status)
}

// find returns the files of a revision.
func (s *Server) find(repo, revision string) (commit string, files map[string][]byte, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	commit = revision
	if c := s.branches[repo+"@"+revision]; c != "" {
		commit = c
	}
	return commit, s.repos[repo][commit], s.repos[repo] != nil
}

// list answers with the files of a revision.
func (s *Server) list(w http.ResponseWriter, repo, revision string) {
	commit, files, known := s.find(repo, revision)
	switch {
	case !known:
		Refuse(w, http.StatusNotFound, "RepoNotFound", "Repository not found")
		return
	case files == nil:
		Refuse(w, http.StatusNotFound, "RevisionNotFound", "Invalid rev id: "+revision)
		return
	}
	type sibling struct {
		Name string `json:"rfilename"`
	}
	var siblings []sibling
	for _, name := range slices.Sorted(maps.Keys(files)) {
		siblings = append(siblings, sibling{name})
	}
	s.mu.Lock()
	private := s.private[repo]
	s.mu.Unlock()
	encode(w, map[string]any{"id": repo, "sha": commit, "private": private, "siblings": siblings})
}

// resolve answers with a small file, or with a redirect to a large one.
func (s *Server) resolve(w http.ResponseWriter, r *http.Request, repo, revision, name string) {
	commit, files, _ := s.find(repo, revision)
	data, ok := files[name]
	w.Header().Set("X-Repo-Commit", commit)
	switch {
	case !ok:
		Refuse(w, http.StatusNotFound, "EntryNotFound", "Entry not found")
	case s.Gated:
		Refuse(w, http.StatusForbidden, "GatedRepo", "Access to model "+repo+" is restricted")
	case large(name):
		w.Header().Set("X-Linked-Etag", `"`+Tag(name, string(data))+`"`)
		w.Header().Set("X-Linked-Size", fmt.Sprint(len(data)))
		http.Redirect(w, r, s.Content.URL+"/"+repo+"/"+commit+"/"+name+"?signature=secret", http.StatusFound)
	default:
		s.serve(w, r, repo, revision, name)
	}
}

// serve sends a file or the requested range of it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, repo, revision, name string) {
	_, files, _ := s.find(repo, revision)
	data, ok := files[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("ETag", `"`+Tag(name, string(data))+`"`)
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(string(data)))
}
