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

// tokenizerFindings computes, on first use, what there is to say about the tokenizer of a Hugging
// Face checkpoint. For a GGUF file, all functions are nil.
type tokenizerFindings struct {
	warnings    func() []string
	ggufNotes   func() []string
	corrections func() (map[string][]byte, error)
}

func (c *Checkpoint) examine(files *tokenizer.Folder) tokenizerFindings {
	return tokenizerFindings{
		warnings:    sync.OnceValue(files.Warnings),
		corrections: sync.OnceValues(files.Corrections),
		ggufNotes: sync.OnceValue(func() []string {
			v, vocabularyErr := c.Vocabulary()
			source, err := c.Tokenizer()
			if vocabularyErr != nil || err != nil {
				return nil // Whoever writes the file reports the error.
			}
			return v.GGUFNotes(source)
		}),
	}
}

// tokenizerWarnings returns the contradictions between the tokenizer's files.
func (c *Checkpoint) tokenizerWarnings() []string {
	if c.findings.warnings == nil || c.open() != nil {
		return nil
	}
	return slices.Concat(c.findings.warnings(), c.endWarnings())
}

// GGUFTokenizerNotes describes the texts that llama.cpp encodes differently from this Hugging Face
// checkpoint when it runs a GGUF file of it (see [tokenizer.Vocabulary.GGUFNotes]), and the end
// tokens at which it does not stop. There are none if the model is a GGUF file.
func (c *Checkpoint) GGUFTokenizerNotes() []string {
	if c.findings.ggufNotes == nil {
		return nil
	}
	return slices.Concat(c.findings.ggufNotes(), c.endNotes())
}

// TokenizerCorrections returns the files that a checkpoint made from this one needs beside or in
// place of this one's tokenizer files: see [tokenizer.Folder.Corrections]. There are none if the
// model is a GGUF file. The caller must not change the map.
func (c *Checkpoint) TokenizerCorrections() (map[string][]byte, error) {
	if err := c.open(); err != nil || c.findings.corrections == nil {
		return nil, err
	}
	files, err := c.findings.corrections()
	if err != nil {
		return nil, fmt.Errorf("model: %s: %w", c.ref, err)
	}
	return files, nil
}
