package purpose

import (
	"cmp"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

var (
	frontMatter = regexp.MustCompile(`(?s)^\s*---\s*\n(.*?)\n---`)
	// title matches the first word of a heading, which in the first heading is the model's name.
	title = regexp.MustCompile(`(?m)^# +(\S+)`)
)

// byCard reads the front matter and the title of a model card. It ignores the rest, in which the
// card of a text generator may well recommend a reranker.
func byCard(card []byte) *Error {
	var meta struct {
		Task    string `yaml:"pipeline_tag"`
		Library string `yaml:"library_name"`
		Tags    []string
	}
	if m := frontMatter.FindSubmatch(card); m != nil {
		_ = yaml.Unmarshal(m[1], &meta) // fields of another type stay empty
		card = card[len(m[0]):]
	}
	// The title counts whatever the task is, since mlx-lm labels all that it converts text-generation.
	var titled *Error
	if m := title.FindSubmatch(card); m != nil {
		titled = series.match("its model card has the title %q", string(m[1]))
	}
	const evidence = "its model card has the pipeline_tag %q"
	task := tasks.match(evidence, meta.Task)
	if meta.Task == "feature-extraction" {
		task = embedder.because(evidence, meta.Task)
	}
	return cmp.Or(titled, task, byTags("its model card has the tag %q", append(meta.Tags, meta.Task, meta.Library)))
}

// byTags judges the hub's tags of a model. Authors add tags freely, so they count only if none of
// them says that the model generates text.
func byTags(evidence string, tags []string) *Error {
	if slices.ContainsFunc(tags, generative.MatchString) {
		return nil
	}
	return tasks.match(evidence, tags...)
}
