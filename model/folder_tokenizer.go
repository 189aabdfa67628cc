package model

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"

	"github.com/paretopress/paretopress/model/tokenizer"
)

// takeTokenizer opens the files that identify the tokenizer. There may be none.
func takeTokenizer(take source) (map[string][]byte, error) {
	files := map[string][]byte{}
	for _, names := range append(tokenizer.FolderFiles[:], []string{tokenizer.TekkenFile}) {
		for i, name := range names {
			f, err := take(name)
			if errors.Is(err, fs.ErrNotExist) {
				if i == 0 {
					break
				}
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("model: %w", err)
			}
			if files[name], err = f.text(); err != nil {
				return nil, err
			}
		}
		if len(files) > 0 {
			break
		}
	}
	return files, nil
}

// folderTokenizer is the tokenizer of a Hugging Face checkpoint. It reads the files once, on first
// use, because a large vocabulary takes a second to parse.
type folderTokenizer struct {
	read      func() *tokenizer.Reading
	ggufNotes func() []string
}

func newFolderTokenizer(files *tokenizer.Folder) *folderTokenizer {
	t := &folderTokenizer{read: sync.OnceValue(files.Read)}
	t.ggufNotes = sync.OnceValue(func() []string {
		v, vocabularyErr := t.Vocabulary()
		source, err := t.Tokenizer()
		if vocabularyErr != nil || err != nil {
			return nil // Whoever writes the file reports the error.
		}
		return v.GGUFNotes(source)
	})
	return t
}

func (t *folderTokenizer) Tokenizer() (*tokenizer.Tokenizer, error)   { return t.read().Tokenizer() }
func (t *folderTokenizer) Vocabulary() (*tokenizer.Vocabulary, error) { return t.read().Vocabulary() }

// tokenizerWarnings returns the contradictions between the tokenizer's files.
func (c *Checkpoint) tokenizerWarnings() []string {
	if c.ownTokenizer == nil || c.open() != nil {
		return nil
	}
	return slices.Concat(c.ownTokenizer.read().Warnings(), c.endWarnings())
}

// GGUFTokenizerNotes describes the texts that llama.cpp encodes differently from this Hugging Face
// checkpoint when it runs a GGUF file of it (see [tokenizer.Vocabulary.GGUFNotes]), and the end
// tokens at which it does not stop. There are none if the model is a GGUF file.
func (c *Checkpoint) GGUFTokenizerNotes() []string {
	if c.ownTokenizer == nil || c.open() != nil {
		return nil
	}
	return slices.Concat(c.ownTokenizer.ggufNotes(), c.endNotes())
}

// TokenizerCorrections returns the files that a checkpoint made from this one needs beside or in
// place of this one's tokenizer files: see [tokenizer.Reading.Corrections]. There are none if the
// model is a GGUF file. The caller must not change the map.
func (c *Checkpoint) TokenizerCorrections() (map[string][]byte, error) {
	if err := c.open(); err != nil || c.ownTokenizer == nil {
		return nil, err
	}
	files, err := c.ownTokenizer.read().Corrections()
	if err != nil {
		return nil, fmt.Errorf("model: %s: %w", c.ref, err)
	}
	return files, nil
}
