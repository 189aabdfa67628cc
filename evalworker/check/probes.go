package check

import (
	_ "embed" // of the probes
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/paretopress/paretopress/evalworker/corpus"
)

// probeLines are conversations that lead through the branches of chat templates. They are formatted
// and never answered, so they cost next to nothing. A language model wrote them for this project.
//
//go:embed probes.jsonl
var probeLines []byte

// switches matches the variables by which templates let users steer reasoning, such as
// enable_thinking and reasoning_effort.
var switches = regexp.MustCompile(`(?i)\w*(think|reason)\w*`)

// probesFor returns the probes for a template: each as it is, and those without settings of their
// own with every switch of the template in several positions.
func probesFor(source string) (probes []Prompt) {
	records, err := corpus.Prompts("probes", probeLines)
	if err != nil {
		panic(err) // they are part of the program
	}
	plain := promptsOf(records)
	probes = plain
	names := switches.FindAllString(source, -1)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		for _, value := range []string{"false", "true", `"low"`, `"high"`, "0"} {
			for _, p := range plain {
				if p.Messages[0].Settings == "" {
					p.Name, p.Messages = fmt.Sprintf("%s with %s=%s", p.Name, name, value), slices.Clone(p.Messages)
					p.Messages[0].Settings = fmt.Sprintf("{%q: %s}", name, value)
					probes = append(probes, p)
				}
			}
		}
	}
	return probes
}

// compareTemplates notes a fault if a file lacks one of the original's templates, or writes a probe
// otherwise with it. A template that the original cannot use either is not tested.
func (f format) compareTemplates(file format, r *Result) {
	if len(f.templates) == 0 {
		r.untested(TestTemplate, "the original has no chat template")
	}
	for _, name := range slices.Sorted(maps.Keys(f.templates)) {
		what := "chat template"
		if name != defaultTemplate {
			what += " " + name
		}
		was, is := f.templates[name], file.templates[name]
		if is == nil {
			r.fault(KindTemplate, probesFor("")[0], "the file lacks the original's "+what)
		} else if err := was.compare(is, what, r); err != nil {
			r.untested(TestTemplate, "the original's %s cannot format any test conversation: %v", what, err)
		}
	}
	// llama-server prefers this template wherever there are tools.
	if added := file.templates[toolTemplate]; added != nil && f.templates[toolTemplate] == nil && f.template(true) != nil {
		for _, p := range slices.DeleteFunc(probesFor(""), func(p Prompt) bool { return p.Tools == "" }) {
			_ = f.template(true).compareOn(p, added, "chat template "+toolTemplate, r) // the default one's errors are noted
		}
	}
}

// compare notes a fault at the first probe that a file's template writes otherwise. It returns the
// original's error if the original formats none of them.
func (t *chatTemplate) compare(file *chatTemplate, what string, r *Result) (refused error) {
	steered := t.source
	if file.source == t.source { // then only special tokens can differ, which no switch changes
		steered = ""
	}
	used := false
	for _, p := range probesFor(steered) {
		if err := t.compareOn(p, file, what, r); err == nil {
			used = true
		} else if refused == nil {
			refused = err
		}
	}
	if used {
		return nil
	}
	return refused
}

// compareOn notes a fault if a file's template writes a probe otherwise. The error is the
// original's.
func (t *chatTemplate) compareOn(p Prompt, file *chatTemplate, what string, r *Result) error {
	want, err := t.render(p, true)
	if err != nil {
		return err
	}
	if got, err := file.render(p, true); err != nil {
		r.fault(KindTemplate, p, fmt.Sprintf("the file's %s fails: %v", what, err))
	} else if got != want {
		r.fault(KindTemplate, p, fmt.Sprintf("the file's %s writes %s", what, difference(want, got)))
	}
	return nil
}
