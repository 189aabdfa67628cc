package hub

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("o/here", 0o755); err != nil {
		t.Fatal(err)
	}
	for s, want := range map[string]string{
		"o/n": "hf:o/n", "o/n@v1": "hf:o/n@v1", "o/here": "o/here", "./o/n": "./o/n", "o/n.gguf": "o/n.gguf", "o/n/model": "o/n/model", "builtin": "builtin", "": "", "hf:o/n": "hf:o/n", "/o/n": "/o/n",
		"https://huggingface.co/o/n":                            "hf:o/n",
		"huggingface.co/o/n/":                                   "hf:o/n",
		"https://hf.co/o/n/tree/v1":                             "hf:o/n@v1",
		"https://huggingface.co/o/n/tree/main":                  "hf:o/n",
		"https://huggingface.co/o/n/blob/main/q4/x.gguf":        "hf:o/n/q4/x.gguf",
		"https://huggingface.co/o/n/resolve/v1/x.gguf?download": "hf:o/n@v1/x.gguf",
		"https://huggingface.co/gpt2":                           "hf:gpt2",
		"https://huggingface.co/gpt2/tree/v1":                   "hf:gpt2@v1",
		"https://huggingface.co/gpt2/blob/main/x.gguf":          "hf:gpt2@main/x.gguf",
		"https://huggingface.co":                                "https://huggingface.co",
		"gpt2":                                                  "gpt2",
		"https://example.org/o/n":                               "https://example.org/o/n",
	} {
		if got := Find(s); got != want {
			t.Errorf("%q is %q, want %q", s, got, want)
		}
	}
}

// The hub sends the requests for its first models, which had no owners, to where they are now. The
// cache keeps them by the name that was asked for, as its Python client does.
func TestFetchWithoutOwner(t *testing.T) {
	w, commit := newTestHub(t)
	w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
		for old, now := range map[string]string{"/api/models/old/": "/api/models/o/n/", "/old/": "/o/n/"} {
			if rest, ok := strings.CutPrefix(r.URL.Path, old); ok {
				http.Redirect(rw, r, now+rest, http.StatusTemporaryRedirect)
				return true
			}
		}
		return false
	})
	m := w.fetch(t, "hf:old")
	if want := "hf:old@" + commit; m.Ref.String() != want || read(t, filepath.Join(m.Path, "model.safetensors")) != weights {
		t.Errorf("%s in %s, want %s", m.Ref, m.Path, want)
	}
	if folder := filepath.Join(w.home, "hub", "models--old"); !strings.HasPrefix(m.Path, folder) {
		t.Errorf("the model is in %s, not below %s", m.Path, folder)
	}
	_, err := w.Fetch(t.Context(), parse(t, "hf:none"), nil)
	wantError(t, err, true, "none", "no such repository")
}

// A model that nothing here can read costs its config.json and its card, not its weights.
func TestCheckConfig(t *testing.T) {
	w, _ := newTestHub(t)
	refused := errors.New("no such architecture")
	w.CheckConfig = func(config []byte) error {
		if string(config) != smallModel()["config.json"] {
			t.Errorf("config.json is %q", config)
		}
		return refused
	}
	_, err := w.Fetch(t.Context(), parse(t, "hf:o/n"), nil)
	wantError(t, err, true, "o/n", "config.json", "no such architecture")
	if !errors.Is(err, refused) {
		t.Errorf("%v does not match its cause", err)
	}
	if got := tree(t, w.repo("snapshots")); len(got) != 2 {
		t.Errorf("downloaded %q", got)
	}
}

// All parts of a GGUF model are fetched, whichever is named.
func TestFetchParts(t *testing.T) {
	w, _ := newTestHub(t)
	files := map[string]string{"q4/m-00001-of-00003.gguf": "one", "q4/m-00002-of-00003.gguf": "two", "q4/m-00003-of-00003.gguf": "three", "other.gguf": "x"}
	w.Commit("o/n", files)
	m := w.fetch(t, "hf:o/n/q4/m-00002-of-00003.gguf")
	if got := tree(t, filepath.Dir(m.Path)); len(got) != 3 || read(t, m.Path) != "two" {
		t.Errorf("fetched %q, of which %s", got, m.Path)
	}
	if err := os.Remove(filepath.Join(filepath.Dir(m.Path), "m-00003-of-00003.gguf")); err != nil {
		t.Fatal(err)
	}
	if m = w.fetch(t, m.Ref.String()); len(tree(t, filepath.Dir(m.Path))) != 3 {
		t.Error("a missing part was not noticed")
	}
	delete(files, "q4/m-00003-of-00003.gguf")
	w.Commit("o/n", files)
	_, err := w.Fetch(t.Context(), parse(t, "hf:o/n/q4/m-00001-of-00003.gguf"), nil)
	wantError(t, err, true, "not the part q4/m-00003-of-00003.gguf")
}

// What a model has beside its weights comes with it.
func TestFetchBeside(t *testing.T) {
	w, _ := newTestHub(t)
	files := map[string]string{"config.json": "{}", "model.safetensors": "w", "vocab.json": "{}", "merges.txt": "", "LICENSE": "l", "USE_POLICY.md": "u",
		"chat_template.jinja": "c", "additional_chat_templates/rag.jinja": "r", "images/README.md": "no"}
	w.Commit("o/n", files)
	got := tree(t, w.fetch(t, "hf:o/n").Path)
	if !slices.Contains(got, "additional_chat_templates/rag.jinja") || len(got) != len(files)-1 {
		t.Errorf("fetched %q", got)
	}
}

// A token that has expired is no reason to refuse what is in the cache.
func TestExpiredToken(t *testing.T) {
	w, commit := newTestHub(t, "HF_TOKEN", "hf_old")
	w.fetch(t, "hf:o/n")
	w.Token = "hf_new"
	m := w.fetch(t, "hf:o/n")
	if m.Ref.Revision != commit || m.Offline == nil || !strings.Contains(m.Offline.Error(), "HF_TOKEN") {
		t.Errorf("%+v", m)
	}
}

func TestDisabledToken(t *testing.T) {
	w, _ := newTestHub(t, "HF_TOKEN", "hf_x", "HF_HUB_DISABLE_IMPLICIT_TOKEN", "1")
	w.fetch(t, "hf:o/n")
	for _, r := range w.Requests() {
		if r.Token != "" {
			t.Errorf("%s with token %q", r, r.Token)
		}
	}
}

// A mirror may send everything to the hub.
func TestRedirectingMirror(t *testing.T) {
	for _, status := range []int{http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect} {
		w, commit := newTestHub(t)
		mirror := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			http.Redirect(rw, r, w.Hub.URL+r.URL.RequestURI(), status)
		}))
		defer mirror.Close()
		w.Client = w.another("HF_ENDPOINT", mirror.URL)
		if m := w.fetch(t, "hf:o/n"); m.Ref.Revision != commit || read(t, filepath.Join(m.Path, "model.safetensors")) != weights {
			t.Errorf("%d: %+v", status, m)
		}
		_, err := w.Fetch(t.Context(), parse(t, "hf:o/none"), nil)
		wantError(t, err, true, "no such repository")
	}
}

// Repositories may have commits and small files with hashes of 64 digits.
func TestLongHashes(t *testing.T) {
	content := "{}"
	for _, hashed := range []string{content, "blob 2\x00" + content} {
		sum := sha256.Sum256([]byte(hashed))
		b := blob{etag: hex.EncodeToString(sum[:]), size: int64(len(content)), path: filepath.Join(t.TempDir(), "b")}
		p, err := openPart(b, (*os.File).Write)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = p.Close() }()
		if _, err := p.Write([]byte(content)); err != nil || p.sum() != b.etag {
			t.Errorf("the hash is %s, %v, want %s", p.sum(), err, b.etag)
		}
	}
	if r := parse(t, "hf:o/n@"+strings.Repeat("0a", 32)); !commitHash.MatchString(r.Revision) {
		t.Errorf("%s is no commit", r.Revision)
	}
}

// TestHold checks that a client that holds weights back says what there is to download, also of a model
// in several parts, and that one which has them is not held up.
func TestHold(t *testing.T) {
	w, commit := newTestHub(t)
	w.Hold = true
	held := func(ref, config string, bytes int) Ref {
		t.Helper()
		var l *Lacking
		if _, err := w.Fetch(t.Context(), parse(t, ref), nil); !errors.As(err, &l) {
			t.Fatalf("error %v", err)
		}
		if string(l.Config) != config || l.Bytes != int64(bytes) || !strings.HasPrefix(w.repo(), l.Folder) {
			t.Errorf("%d bytes are left for %s, with the configuration %s; want %d", l.Bytes, l.Folder, l.Config, bytes)
		}
		return l.Ref
	}
	if got := held("hf:o/n", smallModel()["config.json"], len(weights)); got.Revision != commit {
		t.Errorf("the revision is %s, want %s", got.Revision, commit)
	}
	if got := tree(t, w.repo("snapshots")); len(got) != 1 {
		t.Errorf("downloaded %q", got)
	}
	w.Commit("o/parts", map[string]string{"config.json": "{}", "a.safetensors": "one", "b.safetensors": "three",
		"model.safetensors.index.json": `{"weight_map":{"x":"a.safetensors","y":"b.safetensors","z":"a.safetensors"}}`})
	held("hf:o/parts", "{}", len("one")+len("three"))

	w.Hold = false
	w.fetch(t, "hf:o/n")
	w.Hold = true
	if m := w.fetch(t, "hf:o/n"); m.Ref.Revision != commit {
		t.Errorf("fetched %s", m.Ref)
	}
}
