package lint

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestReadmeTestCommand checks that the README's test command is the one that CI runs.
func TestReadmeTestCommand(t *testing.T) {
	const command = "go test ./..."
	for _, file := range []string{"README.md", ".ci/run"} {
		b, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(file)))
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for line := range strings.Lines(string(b)) {
			found = found || strings.TrimSpace(line) == command
		}
		if !found {
			t.Errorf("%s has no line %q", file, command)
		}
	}
}

// TestReadmeQuickStart checks that the README begins with commands that work in a fresh clone.
func TestReadmeQuickStart(t *testing.T) {
	b, err := os.ReadFile(filepath.Join("..", "..", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	const command = "cmd/paretopress"
	if _, err := os.Stat(filepath.Join("..", "..", filepath.FromSlash(command), "main.go")); err != nil {
		t.Error(err)
	}
	got := regexp.MustCompile(`(?m)^    .*`).FindAllString(string(b), 3)
	want := []string{"    go run ./" + command + " run", "    go test ./...", "    go install ./" + command}
	if !slices.Equal(got, want) {
		t.Errorf("README.md begins with the commands %q, want %q", got, want)
	}
}

// TestPackageMap checks that the package map lists the packages that exist.
func TestPackageMap(t *testing.T) {
	b, err := os.ReadFile(filepath.Join("..", "..", "CONTRIBUTING.md"))
	if err != nil {
		t.Fatal(err)
	}
	for dir := range arrows {
		if strings.Count(dir, "/") > 1 { // a nested package may be covered by its parent
			continue
		}
		if !strings.Contains(string(b), "`"+dir+"`") {
			t.Errorf("CONTRIBUTING.md does not name package `%s` in its map", dir)
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)# ]*)(#[^) ]*)?\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	code    = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`|(?m:^    [^\n]*$)")
	dropped = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// anchors returns the anchors that GitHub gives the headings of a page.
func anchors(page string) map[string]bool {
	all := map[string]bool{"": true}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		all["#"+strings.ReplaceAll(dropped.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}

// TestLinks checks that links between the pages lead to a file and, in a page, to a heading.
func TestLinks(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join("..", "..", "docs", "*", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	index := filepath.Join(moduleRoot, "docs", "README.md")
	listed, err := os.ReadFile(index)
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		if name := filepath.Base(filepath.Dir(page)) + "/" + filepath.Base(page); !strings.Contains(string(listed), name) {
			t.Errorf("the manual's index does not list %s", name)
		}
	}
	pages = append(pages, index, filepath.Join(moduleRoot, "docs", "glossary.md"))
	links := 0
	for _, name := range append(pages, filepath.Join("..", "..", "README.md"), filepath.Join("..", "..", "CONTRIBUTING.md")) {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(string(page), ""), -1) {
			target := name
			if strings.Contains(m[1], "://") {
				continue
			}
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(name), filepath.FromSlash(m[1]))
			}
			to, err := os.ReadFile(target)
			if err != nil || !anchors(string(to))[m[2]] {
				t.Errorf("%s: there is no %s%s", name, m[1], m[2])
			}
			links++
		}
	}
	if links < 20 {
		t.Errorf("%d links in the documentation: are they still found?", links)
	}
}
