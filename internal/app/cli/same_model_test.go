package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/internal/modeltest"
)

// otherWeights returns a file of weights with the last one changed.
func otherWeights(file string) string {
	data := []byte(file)
	data[len(data)-2] ^= 1
	return string(data)
}

// TestModelOfTheNextNight gives one command every night, whose model on the hub gets another README
// at first, which changes nothing, and then other weights, which are another job.
func TestModelOfTheNextNight(t *testing.T) {
	modeltest.Slow(t)
	t.Parallel()
	s, _, env := hubEnv(t)
	files, out := builtinFiles(t), filepath.Join(t.TempDir(), "out")
	model := []string{"--resume", "--model", "hf:o/small", "--text", builtinText(t, 20_000)}
	nightly := with(smallRun, model...)
	inOut := with(with(tinyFile, model...), "--quick", "--out", out)
	inOut[slices.Index(inOut, "2MB")] = "Q4_K_M"
	first, kept := object(t, env, nightly...), object(t, env, inOut...)

	files["README.md"] = "# small, with a card"
	s.Commit("o/small", files)
	if again := object(t, env, nightly...); again["run"] != first["run"] {
		t.Errorf("with another README it did %v, before %v", again["run"], first["run"])
	}
	if again := object(t, env, inOut...); again["run"] != kept["run"] {
		t.Errorf("with another README and --out it did %v, before %v", again["run"], kept["run"])
	}

	files["model.safetensors"] = otherWeights(files["model.safetensors"])
	commit := s.Commit("o/small", files)
	s.Requests()
	r := call(t, env, inOut...)
	if r.code != exitChanged || !strings.Contains(r.err, "hf:o/small@"+commit+" differ from those of ") || gotWeights(s) {
		t.Errorf("--out with other weights: exit code %d: %s", r.code, r.err)
	}
	planned, second := object(t, env, with(nightly, "--dry-run")...), object(t, env, nightly...)
	if second["run"] == first["run"] || second["folder"] == first["folder"] || planned["run"] != second["run"] {
		t.Errorf("with other weights it did %v, before %v, planned %v", second["run"], first["run"], planned["run"])
	}
	if again := object(t, env, nightly...); again["run"] != second["run"] {
		t.Errorf("the same again did %v, before %v", again["run"], second["run"])
	}
	if again := object(t, env, "run", "--resume", "--out", first["folder"].(string)); again["run"] != first["run"] || again["tokens"] != first["tokens"] {
		t.Errorf("the first run is not whole: %v, before %v", again, first)
	}
}

// TestMovedModel gives finished runs another file after the folder of their model was renamed.
func TestMovedModel(t *testing.T) {
	modeltest.Slow(t)
	env, dir := dataEnv(t), t.TempDir()
	t.Chdir(dir)
	files := builtinFiles(t)
	for _, folder := range []string{"model", "other"} {
		if err := os.Mkdir(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, content := range files {
			if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		files["model.safetensors"] = otherWeights(files["model.safetensors"])
	}
	args := with(tinyFile, "--text", builtinText(t, 20_000), "--quick")
	resume := func(out, model string) []string { return []string{"run", "--resume", "--out", out, "--model", model} }
	file := object(t, env, with(args, "--model", "model", "--out", "a")...)["file"]
	object(t, env, with(args, "--model", "model", "--out", "b", "--seed", "1")...)
	if err := os.Rename("model", "moved"); err != nil {
		t.Fatal(err)
	}
	export := []string{"export", "a", "best", "--out", "x.gguf"}
	if r := call(t, env, export...); r.code != exitFailed || !strings.Contains(r.err, "--model") {
		t.Errorf("export without the model: exit code %d: %s", r.code, r.err)
	}
	if r := call(t, env, with(export, "--model", "other")...); r.code != exitUsage || !strings.Contains(r.err, "other is not the model of the run") {
		t.Errorf("export with another model: exit code %d: %s", r.code, r.err)
	}
	object(t, env, with(export, "--model", "moved")...)
	if again := object(t, env, with(resume("a", "moved"), "--quick")...); again["file"] != file {
		t.Errorf("the run has the file %v, before %v", again["file"], file)
	}
	if r := call(t, env, "run", "--resume", "--out", "b", "--quick"); r.code != exitFailed || !strings.Contains(r.err, "--model") {
		t.Errorf("run without the model: exit code %d: %s", r.code, r.err)
	}
	object(t, env, with(resume("b", "moved"), "--quick")...)
	if left, err := filepath.Glob("b/*.gguf"); err != nil || !slices.Equal(left, []string{"b/model-2MB.gguf"}) {
		t.Errorf("files %v, %v", left, err)
	}
}

// TestFormerPlace: the model of a run has moved, and another one is where it was. Both runs stay
// whole.
func TestFormerPlace(t *testing.T) {
	env, dir := dataEnv(t), t.TempDir()
	t.Chdir(dir)
	files := builtinFiles(t)
	place := func(folder string) {
		t.Helper()
		if err := os.Mkdir(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		for name, content := range files {
			if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	nightly := func(model string) any {
		t.Helper()
		return object(t, env, with(smallRun, "--resume", "--text", filepath.Join(dir, "text.txt"), "--model", model)...)["run"]
	}
	if err := os.Rename(builtinText(t, 20_000), "text.txt"); err != nil {
		t.Fatal(err)
	}
	place("model")
	first := nightly("model")
	if err := os.Mkdir("disk", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename("model", "disk/model"); err != nil {
		t.Fatal(err)
	}
	if again := nightly("disk/model"); again != first {
		t.Errorf("at another place it did %v, before %v", again, first)
	}
	files["model.safetensors"] = otherWeights(files["model.safetensors"])
	place("model")
	second := nightly("model")
	if again := nightly("model"); second == first || again != second {
		t.Errorf("with another model at the former place it did %v and %v, before %v", second, again, first)
	}
	if again := nightly("disk/model"); again != first {
		t.Errorf("with the first model it did %v, before %v", again, first)
	}
}
