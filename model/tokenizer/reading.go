package tokenizer

// Reading has all that the files of a [Folder] say. It does not refer to their content, and is safe
// for concurrent use.
type Reading struct {
	tokenizer      *Tokenizer
	tokenizerErr   error
	vocabulary     *Vocabulary
	vocabularyErr  error
	warnings       []string
	corrections    map[string][]byte
	correctionsErr error
}

// Read parses the tokenizer's files. The methods of the result return its errors.
func (t *Folder) Read() *Reading {
	r := new(Reading)
	c, err := t.combine()
	if err != nil {
		r.tokenizerErr, r.vocabularyErr = err, err
		return r
	}
	r.tokenizer, r.tokenizerErr = c.tokenizer()
	r.vocabulary, r.vocabularyErr = c.vocabulary()
	if r.tokenizerErr == nil && r.vocabularyErr == nil {
		c.warnOfOtherPieces()
		c.warnOfClass(r.tokenizer)
		c.warnOfLostText(r.tokenizer)
		r.warnings = c.warnings
	}
	r.corrections, r.correctionsErr = c.corrections()
	return r
}

// Tokenizer returns the tokenizer. It encodes text as transformers does with the same files, except
// in the cases that [Reading.Warnings] reports.
func (r *Reading) Tokenizer() (*Tokenizer, error) { return r.tokenizer, r.tokenizerErr }

// Vocabulary returns the tokenizer in neutral form.
func (r *Reading) Vocabulary() (*Vocabulary, error) { return r.vocabulary, r.vocabularyErr }

// Warnings returns the contradictions between the tokenizer's files, and what the tokenizer loses.
// Each is one line that says which file is followed, or how to repair the checkpoint. There are none
// if the tokenizer or the vocabulary cannot be read. The caller must not change the slice.
func (r *Reading) Warnings() []string { return r.warnings }

// Corrections returns the files, by their names, that a copy of the checkpoint needs beside or in
// place of its own, so that AutoTokenizer in transformers reads the same tokenizer as this package:
// a chat template that only a processor would find, a tokenizer.json for tekken.json, one with
// Mistral's true pattern, and the true class of Qwen3.5. Most checkpoints need none. Neither does
// one whose tokenizer this package cannot read.
func (r *Reading) Corrections() (map[string][]byte, error) { return r.corrections, r.correctionsErr }
