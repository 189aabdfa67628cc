package collection

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/objective"
)

// page is a README that is being written.
type page struct {
	Manifest
	text bytes.Buffer
}

// line adds a line.
func (p *page) line(format string, args ...any) {
	p.text.WriteString(fmt.Sprintf(format, args...) + "\n")
}

// block adds a heading or a paragraph.
func (p *page) block(format string, args ...any) { p.line(format+"\n", args...) }

// readme returns the README of a collection with at least one file. What a reader needs first comes
// first: which file to take, what the others are worth, and how to run one.
func (m Manifest) readme() []byte {
	p := &page{Manifest: m}
	p.text.Write(m.frontMatter())
	p.introduction()
	p.advice()
	p.sizes()
	p.answers()
	p.commands()
	p.types()
	p.method()
	p.digests()
	return p.text.Bytes()
}

func (p *page) introduction() {
	base := p.Base.Name
	if repo := p.Origin.BaseModel; repo != "" {
		base = fmt.Sprintf("[%s](https://huggingface.co/%[1]s)", repo)
	}
	p.block("# %s GGUF", p.Base.Name)
	runtimes := "llama.cpp and LM Studio"
	if slices.ContainsFunc(p.Files, func(f File) bool { return p.ollamaFor(f).Refusal == "" }) {
		runtimes = "llama.cpp, Ollama and LM Studio"
	}
	p.block("%s, quantized for %s by paretopress. The original's license applies.", base, runtimes)
	if p.Origin.Vocabulary != "" {
		p.block("%s", p.Origin.Vocabulary)
	}
	if _, ok := export.HubLicenses(p.Origin.License); !ok && !p.Origin.LicenseOnHub { // the front matter has lost its spelling
		p.block("It is given as %s.", quoted(p.Origin.License))
	}
	if at := slices.IndexFunc(p.Files, func(f File) bool { return export.IsPreset(f.Size) }); at >= 0 {
		preset := p.Files[at].Size
		if slices.Contains(p.Sizes(), "Q4_K_M") { // the one that readers know best
			preset = "Q4_K_M"
		}
		p.block("**A file named %s has the size of llama.cpp's preset %[1]s, "+
			"but its own combination of quantization types.** The same goes for every preset name here: "+
			"each matrix's type was chosen by how much the matrix affects this model's predictions. "+
			"All types are llama.cpp's own ([which ones](#types-inside)).", preset)
	}
	for i, f := range p.Files[1:] {
		if before := p.Files[i]; f.KL == before.KL && maps.Equal(f.Types, before.Types) {
			p.block("**%s has the same weights as %s**, and is smaller than its name says: more bytes would bring it no closer to the original.", f.Size, before.Size)
		}
	}
}

func (p *page) advice() {
	p.block("## Which file to choose")
	p.line("| your memory | recommended file | memory needed |\n|---|---|---:|")
	all := p.Advice()
	for len(all) > 0 {
		a := all[0]
		var amounts []string
		for ; len(all) > 0 && all[0].Size == a.Size; all = all[1:] {
			amounts = append(amounts, strconv.Itoa(all[0].MemoryGB))
		}
		if at := slices.IndexFunc(p.Files, func(f File) bool { return f.Size == a.Size }); at >= 0 {
			p.line("| %s GB | **%s** | %s |", either(amounts), link(p.Files[at]), machine.SizeText(a.Bytes))
		} else {
			p.line("| %s GB | none fits | %s or more |", either(amounts), machine.SizeText(p.Files[0].Bytes+p.Context.Bytes))
		}
	}
	p.block("\nThe memory needed is the file size plus %s for a context of %s tokens in llama.cpp (f16 KV cache "+
		"and buffers). Of the files that fit, the table names the smallest that measures as good as the "+
		"original, or else the one closest to the original.", machine.SizeText(p.Context.Bytes), grouped(int64(p.Context.Tokens)))
}

func (p *page) sizes() {
	p.block("## All sizes")
	p.line("| file | size | bits per weight | KL | same top token | quality |\n|---|---:|---:|---:|---:|---|")
	for _, f := range p.Files {
		size := machine.SizeText(f.Bytes)
		if len(f.Parts) > 1 {
			size += fmt.Sprintf(" in %d parts", len(f.Parts))
		}
		p.line("| %s | %s | %.2f | %s | %.1f %% | %s |", link(f), size, f.Bits, f.KLText(), 100*f.SameTop, objective.Closeness(f.KL.Value))
	}
	p.block("\n*KL* is the Kullback-Leibler divergence from the original's predictions to the file's, in nats per token, with its standard error: 0 means no difference. " +
		"*Same top token* is how often both find the same next token most likely. Both are measured on held-out text, and neither is a score on tasks.")
	if slices.ContainsFunc(p.Files, func(f File) bool { return f.Folded }) {
		p.block("Some large channels are scaled down in the norms and up in the matrices that read them, " +
			"which keeps llama.cpp's kernels precise. LoRA adapters that were made for the original do not " +
			"work with these files.")
	}
	if p.hasPicture() {
		p.block("![KL divergence against file size](%s)", PictureFile)
	}
}

func (p *page) answers() {
	checked := slices.DeleteFunc(slices.Clone(p.Files), func(f File) bool { return f.Answers == "" })
	if len(checked) == 0 {
		return
	}
	p.block("## Answers compared with the original")
	for _, f := range checked {
		p.line("- **%s**: %s", f.Size, strings.NewReplacer("\n", " ", "<", `\<`).Replace(f.Answers))
	}
	p.line("")
}

func (p *page) commands() {
	f := p.Example()
	first := f.Parts[0].Name
	whole := p.Pattern.File(p.Base.Name, f.Size)
	local := start.OllamaName(p.Base.Name) + ":" + start.OllamaName(f.Size)
	server := "llama-server -m " + first
	projector, sees := p.projector()
	if sees { // from the hub, llama-server fetches it unasked
		server += " --mmproj " + projector.Name
	}
	created := fmt.Sprintf("ollama create %s -f Modelfile\nollama run %[1]s", local)
	ollama, planned := created, p.Context.starts(whole)
	planned.Ollama = p.ollamaFor(f)
	studio := "lms import --copy " + whole
	if p.Repo != "" {
		server, ollama = fmt.Sprintf("llama-server -hf %s -hff %s", p.Repo, first), cmp.Or(p.ollamaFromHub(f), ollama)
		studio = "lms get https://huggingface.co/" + p.Repo
		if export.IsPreset(f.Size) {
			server, studio = fmt.Sprintf("llama-server -hf %s:%s", p.Repo, f.Size), studio+"@"+f.Size
		}
	}
	p.block("## Run it")
	section := "# Ollama\n" + ollama + "\n"
	if planned.Ollama.Refusal != "" {
		section = ""
	}
	p.block("```sh\n# llama.cpp\n%s %s\n%s# LM Studio\n%s\n%s\n```", server, p.Context.Flags, section, studio, planned.StudioLoad())
	if sees {
		p.block("For image input, every size needs the vision encoder [%s](%[1]s) and %s more memory. "+
			"That file is included unchanged and was not measured.", projector.Name, machine.SizeText(projector.Bytes))
	}
	p.ollamaLimits()
	switch {
	case section == "":
	case ollama == created:
		p.block("Ollama needs this as `Modelfile` beside the model:")
		p.block("```\n%s```", comments.ReplaceAllString(planned.Modelfile(), ""))
	default:
		p.block("Ollama takes the context of %d tokens from the file `%s`.", p.Context.Tokens, ParamsFile)
	}
	if len(f.Parts) == 1 {
		at := slices.IndexFunc(p.Files, func(f File) bool { return len(f.Parts) > 1 })
		if at < 0 {
			return
		}
		f = p.Files[at]
	}
	p.block("If a model is split into parts, download all of them into one directory and give llama.cpp the " +
		"first part. For Ollama and `lms import`, merge the parts first:")
	p.block("```sh\nllama-gguf-split --merge %s %s\n```", f.Parts[0].Name, p.Pattern.File(p.Base.Name, f.Size))
}

// ollamaFor returns what Ollama needs for one size.
func (p *page) ollamaFor(f File) start.Ollama {
	return p.Ollama.WithTypes(slices.Collect(maps.Keys(f.Types)))
}

// ollamaLimits names the sizes that Ollama cannot run, and the version that the others need.
func (p *page) ollamaLimits() {
	if p.Ollama.Refusal != "" {
		p.block("Do not use these files with Ollama, because %s.", p.Ollama.Refusal)
		return
	}
	for _, f := range p.Files {
		if why := p.ollamaFor(f).Refusal; why != "" {
			p.block("%s does not work with Ollama, because %s.", f.Size, why)
		}
	}
	if note := p.Ollama.VersionNote(); note != "" {
		p.block("Note that %s.", note)
	}
}

// comments matches the lines of a Modelfile that Ollama ignores.
var comments = regexp.MustCompile(`(?m)^#.*\n`)

// ollamaFromHub returns the command by which Ollama downloads and runs a file, "" for one in parts,
// which it cannot, and for names that it does not take. Its tag is a preset or a file's name.
func (p *page) ollamaFromHub(f File) string {
	tag := f.Parts[0].Name
	if export.IsPreset(f.Size) {
		tag = f.Size
	}
	refused := func(name string) bool { return start.OllamaName(name) != strings.ToLower(name) }
	if len(f.Parts) > 1 || slices.ContainsFunc(append(strings.Split(p.Repo, "/"), tag), refused) {
		return ""
	}
	return fmt.Sprintf("ollama run hf.co/%s:%s", p.Repo, tag)
}

func (p *page) types() {
	p.block("## Types inside")
	p.line("| file | share of the matrices' bytes |\n|---|---|")
	for _, f := range p.Files {
		var total int64
		for _, n := range f.Types {
			total += n
		}
		var shares []string
		for _, t := range slices.SortedFunc(maps.Keys(f.Types), func(a, b string) int { return cmp.Or(cmp.Compare(f.Types[b], f.Types[a]), cmp.Compare(a, b)) }) {
			share := fmt.Sprintf("%.0f", 100*float64(f.Types[t])/float64(total))
			if share == "0" {
				share = `\<1`
			}
			shares = append(shares, fmt.Sprintf("`%s` %s %%", t, share))
		}
		p.line("| %s | %s |", f.Size, strings.Join(shares, ", "))
	}
	p.line("")
}

func (p *page) method() {
	p.block("## How they were made")
	ref := p.Base.Ref
	if r, err := hub.Parse(ref); err == nil {
		r.Revision = p.Base.Commit
		ref = r.String()
		p.line("- Original: `%s` at commit `%s`.", r.Repo(), p.Base.Commit)
	} else {
		name := p.Base.Name
		if p.Base.Vocabulary != "" {
			name = p.Base.Ref
		}
		p.line("- Original: %s, with the SHA-256 `%s`.", name, p.Base.Digest)
	}
	byTokens := func(a, b File) int { return cmp.Compare(a.Tokens, b.Tokens) }
	tokens := grouped(slices.MinFunc(p.Files, byTokens).Tokens)
	if most := grouped(slices.MaxFunc(p.Files, byTokens).Tokens); most != tokens {
		tokens += " to " + most
	}
	calibration, heldOut := "the text that comes with paretopress", "a held-out part of the same text"
	if text := p.Settings["text"]; text != "" {
		calibration = quoted(text)
	}
	if text := p.Settings["held-out-text"]; text != "" {
		heldOut = quoted(text)
	}
	if file := p.Settings["imatrix"]; file != "" {
		calibration = "the importance matrix " + quoted(file) + ", with types chosen on " + calibration
	}
	p.line("- Calibrated on %s. Measured on %s tokens of %s, in windows of %d; on another kind of text the numbers will differ.", calibration, tokens, heldOut, p.Files[0].Window)
	for _, e := range p.Extras {
		if e.Importance {
			p.line("- [%s](%[1]s) is not a model but an importance matrix, for `llama-quantize --imatrix`.", e.Name)
		}
	}
	if sizes := p.Mislabelled(); len(sizes) > 0 {
		p.line("- The metadata of %s names an earlier license or base model. This page has the corrected ones.", strings.Join(sizes, ", "))
	}
	p.line("- [%s](%[1]s) contains the figures on this page in machine-readable form.", ManifestFile)
	p.line("\n```sh")
	var searches []string
	for _, f := range p.Files {
		searches = union(searches, []string{f.Search})
	}
	for _, search := range searches {
		p.line("%s", p.command(ref, search))
	}
	p.block("```")
}

// command returns the command that makes the files of one kind of search.
func (p *page) command(ref, search string) string {
	var sizes []string
	for _, f := range p.Files {
		if f.Search == search {
			sizes = append(sizes, f.Size)
		}
	}
	words := []string{"paretopress publish", jobs.ShellWord(ref), "--sizes", strings.Join(sizes, ",")}
	for _, name := range slices.Sorted(maps.Keys(p.Settings)) {
		words = append(words, "--"+name, jobs.ShellWord(p.Settings[name]))
	}
	if search != "" {
		words = append(words, search)
	}
	return strings.Join(append(words, "--out", p.Base.Name+"-GGUF"), " ")
}

func (p *page) digests() {
	p.block("## Checksums")
	p.line("| file | bytes | SHA-256 |\n|---|---:|---|")
	for _, part := range p.parts() {
		p.line("| [%s](%[1]s) | %s | `%s` |", part.Name, grouped(part.Bytes), part.SHA256)
	}
	p.line("")
}

// KLText returns the KL divergence with three digits that count, and its standard error if it has
// one.
func (f File) KLText() string {
	decimals := 4
	if f.KL.Value > 0 {
		decimals = min(max(2-int(math.Floor(math.Log10(f.KL.Value))), 1), 6)
	}
	if f.KL.Error == 0 { // of a single window
		return strconv.FormatFloat(f.KL.Value, 'f', decimals, 64)
	}
	return f.KL.Text(decimals)
}

// link returns the size of a file as a link to it.
func link(f File) string { return fmt.Sprintf("[%s](%s)", f.Size, f.Parts[0].Name) }

// quoted returns a user's words as code.
func quoted(s string) string { return "`" + strings.NewReplacer("`", "'", "\n", " ").Replace(s) + "`" }

// either lists words as "a, b or c".
func either(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// grouped formats a number that is not negative with commas between its thousands.
func grouped(n int64) string {
	if n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
