package taskfront

import (
	"bytes"
	"cmp"
	"fmt"
	"path/filepath"
	"strings"
)

// Card returns the model card of a file in Markdown. Cards get published, so it shows only one
// example and no directory of this machine.
func (r Result) Card(f File) []byte {
	f.Name = filepath.Base(f.Name)
	origin := r.Origin.Detached()
	origin.Languages, origin.Tags = nil, nil // They describe abilities that the file has lost.
	b := bytes.NewBuffer(origin.TunedFrontMatter())
	fmt.Fprintf(b, "# %s\n\n", f.Name)
	b.WriteString("**This model does one task and nothing else.** It cannot chat or follow instructions, " +
		"and it answers unrelated requests as if they belonged to its task.\n\n")
	fmt.Fprintf(b, "%s\n\n## Results\n\n| | |\n|---|---|\n", r.provenance())
	heads := r.heads()
	for i, cell := range f.cells() {
		fmt.Fprintf(b, "| %s | %s |\n", strings.TrimPrefix(heads[i], ">"), cell)
	}
	fmt.Fprintf(b, "\n%s Always giving the most frequent answer matches %s of the test examples.\n",
		strings.Join(r.method(f), " "), percent(r.Baseline))
	fmt.Fprintf(b, "\n## Usage\n\n%s\n\n", codeBlock(strings.Join(r.Sample.commands(f.Name), "\n")))
	fmt.Fprintf(b, "This request is a training example. Its expected answer is:\n\n%s\n", codeBlock(r.Sample.Answer))
	for _, note := range r.Sample.Notes {
		fmt.Fprintf(b, "\n%s\n", note)
	}
	return b.Bytes()
}

// provenance names the source model, its license and the teacher.
func (t Task) provenance() string {
	text := fmt.Sprintf("paretopress pruned `%s`, fine-tuned it on %d examples and quantized it. ",
		cmp.Or(t.Origin.BaseModel, publicName(t.Model)), t.Training)
	if license := cmp.Or(t.Origin.LicenseName, t.Origin.License); license != "" {
		text += fmt.Sprintf("The source model's license is `%s`.", license)
	} else {
		text += "The source model's files name no license, so check its terms before you share this file."
	}
	if t.Teacher != "" {
		text += fmt.Sprintf(" Examples without an answer were model-labelled by `%s`, whose terms may apply too.", publicName(t.Teacher))
	} else if t.ModelLabelled > 0 {
		text += " Some or all of the examples were model-labelled."
	}
	return text + " The weights and the vocabulary can reveal text from the training examples."
}

func codeBlock(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }
