package collection

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/modeltest"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/objective"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sourceFile returns the path of a tiny GGUF file.
func sourceFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "source.gguf")
	ck, err := model.Open(modeltest.Folder(t))
	must(t, err)
	_, err = export.GGUF(path, ck, nil, export.GGUFOptions{})
	must(t, errors.Join(err, ck.Close()))
	return path
}

var testRecipe = Recipe{Base: Base{Name: "n", Ref: "hf:o/n", Commit: strings.Repeat("a", 40)}, Pattern: DefaultPattern}

// fill brings a folder up to date as publish does, and returns the sizes that it has added. kl is
// the divergence of every file; with 0 no picture is drawn, which is much faster.
func fill(folder, source string, r Recipe, kl float64, sizes ...string) (added []string, changed bool, err error) {
	c, err := Open(folder)
	if err != nil {
		return nil, false, err
	}
	c.Recipe, added = r, []string{}
	missing := c.Missing(sizes, "")
	c.Batch = c.NextBatch(missing)
	for _, size := range missing {
		if err := c.Add(File{Size: size, KL: objective.Mean{Value: kl}}, source, nil); err != nil {
			return added, false, err
		}
		added = append(added, size)
	}
	if err := c.AddImportance([]byte("GGUF importance")); err != nil {
		return added, false, err
	}
	changed, err = c.Finish()
	return added, changed, err
}

// checkFolder checks that a folder has exactly the files to upload, with the digests that it
// claims, and returns their names.
func checkFolder(t *testing.T, folder string) (names []string) {
	t.Helper()
	c, err := Open(folder)
	must(t, err)
	for _, f := range c.Uploads() {
		data, err := os.ReadFile(f.Path)
		must(t, err)
		if sum := sha256.Sum256(data); f.SHA256 != "" && f.SHA256 != hex.EncodeToString(sum[:]) {
			t.Errorf("%s has another digest than the manifest says", f.Name)
		}
		names = append(names, f.Name)
	}
	entries, err := os.ReadDir(folder)
	must(t, err)
	if len(entries) != len(names) || c.Batch != nil || c.Loose != nil {
		t.Errorf("the folder has %v, the collection %v, batch %v, loose %v", entries, names, c.Batch, c.Loose)
	}
	return names
}

func TestOnlyWhatIsMissingIsAdded(t *testing.T) {
	folder, source, r := filepath.Join(t.TempDir(), "new", "n-GGUF"), sourceFile(t), testRecipe
	step := func(what, want string, wantChanged bool, sizes ...string) []string {
		t.Helper()
		added, changed, err := fill(folder, source, r, 0.01, sizes...)
		if got := strings.Join(added, " "); err != nil || got != want || changed != wantChanged {
			t.Fatalf("%s: added %q, changed %v, %v; want %q", what, got, changed, err, want)
		}
		return checkFolder(t, folder)
	}
	if names := step("first", "Q2_K", true, "Q2_K"); !slices.Equal(names, []string{ReadmeFile, ManifestFile, ParamsFile, PictureFile, "n-Q2_K.gguf", "n-imatrix.gguf"}) {
		t.Errorf("files %v", names)
	}
	step("again", "", false, "Q2_K")
	step("another size", "Q6_K", true, "Q6_K")
	r.Base.Commit, r.Pattern, r.Split = strings.Repeat("b", 40), "{size}.gguf", 20_000
	names := step("different settings", "Q6_K Q2_K", true, "Q6_K")
	part := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, "Q2_K-00002-of-") })
	if part < 0 || slices.Contains(names, "n-imatrix.gguf") {
		t.Fatalf("files %v", names)
	}
	must(t, os.Remove(filepath.Join(folder, names[part])))
	if names := step("a part was removed", "", true, "Q6_K"); strings.Contains(strings.Join(names, " "), "Q2_K") {
		t.Errorf("files %v", names)
	}
}

// TestCrashAtEveryStep fails each step on disk in turn, and all that follow it, while a collection
// is made again for a new commit.
func TestCrashAtEveryStep(t *testing.T) {
	source, newer := sourceFile(t), testRecipe
	newer.Base.Commit, newer.Origin.License = strings.Repeat("b", 40), "mit"
	before := t.TempDir()
	_, _, err := fill(before, source, testRecipe, 0, "Q2_K", "Q6_K")
	must(t, err)
	t.Cleanup(func() { durable.InjectFault = nil })
	crash := errors.New("crash")
	for at := 1; ; at++ {
		folder, steps := t.TempDir(), 0
		must(t, os.CopyFS(folder, os.DirFS(before)))
		durable.InjectFault = func(step, _ string) error {
			if step == "rename" || step == "link" {
				steps++
			}
			if steps >= at {
				return crash
			}
			return nil
		}
		_, _, err := fill(folder, source, newer, 0, "Q2_K")
		durable.InjectFault = nil
		if err == nil {
			if at < 10 {
				t.Errorf("only %d steps were failed", at-1)
			}
			return
		}
		if _, changed, err := fill(folder, source, newer, 0, "Q2_K"); err != nil || !changed {
			t.Fatalf("after a crash at step %d: changed %v, %v", at, changed, err)
		}
		if names := checkFolder(t, folder); !slices.Contains(names, "n-Q6_K.gguf") {
			t.Errorf("after a crash at step %d: %v", at, names)
		}
	}
}

func TestOpenLeavesOthersFilesAlone(t *testing.T) {
	source := sourceFile(t)
	edit := func(name string, change func(string) string) func(string) error {
		return func(folder string) error {
			old, _ := os.ReadFile(filepath.Join(folder, name)) // there may be none
			return os.WriteFile(filepath.Join(folder, name), []byte(change(string(old))), 0o644)
		}
	}
	more := func(s string) string { return s + "mine\n" }
	for want, change := range map[string]func(string) error{
		"has notes.txt":             edit("notes.txt", more),
		"is not the file":           edit("n-Q2_K.gguf", more),
		"n-Q2_K.gguf is not":        edit("n-Q2_K.gguf", func(s string) string { return s[:len(s)-5] + "mine\n" }),
		"README.md was edited":      edit(ReadmeFile, func(s string) string { return strings.Replace(s, "# n GGUF", "# mine", 1) }),
		"that publish does not use": edit(ManifestFile, func(s string) string { return strings.Replace(s, `"n-Q2_K.gguf"`, `"../n-Q2_K.gguf"`, 1) }),
		"has README.md":             func(folder string) error { return os.Remove(filepath.Join(folder, ManifestFile)) },
		"":                          edit(".gitattributes", more),
	} {
		folder := t.TempDir()
		_, _, err := fill(folder, source, testRecipe, 0, "Q2_K")
		must(t, errors.Join(err, change(folder)))
		if _, err := Open(folder); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestTextBelowTheSealIsKept(t *testing.T) {
	folder, source := t.TempDir(), sourceFile(t)
	_, _, err := fill(folder, source, testRecipe, 0, "Q2_K")
	must(t, err)
	path, own := filepath.Join(folder, ReadmeFile), "\n## Thanks\n"
	old, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(old)+own, "\n", "\r\n")), 0o644))
	_, _, err = fill(folder, source, testRecipe, 0, "Q6_K")
	must(t, err)
	if now, err := os.ReadFile(path); err != nil || !strings.HasSuffix(string(now), "-->\n"+own) || !strings.Contains(string(now), "n-Q6_K.gguf") {
		t.Errorf("%v\n%s", err, now)
	}
}

func TestSearchesAndBatches(t *testing.T) {
	m := Manifest{Recipe: testRecipe, Batch: []string{"Q2_K", "Q4_K_M", "Q6_K"}}
	m.Files = []File{{Size: "Q2_K", Search: "--time 2h", Recipe: m.digest()}, {Size: "Q4_K_M", Recipe: m.digest()}}
	for _, c := range []struct{ wanted, search, missing, batch string }{
		{"Q2_K", "", "Q6_K", "Q2_K Q4_K_M Q6_K"}, // a search is not undone, and the run that crashed is asked again
		{"Q2_K", "--time 2h", "Q6_K", "Q2_K Q4_K_M Q6_K"},
		{"Q4_K_M", "--time 2h", "Q4_K_M Q6_K", "Q2_K Q4_K_M Q6_K"},
		{"Q8_0", "", "Q8_0 Q6_K", "Q8_0 Q6_K"},
	} {
		missing := m.Missing([]string{c.wanted}, c.search)
		if strings.Join(missing, " ") != c.missing || strings.Join(m.NextBatch(missing), " ") != c.batch {
			t.Errorf("%+v: missing %v, batch %v", c, missing, m.NextBatch(missing))
		}
	}
}

func TestConflict(t *testing.T) {
	text := map[string]string{"text": "a.txt"}
	m := Manifest{Recipe: Recipe{Base: Base{Ref: "hf:o/n"}, Settings: text}, Files: []File{{}}}
	if err := m.Conflict("hf:o/n@dev", text); err != nil {
		t.Errorf("another branch: %v", err)
	}
	if err := m.Conflict("hf:o/other", text); err == nil || !strings.HasPrefix(err.Error(), "--out:") {
		t.Errorf("another model: %v", err)
	}
	if err := m.Conflict("hf:o/n", nil); err == nil || !strings.HasPrefix(err.Error(), "--text:") {
		t.Errorf("a forgotten flag: %v", err)
	}
}
