package collection

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model/gguf"
)

// Names of the files that every collection has.
const (
	ManifestFile = "paretopress.json"
	ReadmeFile   = "README.md"
	PictureFile  = "sizes.png"
	ParamsFile   = "params" // Ollama's settings, which the hub serves with every size
)

// ParseSizes reads a list with commas of llama.cpp's presets, such as Q4_K_M, and sizes, such as
// 4.5GB. It returns each once, as file names spell it.
func ParseSizes(list string) ([]string, error) {
	var sizes []string
	for _, given := range strings.Split(list, ",") {
		size := strings.ToUpper(strings.Join(strings.Fields(given), ""))
		if !export.IsPreset(size) {
			if bytes, err := jobs.ParseSize(size); err != nil || bytes == 0 || !sizeWithUnit.MatchString(size) {
				return nil, fmt.Errorf("%q is neither a size like 4.5GB nor one of the presets %s", given, strings.Join(export.PresetNames(), ", "))
			}
			size = strings.NewReplacer("KB", "kB", "IB", "iB").Replace(strings.TrimSuffix(size, "B") + "B")
		}
		sizes = union(sizes, []string{size})
	}
	return sizes, nil
}

var sizeWithUnit = regexp.MustCompile(`^[0-9.]+[KMGT]I?B?$`)

// Pattern is the name of a collection's files, with {size} for the size and, if it is wanted,
// {model} for the name of the model.
type Pattern string

// DefaultPattern gives the names by which the hub, llama.cpp, Ollama and LM Studio find a size.
const DefaultPattern Pattern = "{model}-{size}.gguf"

// Check returns an error unless the pattern gives every size a plain file name of its own.
func (p Pattern) Check() error {
	name := p.File("model", "size")
	_, _, _, part := gguf.ParsePartName(name)
	var problem error
	switch {
	case !strings.Contains(string(p), "{size}"):
		problem = errors.New("has no {size}, so all files would have the same name")
	case strings.ContainsAny(name, `/\`):
		problem = errors.New("contains a path, but the directory is set by --out")
	case strings.ContainsAny(name, "{}"):
		problem = errors.New("has braces other than {model} and {size}")
	case !strings.HasSuffix(name, ".gguf"):
		problem = errors.New("does not end in .gguf")
	case !plainName.MatchString(name):
		problem = errors.New("must begin with a letter or a digit, and have only these and . _ + -")
	case part:
		problem = errors.New("ends like a part of a split file")
	default:
		return nil
	}
	return fmt.Errorf("%q %w; want one like %s", p, problem, DefaultPattern)
}

// File returns the name of the file of a size.
func (p Pattern) File(model, size string) string {
	return strings.NewReplacer("{model}", model, "{size}", size).Replace(string(p))
}

var (
	// plainName matches a file name that needs no quoting in a shell, a URL or Markdown.
	// Persian and Indic scripts need the zero-width joiners.
	plainName = regexp.MustCompile(`^[\pL\pN][\pL\pM\pN\x{200c}\x{200d}._+-]*$`)
	// nameWord matches a part of such a name. Marks count only after a letter, not after an emoji.
	nameWord = regexp.MustCompile(`(?:\pL[\pM\x{200c}\x{200d}]*|[\pN._+-])+`)
	nonASCII = regexp.MustCompile(`[^[:ascii:]]`)
	unplain  = regexp.MustCompile(`[^A-Za-z0-9._+-]+`)
	// typeSuffix matches the type at the end of the name of a GGUF file.
	typeSuffix = regexp.MustCompile(`(?i)[-._](b?f16|fp16|fp?32|i?q\d(_[0-9a-z]+)+)$`)
	// companionWord matches the words by which `llama-server -hf` tells other files from models, in
	// lower case only (common/download.cpp). A model's name is followed by a hyphen.
	companionWord = regexp.MustCompile(`imatrix|mmproj|(mtp|dflash|eagle3|dspark)(-|$)`)
)

// ModelName returns what {model} stands for, given the name of a repository, a folder or a GGUF
// file. A file's own type is left out: programs that find F16 in a name take the file for that.
// Words for which [SkippedFor] would hide the files are in capitals.
func ModelName(source string) string {
	if prefix, _, _, ok := gguf.ParsePartName(source); ok {
		source = prefix + ".gguf"
	}
	if name, ok := strings.CutSuffix(source, ".gguf"); ok {
		source = typeSuffix.ReplaceAllString(name, "")
	}
	words := nameWord.FindAllString(norm.NFC.String(source), -1) // macOS decomposes accents in file names.
	name := cmp.Or(strings.Trim(strings.Join(words, "-"), "._+-"), "model")
	return companionWord.ReplaceAllStringFunc(name, strings.ToUpper)
}

// NameFor returns the [ModelName] of a source, or the name under which the collection already has
// that model: people have links to its files.
func (m Manifest) NameFor(source string) string {
	name := ModelName(source)
	had := ModelName(m.Base.Name)
	earlier := ModelName(nonASCII.ReplaceAllString(source, " ")) // Earlier versions kept only ASCII.
	if had == name || had == earlier && m.Base.Ref == source {
		return cmp.Or(m.Base.Name, name)
	}
	return name
}

// SkippedFor returns the word for which `llama-server -hf` does not take the collection's files for
// models, "" if it does.
func (r Recipe) SkippedFor() string {
	return companionWord.FindString(r.Pattern.File(r.Base.Name, "Q4_K_M"))
}
