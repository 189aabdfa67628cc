package collection

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/paretopress/paretopress/internal/durable"
)

// Publishers add to their READMEs. The generated text therefore ends with a seal, a comment with
// its digest: what follows the seal is kept, and a change before it is noticed instead of lost.

// seal matches that comment.
var seal = regexp.MustCompile(`(?m)^<!-- paretopress [0-9a-f]{12}: .*-->$\n?`)

// sealed returns generated text with its seal.
func sealed(text []byte) []byte {
	return fmt.Appendf(bytes.Clone(text), "<!-- paretopress %s: the text above is generated; what you write below this line is kept. -->\n", durable.Digest(text)[:12])
}

// ownText returns what the user has written below the README's seal. It fails if the text above the
// seal has changed.
func (c *Collection) ownText() ([]byte, error) {
	data, err := os.ReadFile(c.path(ReadmeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")) // as editors on Windows leave it
	at := seal.FindIndex(data)
	if at == nil || !bytes.Equal(bytes.TrimSpace(sealed(data[:at[0]])), bytes.TrimSpace(data[:at[1]])) {
		return nil, fmt.Errorf("the generated part of %s was edited: move the file away, publish again, "+
			"and put your text below the last line of the new file", c.path(ReadmeFile))
	}
	return data[at[1]:], nil
}
