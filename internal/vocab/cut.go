package vocab

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/model"
)

// Cut is a model with the tokens that are to stay.
type Cut struct {
	Model  *model.Checkpoint // It must stay open while the cut is in use.
	Kept   Kept
	Record *Record // is written into the pruned model, unless it is nil
}

// files are the open files of a model, in one of the two formats.
type files interface {
	// tensors returns all stored tensors.
	tensors() []tensor
	// visitIDs calls visit for each token id in the settings. It refuses settings with which tokens
	// cannot be renumbered.
	visitIDs(visit renumbering) error
	write(ctx context.Context, path string, c Cut) error
}

// renumbering returns the new id of a token.
type renumbering func(id int) int

// withFiles calls use with the files of a model, exactly as they are stored.
func withFiles(ck *model.Checkpoint, use func(files) error) (err error) {
	var mapped mappings
	defer func() { err = errors.Join(err, mapped.release()) }()
	open := openCheckpoint
	if ck.GGUFPath() != "" {
		open = openGGUF
	}
	f, err := open(ck, &mapped)
	if err != nil {
		return err
	}
	for _, t := range f.tensors() {
		if err := t.check(ck.Config().Vocab); err != nil {
			return err
		}
	}
	return use(f)
}

// namedTokens returns the ids that a model's settings refer to.
func namedTokens(ck *model.Checkpoint) (map[int]bool, error) {
	named := map[int]bool{}
	return named, withFiles(ck, func(f files) error {
		return f.visitIDs(func(id int) int {
			named[id] = true
			return id
		})
	})
}

// TokenBytes returns the number of bytes that each token takes in the tensors of a model.
func TokenBytes(ck *model.Checkpoint) (bytes int64, err error) {
	err = withFiles(ck, func(f files) error {
		for _, t := range f.tensors() {
			if t.byToken() {
				bytes += int64(len(t.data) / ck.Config().Vocab)
			}
		}
		return nil
	})
	return bytes, err
}

// TokenShare returns the share of a model's parameters that each token takes. Unlike a share of
// bytes, it does not depend on how the model is quantized.
func TokenShare(c model.Config) float64 {
	parameters := 0
	for _, spec := range c.Tensors() {
		if (tensor{name: spec.Name, shape: spec.Shape}).byToken() {
			row := 1
			for _, n := range spec.Shape[1:] {
				row *= n
			}
			parameters += row
		}
	}
	return float64(parameters) / float64(c.Parameters())
}

// newID returns the id that a token gets, or -1 if it is removed. Ids outside the embedding, such
// as that of Gemma's image token, stay outside it.
func (c Cut) newID(id int) int {
	rows := c.Model.Config().Vocab
	at, kept := slices.BinarySearch(c.Kept, id)
	switch {
	case id < 0:
		return id
	case id >= rows:
		return id - rows + len(c.Kept)
	case !kept:
		return -1
	}
	return at
}

// Digest identifies the pruned model, including its chat templates and sampling settings.
func (c Cut) Digest() (string, error) {
	digest, err := c.Model.Digest()
	parts := [][]byte{[]byte(digest), durable.EncodeJSON(c.Kept), durable.EncodeJSON(c.Record)}
	for _, name := range glob(c.Model, settingsFiles) {
		data, unread := c.Model.ReadFile(name)
		parts = append(parts, []byte(name), data)
		err = errors.Join(err, unread)
	}
	return durable.Digest(parts...)[:16], err
}

// Path returns the path of the pruned model with the given name in a directory.
func (c Cut) Path(dir, name string) string {
	if c.Model.GGUFPath() != "" {
		name += ".gguf"
	}
	return filepath.Join(dir, name)
}

// Write writes the pruned model to a [Cut.Path] in an existing directory. Equal cuts give equal
// bytes. The write is not atomic, so the directory should be a temporary one.
func (c Cut) Write(ctx context.Context, path string) error {
	if err := durable.CheckSpace(path, c.Model.FileBytes()); err != nil {
		return err
	}
	return withFiles(c.Model, func(f files) error { return f.write(ctx, path, c) })
}

// Temporary writes the pruned model under a name into a new temporary directory, and calls use
// with its path. The model must be closed when use returns.
func (c Cut) Temporary(ctx context.Context, name string, use func(path string) error) error {
	dir, err := os.MkdirTemp("", "paretopress-vocabulary-")
	if err != nil {
		return err
	}
	defer func() { _ = durable.RemoveAll(dir) }() // A leftover does not spoil the result.
	path := c.Path(dir, name)
	if err := c.Write(ctx, path); err != nil {
		return fmt.Errorf("cannot write a copy of the model with the pruned vocabulary "+
			"(set TMPDIR to use another directory): %w", err)
	}
	return use(path)
}

// writeTensors writes a file with a header and the kept rows of tensors. It pads each tensor to a
// multiple of align bytes.
func (c Cut) writeTensors(ctx context.Context, path string, header []byte, all []tensor, align int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<20)
	_, err = w.Write(header)
	for i := 0; i < len(all) && err == nil; i++ {
		err = errors.Join(ctx.Err(), all[i].write(w, c.Kept, align))
	}
	return cmp.Or(err, w.Flush(), f.Close())
}
