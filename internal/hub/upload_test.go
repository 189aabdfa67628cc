package hub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

const (
	writeToken = "hf_write"
	partBytes  = 25_000 // weights has 12 such parts, so that 10 sorts before 2 as text
)

var destination = Ref{Owner: "me", Name: "n-GGUF"}

// uploadHub returns a hub that wants a token, and files for it: one that goes in parts, one that
// goes in one piece, and one that goes into the commit.
func uploadHub(t *testing.T) (*testHub, []File) {
	t.Helper()
	w, _ := newTestHub(t, "HF_TOKEN", writeToken)
	w.Token, w.PartBytes = writeToken, partBytes
	dir := t.TempDir()
	var files []File
	for _, f := range [][2]string{{"big.gguf", weights}, {"small.gguf", weights[:1000]}, {"README.md", "# card"}} {
		files = append(files, File{Name: f[0], Path: filepath.Join(dir, f[0])})
		rewriteFile(t, files[len(files)-1], f[1])
	}
	return w, files
}

func rewriteFile(t *testing.T, f File, content string) {
	t.Helper()
	if err := os.WriteFile(f.Path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (w *testHub) upload(ctx context.Context, files []File) (Uploaded, error) {
	d, err := w.OpenDestination(ctx, destination, "")
	if err != nil {
		return Uploaded{}, err
	}
	return d.Upload(ctx, files, "Add files", nil)
}

// mustUpload uploads files, and checks that the repository has them afterwards and that only the
// hub has seen the token.
func (w *testHub) mustUpload(t *testing.T, files []File) Uploaded {
	t.Helper()
	out, err := w.upload(t.Context(), files)
	if err != nil {
		t.Fatal(err)
	}
	there := w.Files(destination.Repo())
	for _, f := range files {
		if want, err := os.ReadFile(f.Path); err != nil || there[f.Name] != string(want) {
			t.Errorf("the hub has %d bytes as %s, want %d: %v", len(there[f.Name]), f.Name, len(want), err)
		}
	}
	for _, r := range w.Requests() {
		if r.Content && r.Token != "" {
			t.Errorf("the content server got the token with %v", r)
		}
	}
	return out
}

func TestUploadSendsOnlyWhatTheHubLacks(t *testing.T) {
	w, files := uploadHub(t)
	large := int64(len(weights) + 1000)
	if out := w.mustUpload(t, files); out.Commit == "" || len(out.Changed) != 3 || out.Bytes != large+6 || w.Received() != large {
		t.Errorf("first upload: %+v", out)
	}
	if out := w.mustUpload(t, files); out.Commit != "" || len(out.Changed) != 0 || w.Received() != 0 {
		t.Errorf("the same files again: %+v", out)
	}
	rewriteFile(t, files[2], "# new card")
	files[0].Name = "renamed.gguf"
	if out := w.mustUpload(t, files); !slices.Equal(out.Changed, []string{"renamed.gguf", "README.md"}) || out.Bytes != 10 || w.Received() != 0 {
		t.Errorf("a new card and a new name: %+v", out)
	}
	if w.Files(destination.Repo())["big.gguf"] == "" {
		t.Error("the upload has removed a file")
	}
}

// TestUploadSurvivesCutConnections cuts every kind of request once, and more parts than an upload
// has tries.
func TestUploadSurvivesCutConnections(t *testing.T) {
	w, files := uploadHub(t)
	seen := make(chan map[string]bool, 1)
	seen <- map[string]bool{}
	w.SetHook(func(_ http.ResponseWriter, r *http.Request) bool {
		all := <-seen
		again := all[r.URL.String()]
		all[r.URL.String()] = true
		seen <- all
		if !again {
			_, _ = io.CopyN(io.Discard, r.Body, 10)
			panic(http.ErrAbortHandler)
		}
		return false
	})
	w.mustUpload(t, files)
	if got := w.Received(); got != int64(len(weights)+1000) {
		t.Errorf("%d bytes have arrived: parts were sent twice", got)
	}
}

func TestUploadGoesOnAfterAFailure(t *testing.T) {
	w, files := uploadHub(t)
	w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
		down := r.Method == http.MethodPut && !r.URL.Query().Has("part")
		if down {
			rw.WriteHeader(http.StatusServiceUnavailable)
		}
		return down
	})
	_, err := w.upload(t.Context(), files)
	if !errors.Is(err, ErrTemporary) || !strings.Contains(err.Error(), "small.gguf") || strings.Contains(err.Error(), "secret") {
		t.Fatalf("error %v", err)
	}
	if there := w.Files(destination.Repo()); len(there) != 1 {
		t.Errorf("readers see %d files of an unfinished upload", len(there))
	}
	w.SetHook(nil)
	w.Received()
	if w.mustUpload(t, files); w.Received() != 1000 {
		t.Error("the file that had arrived was sent again")
	}
}

func TestUploadRenewsExpiredAddresses(t *testing.T) {
	for _, expiries := range []int32{1, 1000} {
		w, files := uploadHub(t)
		var refused atomic.Int32
		w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
			expired := r.URL.Query().Get("part") == "3" && refused.Add(1) <= expiries
			if expired {
				rw.WriteHeader(http.StatusForbidden)
			}
			return expired
		})
		if _, err := w.upload(t.Context(), files); (err == nil) != (expiries == 1) || refused.Load() > maxTries {
			t.Errorf("%d expiries: %d tries, error %v", expiries, refused.Load(), err)
		}
	}
}

func TestUploadLeavesAStalledServer(t *testing.T) {
	w, files := uploadHub(t)
	w.stall = 200 * time.Millisecond
	var stalled atomic.Bool
	w.SetHook(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut || stalled.Swap(true) {
			return false
		}
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		return true
	})
	began := time.Now()
	if w.mustUpload(t, files); time.Since(began) > 30*time.Second {
		t.Errorf("the upload has waited for %v", time.Since(began))
	}
}

// TestUploadKeepsTheTokenAtTheHub lets the hub send every request that it can to its content
// server.
func TestUploadKeepsTheTokenAtTheHub(t *testing.T) {
	w, files := uploadHub(t)
	files = files[1:2]
	id := hubtest.Tag(files[0].Name, weights[:1000])
	var elsewhere atomic.Int32
	w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
		switch {
		case strings.HasSuffix(r.URL.Path, "/batch"):
			http.Redirect(rw, r, w.Content.URL+"/moved", http.StatusTemporaryRedirect)
		case r.URL.Path == "/moved":
			elsewhere.Add(1)
			_, _ = fmt.Fprintf(rw, `{"objects":[{"oid":%q,"actions":{"upload":{"href":"%s/upload?oid=%[1]s"},"verify":{"href":"%[2]s/verify"}}}]}`, id, w.Content.URL)
		case r.URL.Path == "/verify":
			elsewhere.Add(1)
		default:
			return false
		}
		return true
	})
	if w.mustUpload(t, files); elsewhere.Load() != 2 {
		t.Errorf("%d requests went to the content server, want 2", elsewhere.Load())
	}
}

func TestUploadRefusals(t *testing.T) {
	on := func(suffix string, status int, body string) func(*testHub, []File) {
		return func(w *testHub, _ []File) {
			w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
				if !strings.HasSuffix(r.URL.Path, suffix) {
					return false
				}
				rw.WriteHeader(status)
				_, _ = io.WriteString(rw, body)
				return true
			})
		}
	}
	batch := func(rest string) func(*testHub, []File) {
		return on("/batch", http.StatusOK, fmt.Sprintf(`{"objects":[{"oid":%q,%s}]}`, hubtest.Tag("big.gguf", weights), rest))
	}
	for _, c := range []struct {
		want    string
		prepare func(*testHub, []File)
	}{
		{"set HF_TOKEN", func(w *testHub, _ []File) { w.Client = w.another() }},
		{"HF_HUB_OFFLINE", func(w *testHub, _ []File) { w.Client = w.another("HF_TOKEN", writeToken, "HF_HUB_OFFLINE", "1") }},
		{"HF_TOKEN is not accepted", func(w *testHub, _ []File) { w.Client = w.another("HF_TOKEN", "hf_old") }},
		{"(no rights here): check the owner's name", on("/create", http.StatusForbidden, `{"error":"no rights here"}`)},
		{"may write there", on("/preupload/main", http.StatusForbidden, "")},
		{"gives no JSON", on("/preupload/main", http.StatusOK, "<html>")},
		{"how to upload README.md", on("/preupload/main", http.StatusOK, "{}")},
		{"big.gguf: 127.0.0.1", batch(`"error":{"code":422,"message":"too large"}`)},
		{"do not add up", batch(`"actions":{"upload":{"href":"x","header":{"chunk_size":"1000","1":"x"}}}`)},
		{"(Invalid metadata in README.md)", on("/commit/main", http.StatusBadRequest, `{"error":"Invalid metadata in README.md"}`)},
		{".gitignore excludes big.gguf", func(w *testHub, _ []File) { w.Commit(destination.Repo(), map[string]string{".gitignore": "big.gguf"}) }},
		{"big.gguf has changed", func(_ *testHub, files []File) { files[0].SHA256 = strings.Repeat("0", 64) }},
	} {
		w, files := uploadHub(t)
		c.prepare(w, files)
		_, err := w.upload(t.Context(), files)
		if !errors.Is(err, ErrPermanent) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hf_") || len(w.slept) > 0 {
			t.Errorf("error %v after %d waits, want %q at once", err, len(w.slept), c.want)
		}
	}
}

func TestVisibility(t *testing.T) {
	for _, c := range []struct {
		privateByDefault bool
		exists, asked    string
		want             string // empty: a refusal
	}{
		{false, "", "", Public}, {true, "", "", Private}, {false, "", Private, Private}, {true, "", Public, Public},
		{false, Private, "", Private}, {true, Public, "", Public}, {true, Public, Private, ""}, {false, Private, Public, ""},
	} {
		w, files := uploadHub(t)
		w.PrivateByDefault = c.privateByDefault
		if c.exists != "" {
			w.Commit(destination.Repo(), map[string]string{".gitattributes": ""})
			w.SetPrivate(destination.Repo(), c.exists == Private)
		}
		d, err := w.OpenDestination(t.Context(), destination, c.asked)
		if c.want == "" {
			wantError(t, err, true, "is "+c.exists, "/me/n-GGUF/settings")
			continue
		}
		require.NoError(t, err)
		out, err := d.Upload(t.Context(), files[2:], "Add files", nil)
		if err != nil || out.Visibility != c.want || d.Created != (c.exists == "") {
			t.Errorf("%+v: %+v, created %v, %v", c, out, d.Created, err)
		}
	}
}

func TestNoCommitToARepositoryThatHasBecomePublic(t *testing.T) {
	for _, whileSending := range []bool{false, true} {
		w, files := uploadHub(t)
		d, err := w.OpenDestination(t.Context(), destination, Private)
		require.NoError(t, err)
		w.SetHook(func(_ http.ResponseWriter, r *http.Request) bool {
			if !whileSending || r.Method == http.MethodPut {
				w.SetPrivate(destination.Repo(), false)
			}
			return false
		})
		_, err = d.Upload(t.Context(), files, "Add files", nil)
		wantError(t, err, true, "is public now")
		require.Len(t, w.Files(destination.Repo()), 1)
		require.Equal(t, whileSending, w.Received() > 0)
	}
}

func TestTokenForOneRepository(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusPaymentRequired, http.StatusForbidden} {
		w, _ := uploadHub(t)
		w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
			limited := r.URL.Path == "/api/repos/create" || r.URL.Path == "/api/validate-yaml"
			if limited {
				rw.WriteHeader(status)
			}
			return limited
		})
		require.NoError(t, w.CheckCard(t.Context(), nil))
		d, err := w.OpenDestination(t.Context(), Ref{Owner: "o", Name: "n"}, "")
		require.NoError(t, err)
		require.Contains(t, d.Files, "config.json")
		_, err = w.OpenDestination(t.Context(), Ref{Owner: "o", Name: "n"}, Private)
		wantError(t, err, true, "is public")
		_, err = w.OpenDestination(t.Context(), destination, "")
		wantError(t, err, true, fmt.Sprint("answers ", status))
	}
}

// The token is replaced before the upload, and again while the files are on their way.
func TestUploadReadsTheTokenAgain(t *testing.T) {
	w, files := uploadHub(t)
	w.Client, w.Token = w.another(), ""
	var valid atomic.Value
	renew := func(token string) {
		valid.Store("Bearer " + token)
		if err := os.WriteFile(filepath.Join(w.home, "token"), []byte(token), 0o600); err != nil {
			t.Error(err)
		}
	}
	w.SetHook(func(rw http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut {
			renew("hf_third")
		}
		refused := r.URL.RawQuery == "" && r.Header.Get("Authorization") != valid.Load()
		if refused {
			rw.WriteHeader(http.StatusUnauthorized)
		}
		return refused
	})
	renew("hf_first")
	d, err := w.OpenDestination(t.Context(), destination, "")
	require.NoError(t, err)
	renew("hf_second")
	_, err = d.Upload(t.Context(), files, "Add files", nil)
	require.NoError(t, err)

	valid.Store("none")
	_, err = w.OpenDestination(t.Context(), destination, "")
	wantError(t, err, true, "hf auth whoami", "set HF_TOKEN")
}

// A proxy passes on the hub's answers, whose addresses have the hub's own name.
func TestUploadThroughAProxy(t *testing.T) {
	w, files := uploadHub(t)
	direct := w.http.Transport
	w.http.Transport = roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.URL.Hostname() != "127.0.0.1" {
			return nil, fmt.Errorf("%s is not reachable", r.URL.Host)
		}
		resp, err := direct.RoundTrip(r)
		if err != nil || !strings.HasSuffix(r.URL.Path, "/batch") {
			return resp, err
		}
		body, err := io.ReadAll(resp.Body)
		err = errors.Join(err, resp.Body.Close())
		resp.Body = io.NopCloser(strings.NewReader(strings.ReplaceAll(string(body), w.Hub.URL+"/", defaultEndpoint+"/")))
		return resp, err
	})
	w.mustUpload(t, files)
	const other = "https://huggingface.co.example/verify"
	require.Equal(t, other, environment{endpoint: w.Hub.URL}.throughEndpoint(other))
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestCheckCard(t *testing.T) {
	w, _ := uploadHub(t)
	w.Licenses = []string{"mit"}
	require.NoError(t, w.CheckCard(t.Context(), []byte("---\nlicense: mit\n---\n")))
	wantError(t, w.CheckCard(t.Context(), []byte("---\nlicense: MIT\n---\n")), true, "README.md", `"license" must be one of [mit]`)
	w.SetHook(func(rw http.ResponseWriter, _ *http.Request) bool {
		rw.WriteHeader(http.StatusBadGateway)
		return true
	})
	require.ErrorIs(t, w.CheckCard(t.Context(), nil), ErrTemporary)
}

func TestParseRepo(t *testing.T) {
	for s, ok := range map[string]bool{"me/n": true, "hf:me/n": true, "n": false, "me/n@dev": false, "me/n/x.gguf": false, "../n": false, "": false} {
		if _, err := ParseRepo(s); (err == nil) != ok {
			t.Errorf("%q: %v", s, err)
		}
	}
}
