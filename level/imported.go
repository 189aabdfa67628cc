package level

import (
	"fmt"
	"regexp"
	"strconv"

	"github.com/paretopress/paretopress/internal/obs"
	"github.com/paretopress/paretopress/internal/packed"
)

// imported is a matrix that another tool has made. Its name says all that is known without the
// weights: import-SOURCE.TAG-FORM, where FORM is a type of ggml or a number of bytes, as in 4096B.
type imported struct {
	source string          // name of the import
	tag    string          // which of its files or levels
	kind   packed.GGMLType // if bytes is 0
	bytes  int64           // as the tool that made it counts them
}

// importedName matches the names of imported levels.
var importedName = regexp.MustCompile(`^import-([\w-]{1,64})\.([\w.-]{1,64})-(?:([1-9]\d{0,12})B|(\w+))$`)

// ImportedGGML returns the level of a tensor in a quantized type of ggml from the import called
// source. tag tells the files of that import apart. Both have 1 to 64 letters, digits, - and _, and
// a tag may have dots; other names are errors.
func ImportedGGML(source, tag string, t packed.GGMLType) (Level, error) {
	return imported{source: source, tag: tag, kind: t}.level()
}

// ImportedBytes is like [ImportedGGML] for a matrix in a form that only its maker knows, and that
// takes from 1 byte to a terabyte there.
func ImportedBytes(source, tag string, bytes int64) (Level, error) {
	if bytes < 1 || bytes > 1<<40 {
		return Level{}, fmt.Errorf("level %q has %d bytes, want 1 to 2^40", tag, bytes)
	}
	return imported{source: source, tag: tag, bytes: bytes}.level()
}

// level returns the level of an operator whose name can be read again.
func (i imported) level() (Level, error) {
	if read, err := parseImported(i.String()); err != nil || read != i {
		return Level{}, fmt.Errorf("level %q of import %q: want names of 1 to 64 letters, digits, - and _",
			i.tag, i.source)
	}
	return Of(i), nil
}

func parseImported(name string) (imported, error) {
	if m := importedName.FindStringSubmatch(name); m != nil {
		bytes, _ := strconv.ParseInt(m[3], 10, 64) // 0 if the name has a type
		if kind, ok := packed.ParseGGMLType(m[4]); ok || bytes > 0 {
			return imported{m[1], m[2], kind, bytes}, nil
		}
	}
	return imported{}, fmt.Errorf("level %q: want an imported level as paretopress bank ls BANK lists it", name)
}

// Imported reports whether another tool has made the level, so that it cannot be built.
func (l Level) Imported() bool { return l.Needs() == Import }

// Number returns the integer that stands for the level in EvoPress's files: the one that it was
// imported under or, of integers in groups, their bits. ok is false if there is none.
func (l Level) Number() (n int, ok bool) {
	if i, is := l.operator.(imported); is {
		n, err := strconv.Atoi(i.tag)
		return n, err == nil && i.bytes > 0 && strconv.Itoa(n) == i.tag
	}
	layout, ok := l.Integers()
	return layout.Bits, ok
}

// String returns the name of the level.
func (i imported) String() string {
	form := strconv.FormatInt(i.bytes, 10) + "B"
	if t, ok := i.GGML(); ok {
		form = t.String()
	}
	return "import-" + i.source + "." + i.tag + "-" + form
}

// GGML returns the type of a tensor from a GGUF file.
func (i imported) GGML() (packed.GGMLType, bool) { return i.kind, i.bytes == 0 }

// Fits returns an error if the rows are not whole blocks of the level's type.
func (i imported) Fits(rows, cols int) error {
	if t, ok := i.GGML(); ok {
		return OfGGML(t).Fits(rows, cols)
	}
	return nil
}

// Bytes returns the size of the matrix.
func (i imported) Bytes(rows, cols int) int64 {
	if t, ok := i.GGML(); ok {
		return t.Bytes(rows, cols)
	}
	return i.bytes
}

// Build returns an error that says where the level comes from.
func (i imported) Build([]float32, int, int, *obs.Factor) (packed.Matrix, error) {
	return nil, fmt.Errorf("the bank %s is gone or damaged: recreate it with paretopress bank import", i.source)
}
