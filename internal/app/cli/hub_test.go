package cli

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/builtin"
	"github.com/paretopress/paretopress/internal/hub/hubtest"
)

// builtinFiles returns the files of the builtin model.
func builtinFiles(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	entries, err := fs.ReadDir(builtin.FS(), ".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		data, err := fs.ReadFile(builtin.FS(), e.Name())
		if err != nil {
			t.Fatal(err)
		}
		files[path.Base(e.Name())] = string(data)
	}
	return files
}

// hubEnv returns a fake hub that serves the builtin model as o/small, its commit, and an
// environment that points to the hub.
func hubEnv(t *testing.T) (s *hubtest.Server, commit string, env map[string]string) {
	t.Helper()
	files := builtinFiles(t)
	files["README.md"] = "# small"
	s = hubtest.New(t)
	env = dataEnv(t)
	maps.Copy(env, map[string]string{"HF_ENDPOINT": s.Hub.URL, "HF_HOME": t.TempDir()})
	return s, s.Commit("o/small", files), env
}

func TestModelOfTheHub(t *testing.T) {
	s, commit, env := hubEnv(t)
	text := builtinText(t, 20_000)
	want := object(t, env, "model", "info", "builtin")["digest"]

	r := call(t, env, "model", "info", "hf:o/small")
	if r.code != 0 || !strings.Contains(r.out, want.(string)) {
		t.Fatalf("code %d, %s%s; want digest %s", r.code, r.err, r.out, want)
	}
	for _, part := range []string{"download", "config.json", "hf:o/small@" + commit, "done in"} {
		if !strings.Contains(r.err, part) {
			t.Errorf("progress %q does not name %s", r.err, part)
		}
	}
	if got := object(t, env, "model", "info", "o/small")["digest"]; got != want {
		t.Errorf("without hf: digest %v, want %v", got, want)
	}
	s.Requests()
	if got := object(t, env, "model", "info", "hf:o/small@"+commit)["digest"]; got != want {
		t.Errorf("digest %v, want %v", got, want)
	}
	tokens := object(t, env, "model", "tokens", "hf:o/small@"+commit, "--text", text)
	if ids, ok := tokens["ids"].([]any); !ok || len(ids) == 0 {
		t.Errorf("no ids in %v", tokens)
	}
	if asked := s.Requests(); len(asked) > 0 {
		t.Errorf("requests for what is in the cache: %v", asked)
	}

	args := []string{"eval", "--text", text, "--seq-len", "128", "--max-seqs", "2", "--model"}
	if a, b := object(t, env, append(args, "builtin")...), object(t, env, append(args, "hf:o/small")...); a["nll"] != b["nll"] {
		t.Errorf("NLL %v, of the same files by hub %v", a["nll"], b["nll"])
	}

	o := object(t, env, "run", "--dry-run", "--model", "hf:o/small", "--text", text)
	job := o["job"].(map[string]any)
	if job["model"] != "hf:o/small@"+commit || job["name"] != "small-quant" {
		t.Errorf("the job names the model %v, and itself %v", job["model"], job["name"])
	}

	s.Hub.Close()
	r = call(t, env, "model", "info", "hf:o/small", "--json")
	if r.code != 0 || strings.Count(r.err, "\n") != 1 || !strings.Contains(r.err, "from the cache") {
		t.Errorf("without the hub: code %d, %q", r.code, r.err)
	}
}

func TestHubRefusals(t *testing.T) {
	_, _, env := hubEnv(t)
	text := builtinText(t, 4000)
	for _, tt := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"model", "info", "hf:small/"}, 2, "hf:owner/name"},
		{[]string{"model", "info", "hf:small"}, 1, "no such repository"},
		{[]string{"eval", "--model", "hf:o/small@", "--text", text}, 2, "hf:o/small@"},
		{[]string{"run", "--model", "hf:o/small/x.bin", "--text", text}, 2, "x.bin"},
		{[]string{"model", "info", "hf:o/none"}, 1, "no such repository"},
		{[]string{"model", "info", "o/none"}, 1, "no file or directory o/none here"},
		{[]string{"model", "tokens", "hf:o/small@v9", "--text", text}, 1, "no revision v9"},
		{[]string{"eval", "--model", "hf:o/small/x.gguf", "--text", text}, 1, "no file x.gguf"},
		{[]string{"run", "--model", "hf:o/none", "--text", text}, 1, "o/none"},
		{[]string{"bank", "build", "--model", "hf:o/none", "--text", text}, 1, "o/none"},
		{[]string{"bench", "--model", "hf:o/none"}, 1, "o/none"},
	} {
		r := call(t, env, tt.args...)
		if r.code != tt.code || !strings.Contains(r.err, tt.want) || strings.Count(r.err, "\n") != 1 || r.out != "" {
			t.Errorf("%v: code %d, %q, %q; want %d and a line with %q", tt.args, r.code, r.err, r.out, tt.code, tt.want)
		}
	}
}

// TestAbsentModel checks what is said of a mistyped path, which may also be a name on the hub.
func TestAbsentModel(t *testing.T) {
	_, _, env := hubEnv(t)
	text := builtinText(t, 4000)
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("models/tiny", 0o755); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]string{
		"models/tinny":     {"no file or directory models/tinny here; models has tiny", "Hub also failed: models/tinny: ", "no such repository"},
		"modles/tiny":      {"no file or directory modles/tiny here, nor a directory modles", "no such repository"},
		"models/tiny.gguf": {"no file or directory models/tiny.gguf here; models has tiny"},
		"o/small/x.gguf":   {"no file or directory o/small/x.gguf here", "for a model on the Hugging Face Hub, write hf:o/small/x.gguf"},
		"gpt2":             {"no file or directory gpt2 here; for a model on the Hugging Face Hub, write hf:gpt2"},
	} {
		for _, args := range [][]string{{"model", "info", name}, {"run", "--model", name, "--text", text}} {
			r := call(t, env, args...)
			for _, part := range want {
				if r.code == 0 || !strings.Contains(r.err, part) || strings.Count(r.err, "\n") != 1 {
					t.Errorf("%v: code %d, %q, want %q", args, r.code, r.err, part)
				}
			}
		}
	}
}
