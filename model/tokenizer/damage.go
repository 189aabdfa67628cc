package tokenizer

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/fault"
)

// ErrDamaged marks the error of a tokenizer whose files are well-formed, but which cannot have been
// the one that its model was trained with. The error says how to repair it.
var ErrDamaged = errors.New("the tokenizer is damaged")

func damaged(format string, args ...any) error {
	return fault.Mark(fault.ErrMalformed, fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...)))
}

// removeTokensWithoutRows removes the added tokens that have no row in the embedding. That is
// harmless for a token that only pads batches or stands for an image, as Gemma 3's last token does.
func (c *combined) removeTokensWithoutRows() error {
	essential := []string{c.ends.first, c.roleToken("eos_token")}
	roles := slices.Collect(maps.Values(c.names))
	var missed []string
	fatal := false
	c.json.Added = slices.DeleteFunc(c.json.Added, func(a addedJSON) bool {
		if a.ID < int64(c.Rows) {
			return false
		}
		delete(c.json.Model.Vocab, a.Content)
		needed := slices.Contains(essential, a.Content)
		if needed || c.templates.mention(a.Content) || !slices.Contains(roles, a.Content) {
			missed = append(missed, a.Content)
		}
		fatal = fatal || needed
		return true
	})
	if len(missed) == 0 {
		return nil
	}
	cause := fmt.Sprintf("the embedding has %d rows, and none for the tokens %s", c.Rows, listTokens(missed))
	const repair = "copy the tokenizer files and the chat template from the model that the embedding comes from, " +
		"or add the rows (resize_token_embeddings in transformers) and train them"
	if fatal {
		c.unusable = damaged("%s, so the model cannot begin or end a text: %s", cause, repair)
	}
	c.warn("%s, so they are read as ordinary text and never generated: %s", cause, repair)
	return nil
}

// checkSpaces returns an error if the tokenizer writes spaces differently from the words of its
// vocabulary. Some versions of transformers 5 save a byte-level vocabulary with SentencePiece's
// rules, or the reverse, if tokenizer_class names the other kind.
func (t *Tokenizer) checkSpaces() error {
	otherSpace := []byte(spmSpace)
	if t.bpe.chars {
		otherSpace = []byte(string(byteRune[' ']))
	}
	own, other := 0, 0
	for _, piece := range t.pieces {
		switch {
		case bytes.HasPrefix(piece, otherSpace):
			other++
		case bytes.HasPrefix(piece, []byte(" ")):
			own++
		}
	}
	if other <= own {
		return nil
	}
	return damaged("it loses the spaces of a text, because its vocabulary writes them as %s and its rules do not: copy "+
		"tokenizer.json and tokenizer_config.json from the base model that this one was made from", otherSpace)
}

// warnOfLostText reports the ordinary characters that do not survive encoding and decoding.
func (c *combined) warnOfLostText(tok *Tokenizer) {
	var lost []string
	for _, char := range strings.Split("aZ7 .'\n", "") {
		// Some tokenizers put a space before the text, or before each word.
		decoded := bytes.TrimLeft(tok.Decode(tok.Encode([]byte("x"+char+"x"))), " ")
		if !bytes.Contains(decoded, []byte(char)) {
			lost = append(lost, char)
		}
	}
	if len(lost) > 0 {
		c.warn("the tokenizer loses the characters %s of a text: if the model was not trained so, copy the "+
			"tokenizer files from the base model that it was made from", listTokens(lost))
	}
}
