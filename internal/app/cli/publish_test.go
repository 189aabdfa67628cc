package cli

import (
	"encoding/json"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/app/publish"
	"github.com/paretopress/paretopress/internal/hub/hubtest"
	"github.com/paretopress/paretopress/internal/modeltest"
)

// publishHub returns a hub with a tiny model as o/tiny, the model's files, and an environment with
// a token for that hub.
func publishHub(t *testing.T) (server *hubtest.Server, files, env map[string]string) {
	t.Helper()
	files = map[string]string{"README.md": "---\nlicense: mit\ntags: [safetensors, chat]\n---\n", "LICENSE": "MIT"}
	folder := modeltest.Folder(t)
	for _, name := range []string{"config.json", "model.safetensors", "tokenizer.json"} {
		data, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = string(data)
	}
	server, env = hubtest.New(t), dataEnv(t)
	server.Token, server.PartBytes = "hf_token", 8000
	server.Commit("o/tiny", files)
	maps.Copy(env, map[string]string{"HF_ENDPOINT": server.Hub.URL, "HF_HOME": t.TempDir(), "HF_TOKEN": server.Token})
	return server, files, env
}

// TestPublish follows a collection from its first night to the one on which its base has changed.
func TestPublish(t *testing.T) {
	server, files, env := publishHub(t)
	out, text := filepath.Join(t.TempDir(), "tiny-GGUF"), filepath.Join(t.TempDir(), "prose.txt")
	if err := os.WriteFile(text, modeltest.Prose(64*32), 0o644); err != nil {
		t.Fatal(err)
	}
	command := []string{"publish", "hf:o/tiny", "--out", out, "--text", text, "--numerics", "exact", "--json"}
	publish := func(code int, more ...string) (r publish.Result) {
		t.Helper()
		res := call(t, env, append(command, more...)...)
		if err := json.Unmarshal([]byte(res.out), &r); err != nil || res.code != code {
			t.Fatalf("%v: exit code %d, want %d: %v\n%s", more, res.code, code, err, res.err)
		}
		return r
	}
	stale := func(code int, want string) {
		t.Helper()
		if r := call(t, env, "publish", "--stale"); r.code != code || !strings.Contains(r.out, want) {
			t.Errorf("--stale: exit code %d, want %d and %q: %s%s", r.code, code, want, r.out, r.err)
		}
	}

	first := publish(exitOK, "--sizes", "Q4_K_M,26kB", "--context", "32")
	if len(first.Files) != 2 || first.Files[0].Bytes > 26_000 || first.Files[1].KL.Value >= first.Files[0].KL.Value || first.Context.Tokens != 32 {
		t.Fatalf("%+v", first)
	}
	if slices.ContainsFunc(server.Requests(), func(r hubtest.Request) bool { return r.Method == http.MethodPost || r.Method == http.MethodPut }) {
		t.Error("something was sent without --upload")
	}
	scored := object(t, env, "eval", filepath.Join(out, "tiny-Q4_K_M.gguf"), "--teacher", "hf:o/tiny", "--text", text, "--part", "held-out")
	if kl := first.Files[1].KL.Value; math.Abs(scored["kl"].(float64)-kl) > 1e-3*kl {
		t.Errorf("the README says KL %v, and the file has %v", kl, scored["kl"])
	}
	publish(exitNothingNew)
	if r := publish(exitOK, "--check"); len(r.Made) != 0 || !strings.Contains(r.Files[0].Answers, " greedy answers ") {
		t.Errorf("--check made %v: %+v", r.Made, r.Files)
	}
	publish(exitNothingNew, "--check")
	stale(exitNothingNew, "")

	// Nothing has been uploaded, so the keys follow a new licence at once.
	for _, license := range []string{"Apache 2.0", "MIT"} {
		r := publish(exitOK, "--license", license, "--license-link", "LICENSE")
		data, err := os.ReadFile(filepath.Join(out, "tiny-Q4_K_M.gguf"))
		if err != nil || len(r.Made) != 0 || strings.Contains(string(data), "apache-2.0") != (license != "MIT") {
			t.Errorf("--license %s: made %v, origin %+v, %v", license, r.Made, r.Origin, err)
		}
	}

	if r := publish(exitOK, "--upload", "me/tiny-GGUF"); len(r.Made) != 0 || r.Upload.Commit == "" || r.Upload.Visibility != "public" {
		t.Errorf("the upload made %v: %+v", r.Made, r.Upload)
	}
	there := server.Files("me/tiny-GGUF")
	if names := slices.Sorted(maps.Keys(there)); strings.Join(names, " ") != ".gitattributes LICENSE README.md params paretopress.json sizes.png tiny-26kB.gguf tiny-Q4_K_M.gguf tiny-imatrix.gguf" {
		t.Errorf("the hub has %v", names)
	}
	for name, content := range there {
		if strings.Contains(content, filepath.Dir(filepath.Dir(text))) || strings.Contains(content, server.Token) {
			t.Errorf("%s has a path of this machine or the token", name)
		}
	}
	if !strings.HasPrefix(there["README.md"], "---\nbase_model: o/tiny\nbase_model_relation: quantized\nlicense: mit\n") || !strings.Contains(there["README.md"], "-hf me/tiny-GGUF") {
		t.Errorf("README:\n%s", there["README.md"])
	}
	publish(exitNothingNew, "--upload", "me/tiny-GGUF")

	server.SetHook(func(w http.ResponseWriter, _ *http.Request) bool {
		w.Header().Set("Retry-After", "3600") // more than is waited for
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	})
	publish(exitLater)
	stale(exitLater, "")
	server.SetHook(nil)

	if params := server.Files("me/tiny-GGUF")["params"]; params != `{"num_ctx":32}`+"\n" {
		t.Errorf("Ollama's settings are %q", params)
	}

	// The original's card and the licence are mended. The hub has the files, so they stay.
	files["README.md"] += "A new line in the card changes no file but ours.\n"
	commit := server.Commit("o/tiny", files)
	stale(exitOK, "--upload me/tiny-GGUF")
	server.Received()
	if r := publish(exitOK, "--upload", "me/tiny-GGUF", "--license", "llama3.1,gemma"); len(r.Made) != 0 || r.Base.Commit != commit || server.Received() != 0 ||
		!strings.Contains(server.Files("me/tiny-GGUF")["README.md"], "license:\n    - llama3.1\n    - gemma\n") {
		t.Errorf("after a new card: made %v of %s, %+v", r.Made, r.Base.Commit, r.Upload)
	}
	stale(exitNothingNew, "")
	if r := publish(exitOK, "--upload", "me/tiny-GGUF", "--relabel"); len(r.Made) != 0 || r.Files[1].Answers == "" ||
		!strings.Contains(server.Files("me/tiny-GGUF")["tiny-Q4_K_M.gguf"], "llama3.1,gemma") {
		t.Errorf("--relabel: made %v, %+v", r.Made, r.Upload)
	}

	files["generation_config.json"] = "{}"
	server.Commit("o/tiny", files)
	if r := publish(exitOK, "--upload", "me/tiny-GGUF"); len(r.Made) != 2 {
		t.Errorf("after a change of the model: made %v", r.Made)
	}
}

// TestPublishSaysWhoSeesIt ends each call at a size that is too large, just before the work.
func TestPublishSaysWhoSeesIt(t *testing.T) {
	server, _, env := publishHub(t)
	server.PrivateByDefault = true
	for _, c := range []struct{ flags, want string }{
		{"me/a", "/me/a is private\n"}, {"me/b --public", "/me/b is public"}, {"me/b --private", "the repository is public"},
		{"me/c", "/me/c was created for this upload and is still empty"},
	} {
		r := call(t, env, append([]string{"publish", "hf:o/tiny", "--out", t.TempDir(), "--sizes", "1GB", "--upload"}, strings.Fields(c.flags)...)...)
		if !strings.Contains(r.err, c.want) {
			t.Errorf("%s: %q, want %q", c.flags, r.err, c.want)
		}
	}
}

// A collection that has been private stays so, whatever its next repository is called, and it keeps
// the licence files that its model has.
func TestPublishStaysPrivate(t *testing.T) {
	server, _, env := publishHub(t)
	folder, dir := modeltest.Folder(t), t.TempDir()
	write := func(path, text string) string {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		return path
	}
	write(filepath.Join(folder, "LICENSE"), "theirs")
	notices := write(filepath.Join(folder, "THIRD_PARTY_NOTICES.md"), "others")
	publish := func(more ...string) result {
		return call(t, env, append([]string{"publish", folder, "--out", filepath.Join(dir, "out"), "--sizes", "26kB", "--text", filepath.Join(dir, "text")}, more...)...)
	}
	write(filepath.Join(dir, "text"), string(modeltest.Prose(64*32)))
	require.Contains(t, publish("--license-file", write(filepath.Join(dir, "TERMS.txt"), "ours")).err, "in place of the model's own")
	require.Contains(t, publish("--upload", "me/a", "--private").err, "/me/a is private")
	require.Contains(t, server.Files("me/a"), "THIRD_PARTY_NOTICES.md")
	require.NoError(t, os.Remove(notices))
	require.Contains(t, publish("--upload", "me/typo").err, "/me/typo is private")
	require.Equal(t, "theirs", server.Files("me/typo")["LICENSE"])
	require.NotContains(t, server.Files("me/typo"), "THIRD_PARTY_NOTICES.md")
	server.Commit("me/open", map[string]string{".gitattributes": ""})
	require.Contains(t, publish("--upload", "me/open").err, "this collection has been private so far")
	require.Contains(t, publish("--upload", "me/open", "--public").err, "/me/open is public")
}

// The hub has the last word on a card, also on that of one of its own repositories, which here
// speaks for a GGUF file without a licence.
func TestPublishAsksTheHubBeforeTheWork(t *testing.T) {
	server, _, env := publishHub(t)
	server.Licenses = []string{"mit"}
	server.Commit("o/gguf", map[string]string{"m.gguf": string(modeltest.Mixture().Bytes()), "README.md": "---\nlicense: withdrawn\n---\n"})
	r := call(t, env, "publish", "hf:o/gguf/m.gguf", "--out", t.TempDir(), "--sizes", "1GB", "--upload", "me/x")
	if r.code != exitUsage || !strings.Contains(r.err, `"license" must be one of [mit]`) {
		t.Errorf("exit code %d, %q", r.code, r.err)
	}
}

// TestPublishBadCalls checks that mistakes are named in one line, before the model is downloaded.
func TestPublishBadCalls(t *testing.T) {
	server, _, env := publishHub(t)
	server.Licenses = []string{"mit"}
	taken := t.TempDir()
	if err := os.WriteFile(filepath.Join(taken, "thesis.tex"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flags, token string
		code         int
		want         string
	}{
		{"--sizes Q4_K_X", server.Token, exitUsage, "--sizes: \"Q4_K_X\" is neither"},
		{"--pattern model.gguf", server.Token, exitUsage, "--pattern: \"model.gguf\" has no {size}"},
		{"--pattern ../{size}.gguf", server.Token, exitUsage, "contains a path"},
		{"--split 1kB", server.Token, exitUsage, "--split"},
		{"--context many", server.Token, exitUsage, "--context"},
		{"--text nowhere.txt --upload me/x", server.Token, exitUsage, "--text"},
		{"--private", server.Token, exitUsage, "--upload"},
		{"--public --private --upload me/x", server.Token, exitUsage, "contradict"},
		{"--license Apache --upload me/x", server.Token, exitUsage, "--license: the Hub does not know the license \"Apache\""},
		{"--license gemma --upload me/x", server.Token, exitUsage, "\"license\" must be one of [mit]"},
		{"--license-link terms --upload me/x", server.Token, exitUsage, "--license-link"},
		{"--license-file nowhere --upload me/x", server.Token, exitUsage, "--license-file"},
		{"--mmproj nowhere --upload me/x", server.Token, exitUsage, "--mmproj"},
		{"--stale", server.Token, exitUsage, "leave out --out"},
		{"--out", server.Token, exitUsage, "has thesis.tex, which publish did not write"},
		{"--upload tiny", server.Token, exitUsage, "--upload: \"tiny\" is not a repository"},
		{"--upload o/tiny", server.Token, exitUsage, "--upload: o/tiny has files that publish did not put there"},
		{"--upload me/x", "", exitFailed, "--upload: me/x: there is no token: set HF_TOKEN"},
		{"--upload me/x", "hf_old", exitFailed, "HF_TOKEN is not accepted"},
	} {
		out := filepath.Join(t.TempDir(), "new")
		args := append([]string{"publish", "hf:o/tiny", "--out", out}, strings.Fields(c.flags)...)
		if c.flags == "--out" {
			args = []string{"publish", "hf:o/tiny", "--out", taken}
		}
		env["HF_TOKEN"] = c.token
		if r := call(t, env, args...); r.code != c.code || !strings.Contains(r.err, c.want) || strings.Count(r.err, "\n") != 1 {
			t.Errorf("%s: exit code %d, %q; want %d and %q", c.flags, r.code, r.err, c.code, c.want)
		}
		if _, err := os.Stat(out); err == nil || server.Files("me/x") != nil {
			t.Errorf("%s has left a folder or a repository", c.flags)
		}
		if slices.ContainsFunc(server.Requests(), func(r hubtest.Request) bool { return strings.Contains(r.Path, "/resolve/") }) {
			t.Errorf("%s has begun the download", c.flags)
		}
	}
}
