package cli

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// word matches a word of a shell's command line, quoted or not.
var word = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)

// documented returns the calls of a program in the code blocks of a page, each as its arguments.
func documented(page, program string) [][]string {
	page = strings.ReplaceAll(page, "\\\n", " ") // commands that go on in the next line
	var calls [][]string
	for line := range strings.Lines(page) {
		code, ok := strings.CutPrefix(strings.TrimLeft(line, " "), "$ ")
		if !ok && !strings.HasPrefix(line, "    ") {
			continue
		}
		words := word.FindAllString(code, -1)
		for i := 0; i < len(words); i++ {
			first := i == 0 || slices.Contains([]string{"&&", "|", ";"}, words[i-1])
			if !first || words[i] != program {
				continue
			}
			end := slices.IndexFunc(words[i:], func(w string) bool { return strings.ContainsAny(w[:1], "&|;#><") })
			if end < 0 {
				end = len(words) - i
			}
			var args []string
			for _, w := range words[i+1 : i+end] {
				args = append(args, strings.Trim(w, `'"`))
			}
			calls = append(calls, args)
			i += end - 1
		}
	}
	return calls
}

// TestDocumentedCommands checks that every call of paretopress in the documentation has a command,
// flags and a number of arguments that exist, and that every target of make does. TestGuides runs
// those of the guides.
func TestDocumentedCommands(t *testing.T) {
	top := filepath.Join("..", "..", "..")
	pages, err := filepath.Glob(filepath.Join(top, "docs", "*", "*.md"))
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, filepath.Join(top, "README.md"), filepath.Join(top, "CONTRIBUTING.md"))
	makefile, err := os.ReadFile(filepath.Join(top, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	commands := 0
	for _, name := range pages {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, args := range documented(string(page), "paretopress") {
			commands++
			s := newSession(Options{Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
			cmd, rest, err := s.root().Find(args)
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			// … stands for what the reader knows, flags and arguments among it.
			if err == nil && cmd.Args != nil && !slices.Contains(args, "…") {
				err = cmd.Args(cmd, cmd.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: paretopress %s: %v", name, strings.Join(args, " "), err)
			}
		}
		for _, args := range documented(string(page), "make") {
			if len(args) > 0 && !bytes.Contains(makefile, []byte("\n"+args[0]+":")) {
				t.Errorf("%s: make %s: there is no such target", name, args[0])
			}
		}
	}
	if commands < 30 {
		t.Errorf("%d commands in the documentation: are they still found?", commands)
	}
}
