package export

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/objective"
)

// Card is the content of an exported model's card, which becomes the page of a repository on the
// Hugging Face hub. It shows only the last element of a local path.
type Card struct {
	Title   string // name of the file or folder
	Format  string // such as "GGUF, architecture llama"
	Bytes   int64  // of the file or folder
	Base    string // model that was compressed, as the user named it
	Origin  Origin // of that model
	Digest  string // SHA-256 of its content
	Command string // that made the export, quoted for a shell
	Tuned   bool   // fine-tuning has changed the weights

	Files []CardFile // of a GGUF model, to compare a download with

	Text       string // name of the text that the scores were measured on
	TextDigest string // SHA-256 of it
	Seed       *uint64
	SeqLen     int         // tokens of a window
	Scores     []CardScore // on held-out text
	Check      string      // comparison of the export with the evaluated candidate

	Units   []CardUnit
	Dropped []string // sub-blocks
	Notes   []string // for the user, a line each
}

// CardFile is a file of a model.
type CardFile struct {
	Name   string
	Digest string // SHA-256 of its content
}

// CardScore is a row of the table of scores.
type CardScore struct {
	Name       string
	Bytes      int64
	Windows    int
	ScoredWith string // numerics

	objective.Scores[objective.Mean]
}

// CardUnit is a compressed unit of the model.
type CardUnit struct {
	Name  string // linear module, model.embed_tokens or lm_head
	Level string // as a config file names it
	Type  string // how it is stored
	Bytes int64
}

// Units returns the units of a Hugging Face folder.
func (r HFResult) Units() []CardUnit {
	var units []CardUnit
	for _, m := range r.Modules {
		units = append(units, CardUnit{Name: m.Name, Level: m.Level, Type: m.Type, Bytes: m.Bytes})
	}
	return units
}

// Units returns the units of a GGUF file.
func (r GGUFResult) Units() []CardUnit {
	var units []CardUnit
	for _, t := range r.Tensors {
		if t.Unit != "" {
			units = append(units, CardUnit{Name: t.Unit, Level: t.Level, Type: t.Type, Bytes: t.Bytes})
		}
	}
	return units
}

// Markdown returns the card as a Markdown file.
func (c Card) Markdown() []byte {
	var b bytes.Buffer
	if strings.HasPrefix(c.Format, "GGUF") { // only a folder gets the licence files
		c.Origin = c.Origin.Detached()
	}
	if r := c.Origin.pruned; r != nil { // The pruned copy is only an intermediate step.
		c.Base, c.Digest = strings.ReplaceAll(c.Base, r.Suffix(), ""), r.Digest
	}
	b.Write(c.Origin.metadata(c.Format, c.Tuned))
	fmt.Fprintf(&b, "# %s\n\n", plain(c.Title))
	b.WriteString("| | |\n|---|---|\n")
	row := func(name, value string) { fmt.Fprintf(&b, "| %s | %s |\n", name, cell(value)) }
	row("base", code(unplaced(c.Base)))
	row("SHA-256 of the base", code(c.Digest))
	row("format", plain(c.Format))
	row("bytes", fmt.Sprint(c.Bytes))
	for _, f := range c.Files {
		row("SHA-256 of "+plain(f.Name), code(f.Digest))
	}
	row("made by", code(unplacedCommand(c.Command)))
	if c.Text != "" {
		row("text", code(unplaced(c.Text)))
		row("SHA-256 of the text", code(c.TextDigest))
	}
	if c.Seed != nil {
		row("search seed", fmt.Sprint(*c.Seed))
	}
	if c.Check != "" {
		row("read back", c.Check)
	}
	if c.Origin.Vocabulary != "" {
		fmt.Fprintf(&b, "\n%s\n", plain(c.Origin.Vocabulary))
	}
	for _, n := range c.Notes {
		fmt.Fprintf(&b, "\n%s\n", strings.ReplaceAll(n, "<", "\\<"))
	}
	if len(c.Scores) > 0 {
		fmt.Fprintf(&b, "\n## Held-out text\n\nScores are in nats per token, measured "+
			"on windows of %d tokens by `paretopress` with %s numerics.\n\n", c.SeqLen, c.Scores[0].ScoredWith)
		head, line := "| model | bytes | windows |", "|---|---:|---:|"
		for _, o := range objective.List() {
			head, line = head+" "+o.Title+" |", line+"---:|"
		}
		fmt.Fprintf(&b, "%s\n%s\n", head, line)
		for _, s := range c.Scores {
			fmt.Fprintf(&b, "| %s | %d | %d |", cell(s.Name), s.Bytes, s.Windows)
			for _, o := range objective.List() {
				fmt.Fprintf(&b, " %s |", s.Of(o).Text(5))
			}
			fmt.Fprintln(&b)
		}
	}
	c.levels(&b)
	return b.Bytes()
}

// measuredSpeed begins the paragraph that [WithSpeed] adds.
const measuredSpeed = "\nMeasured speed: "

// WithSpeed returns a card with a sentence on the measured speed of its file as the last note, in
// place of an earlier one. The speed is known only after the file and its card were written.
func WithSpeed(card []byte, sentence string) []byte {
	text := string(card)
	if before, rest, ok := strings.Cut(text, measuredSpeed); ok {
		_, after, _ := strings.Cut(rest, "\n")
		text = before + after
	}
	at := strings.Index(text, "\n## ")
	if at < 0 {
		at = len(text)
	}
	return []byte(text[:at] + measuredSpeed + plain(sentence) + "\n" + text[at:])
}

// levels writes the number of units of each type, and a table of all units.
func (c Card) levels(b *bytes.Buffer) {
	units, sizes := map[string]int{}, map[string]int64{} // by type
	for _, u := range c.Units {
		units[u.Type]++
		sizes[u.Type] += u.Bytes
	}
	fmt.Fprintf(b, "\n## Levels\n\n| type | tensors | bytes |\n|---|---:|---:|\n")
	for _, kind := range slices.Sorted(maps.Keys(units)) {
		fmt.Fprintf(b, "| %s | %d | %d |\n", kind, units[kind], sizes[kind])
	}
	if len(c.Dropped) > 0 {
		fmt.Fprintf(b, "\nDropped: `%s`.\n", strings.Join(c.Dropped, "`, `"))
	}
	fmt.Fprintf(b, "\n| module of the base | level | type | bytes |\n|---|---|---|---:|\n")
	for _, u := range c.Units {
		fmt.Fprintf(b, "| %s | %s | %s | %d |\n", u.Name, cell(u.Level), u.Type, u.Bytes)
	}
}

// cell escapes text for a table cell.
func cell(s string) string {
	return strings.NewReplacer("|", "\\|", "\n", " ").Replace(s)
}

// plain returns a text as Markdown that shows it as it is.
func plain(s string) string {
	var b strings.Builder
	for _, r := range strings.ReplaceAll(s, "\n", " ") {
		if strings.ContainsRune("\\`*[]<>#~&", r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// code returns a text as code in Markdown. A text with backquotes takes more of them around it.
func code(s string) string {
	quotes := "`"
	for strings.Contains(s, quotes) {
		quotes += "`"
	}
	if len(quotes) > 1 {
		return quotes + " " + s + " " + quotes
	}
	return quotes + s + quotes
}

// unplaced returns paths, with commas between them, without the folders that they are in.
// References to the hub stay.
func unplaced(paths string) string {
	list := strings.Split(paths, ",")
	for i, p := range list {
		if !strings.HasPrefix(p, "hf:") && !strings.Contains(p, "://") {
			list[i] = path.Base(strings.ReplaceAll(p, "\\", "/"))
		}
	}
	return strings.Join(list, ",")
}

// placed matches a path that starts at a folder of this machine, in a word of a command.
var placed = regexp.MustCompile(`(^|[=,])(?:~|\.{1,2}|[A-Za-z]:)?[/\\][^,=]*`)

// shellWord matches a word of a command as the program quotes it, on Unix or on Windows.
var shellWord = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|\\'|[^\s'])+`)

// unplacedCommand shortens every path in a command line to its last element.
func unplacedCommand(line string) string {
	return shellWord.ReplaceAllStringFunc(line, func(word string) string {
		quote := word[:1]
		quoted := len(word) > 1 && (quote == "'" || quote == `"`)
		if quoted {
			word = strings.TrimSuffix(strings.ReplaceAll(word[1:], `'\''`, "\x00"), quote)
		}
		word = placed.ReplaceAllStringFunc(word, func(p string) string {
			before := ""
			if p[0] == '=' || p[0] == ',' {
				before, p = p[:1], p[1:]
			}
			return before + path.Base(strings.ReplaceAll(p, "\\", "/"))
		})
		if quoted {
			word = quote + strings.ReplaceAll(word, "\x00", `'\''`) + quote
		}
		return word
	})
}
