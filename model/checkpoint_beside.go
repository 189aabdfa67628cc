package model

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/model/tokenizer"
)

// Glob lists the files of a Hugging Face folder whose names match a pattern of package path,
// sorted; none if the model is a GGUF file.
func (c *Checkpoint) Glob(pattern string) []string {
	if c.glob == nil {
		return nil
	}
	return c.glob(pattern)
}

// globIn returns a function that lists the files that match a pattern.
func globIn(fsys fs.FS) func(pattern string) []string {
	return func(pattern string) []string {
		names, _ := fs.Glob(hidden.FS(fsys), pattern) // the patterns are well-formed
		slices.Sort(names)
		return names
	}
}

// ReadFile reads another file of a Hugging Face folder, such as config.json or
// tokenizer_config.json, by its name. If it does not exist, or the model is a GGUF file, the error
// matches fs.ErrNotExist. An empty file is no error. For a model that also reads pictures,
// config.json holds the configuration of its text model.
func (c *Checkpoint) ReadFile(name string) ([]byte, error) {
	if err := c.open(); err != nil {
		return nil, err
	}
	if name != path.Base(name) && path.Dir(name) != tokenizer.TemplateFolder || strings.ContainsAny(name, `\:`) || strings.HasPrefix(name, ".") {
		return nil, fmt.Errorf("model: %q is not the name of a file beside a model", name)
	}
	if c.folder == nil {
		return nil, fmt.Errorf("model: %s: no %s: %w", c.ref, name, fs.ErrNotExist)
	}
	if name == "config.json" && c.settings != nil {
		return slices.Clone(c.settings), nil
	}
	data, err := c.folder.read(name)
	if errors.Is(err, errEmpty) {
		return []byte{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("model: %s: %w", c.ref, err)
	}
	return data, nil
}
