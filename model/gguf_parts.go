package model

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/purpose"
	"github.com/paretopress/paretopress/model/gguf"
)

// openParts opens a GGUF file with the other parts of its model, and calls read to complete the
// checkpoint from their content. The checkpoint then owns the file.
func openParts(f *file, read func(c *Checkpoint, g *gguf.File) error) (*Checkpoint, error) {
	c := &Checkpoint{ref: f.name, tensors: map[string]Tensor{}}
	g, err := c.joinParts(f)
	if err == nil {
		err = purpose.CheckGGUF(g)
	}
	if err == nil {
		g, err = c.withoutAbsentMTP(g)
	}
	if err == nil {
		err = adviseFP8(g, checkFP8Scales(g))
	}
	if err == nil {
		c.meta = g.Metadata
		err = adviseMalformed(adviseFP8(g, read(c, g)), convertAgain)
	}
	if errors.Is(err, gguf.ErrUnknownType) { // with its default options, the converter may write the same file again
		err = advise(err, "give the model's Hugging Face checkpoint, or a GGUF file in 16 bits (%s --outtype bf16)", convertCommand("FOLDER"))
	}
	if err != nil {
		others := slices.DeleteFunc(c.files, func(other *file) bool { return other == f })
		return nil, errors.Join(err, release(others))
	}
	for _, f := range c.files {
		c.weights += int64(len(f.data))
	}
	return c, nil
}

// joinParts parses a GGUF file. If it is one part of a model, it opens the others beside it. It
// adds the files of all parts in order to the checkpoint, and returns their content as one file's.
func (c *Checkpoint) joinParts(f *file) (*gguf.File, error) {
	g, err := gguf.Parse(f.data)
	if err != nil {
		return nil, err
	}
	part, count, err := g.Part()
	if err != nil || count == 1 {
		c.files, c.parts = []*file{f}, []*gguf.File{g}
		return g, err
	}
	prefix, _, n, ok := gguf.ParsePartName(f.name)
	if !ok || n != count {
		return nil, advise(fault.Malformed("the file is part %d of a model in %d parts", part+1, count), "name it NAME%s, and the others likewise", gguf.PartName("", part, count))
	}
	for i := range count {
		if i == part {
			c.files, c.parts = append(c.files, f), append(c.parts, g)
			continue
		}
		name := gguf.PartName(prefix, i, count)
		other, err := mapFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, advise(fault.Malformed("part %s of the model is missing", filepath.Base(name)), "download it into the same directory")
		}
		if err != nil {
			return nil, err
		}
		c.files = append(c.files, other)
		p, err := gguf.Parse(other.data)
		if err != nil {
			return nil, fmt.Errorf("part %s: %w", filepath.Base(name), err)
		}
		if at, n, err := p.Part(); err != nil || at != i || n != count {
			return nil, fault.Malformed("part %s is part %d of %d by its metadata", filepath.Base(name), at+1, n)
		}
		c.parts = append(c.parts, p)
	}
	joined := *c.parts[0]
	return &joined, joined.Join(c.parts[1:])
}
