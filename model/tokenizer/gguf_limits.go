package tokenizer

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// GGUFNotes describes the texts that llama.cpp encodes differently from source when it is given a
// GGUF file with this vocabulary. source must come from the same files as the vocabulary. Each note
// is one line. There are none if [Vocabulary.CheckGGUF] returns an error.
//
// GGUF has no keys for the flags of added tokens, or for the places where SentencePiece's leading
// space goes. The files of llama.cpp's converter differ from their checkpoints in the same ways.
func (v *Vocabulary) GGUFNotes(source *Tokenizer) (notes []string) {
	written, err := v.Tokenizer()
	if err != nil {
		return nil
	}
	differs := func(text string) bool {
		return !slices.Equal(source.Encode([]byte(text)), written.Encode([]byte(text)))
	}
	var added, spaced, inWords, composed []string
	for _, t := range v.Tokens {
		if !t.Type.matched() || t.Text == "" {
			continue
		}
		added = append(added, t.Text)
		switch {
		case v.phi3 && strings.TrimLeftFunc(t.Text, unicode.IsSpace) != t.Text: // The token before it may swallow its beginning.
			spaced = append(spaced, t.Text)
		case differs("(" + t.Text + ")"), differs("( " + t.Text + " )"), differs("(\n" + t.Text + "\n)"):
			spaced = append(spaced, t.Text)
		case differs("x" + t.Text + "x"):
			inWords = append(inWords, t.Text)
		case v.NFC && nfc(t.Text) != t.Text && differs(nfc(t.Text)):
			composed = append(composed, t.Text)
		}
	}
	note := func(tokens []string, format string) {
		if len(tokens) > 0 {
			notes = append(notes, fmt.Sprintf(format, listTokens(tokens))+
				"; GGUF cannot express this rule, and other text is not affected")
		}
	}
	note(spaced, "llama.cpp will treat the white space beside the added tokens %s differently from transformers")
	note(inWords, "llama.cpp will match the added tokens %s inside words, and transformers does not")
	note(composed, "llama.cpp will match the added tokens %s only where their accents are decomposed")
	note(overlapping(added), "where the added tokens %s overlap others in a text, llama.cpp will prefer the longer "+
		"token, and transformers the earlier one")
	if differs(" x") {
		notes = append(notes, "llama.cpp will put a second space before a text that begins with a space, and "+
			"transformers does not; GGUF cannot express this rule, and other text is not affected")
	}
	if len(notes) == 0 && differs(classSample) {
		notes = append(notes, "llama.cpp will split ordinary text into other tokens than the checkpoint's tokenizer "+
			"does, because GGUF cannot express its rules: run check on the file before you use it")
	}
	return notes
}

// overlapping returns the tokens whose end is the beginning of another token that is at least as
// long. Runs of white space are left out, because either rule gives the longest run.
func overlapping(tokens []string) (found []string) {
	longer := map[string][]string{} // the tokens by their proper prefixes
	for _, token := range tokens {
		for cut := range token {
			if cut > 0 && strings.TrimFunc(token, unicode.IsSpace) != "" {
				longer[token[:cut]] = append(longer[token[:cut]], token)
			}
		}
	}
	for _, token := range tokens {
		wins := func(other string) bool { return other != token && len(other) >= len(token) }
		for cut := range token {
			if cut > 0 && slices.ContainsFunc(longer[token[cut:]], wins) {
				found = append(found, token)
				break
			}
		}
	}
	return found
}
