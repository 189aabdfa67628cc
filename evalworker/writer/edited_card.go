package writer

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
)

// cardChecksum matches the last line of a GGUF file's model card, which shows whether the user has
// edited the card. Markdown does not display it.
var cardChecksum = regexp.MustCompile(`\n<!-- checksum [0-9a-f]{8} -->\r?\n?`)

// sealed returns a model card with the checksum of its present text.
func sealed(card []byte) []byte {
	text := cardChecksum.ReplaceAll(card, nil)
	return fmt.Appendf(text, "\n<!-- checksum %08x -->\n", crc32.ChecksumIEEE(text))
}

// isEdited reports whether a model card has changed since it was sealed. The cards of earlier
// versions have no checksum, and never count as edited.
func isEdited(card []byte) bool { return cardChecksum.Match(card) && !bytes.Equal(card, sealed(card)) }

// keepEdited copies the model card at path to NAME-edited.md if the user has edited it.
func keepEdited(path string) error {
	card, _ := os.ReadFile(path) // There may be no card yet.
	if !isEdited(card) {
		return nil
	}
	for {
		path = strings.TrimSuffix(path, cardSuffix) + "-edited" + cardSuffix
		kept, err := os.ReadFile(path)
		if err != nil {
			return durable.Write(path, card)
		}
		if bytes.Equal(kept, card) {
			return nil
		}
	}
}

// WriteCard writes the model card of a GGUF file to path. If it replaces a card that the user has
// edited, that one is kept beside it as NAME-edited.md.
func WriteCard(path string, card []byte) error {
	card = sealed(card)
	if has, _ := os.ReadFile(path); bytes.Equal(has, card) {
		return nil
	}
	if err := keepEdited(path); err != nil {
		return err
	}
	return durable.Write(path, card)
}
