package writer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/export"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
)

// IsFolder reports whether the format is one of folders.
func (in Input) IsFolder() bool { return in.Format == FormatHuggingFace || in.Format == FormatMLX }

// card returns the path of the model card.
func (in Input) card() string {
	if in.IsFolder() {
		return filepath.Join(in.Out, cardFile)
	}
	return in.Out + cardSuffix
}

// Names of model cards: in a folder, and after the name of a file.
const (
	cardFile   = "README.md"
	cardSuffix = ".md"
)

// files returns the paths of the files that are written next to the model.
func (in Input) files() []string {
	var files []string
	if in.Format == FormatGGUF && !in.NoCard {
		files = append(files, in.card())
	}
	if in.TensorTypes != "" {
		files = append(files, in.TensorTypes)
	}
	return files
}

// plainPath returns a path without a slash at its end, whose last element is a name.
func plainPath(path string) string {
	path = filepath.Clean(path)
	if base := filepath.Base(path); base == "." || base == ".." {
		if abs, err := filepath.Abs(path); err == nil {
			return abs
		}
	}
	return path
}

// stage makes a temporary folder in which a model is written and checked before it is moved to
// path.
func stage(path string) (dir string, discard func(), err error) {
	if dir, discard, err = durable.Stage(path); err != nil {
		err = fault.Job("writer: --out: %w", err)
	}
	return dir, discard, err
}

// checkPaths returns an error if one of the paths exists and may not be replaced.
func (in Input) checkPaths(paths ...string) error {
	for _, path := range paths {
		if path == in.Out && in.IsFolder() {
			if err := checkFolder(path, in.Force); err != nil {
				return err
			}
			continue
		}
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return fault.Job("writer: --out: %w", err)
		case !in.Force:
			return fault.Job("writer: %s exists already: give another path, or --force to replace it", path)
		case info.IsDir():
			return fault.Job("writer: %s is a directory: give the path of a file", path)
		case path == in.card():
			if !isCard(path) {
				return fault.Job("writer: %s, where the model card belongs, is not one that an export wrote: move it away, or give another path", path)
			}
		}
	}
	return nil
}

// isCard reports whether a file is a model card that an export wrote.
func isCard(path string) bool {
	data, err := os.ReadFile(path)
	return err == nil && export.IsCard(data)
}

// HasCard reports whether the model at path, a file or a folder, has a card that an export wrote.
func HasCard(path string) bool {
	return isCard(path+cardSuffix) || isCard(filepath.Join(path, cardFile))
}

// MadeBy reports whether the model at path, a file or a folder, has a card that names the command.
func MadeBy(path, command string) bool {
	for _, name := range []string{path + cardSuffix, filepath.Join(path, cardFile)} {
		if card, err := os.ReadFile(name); err == nil && export.MadeBy(card, command) {
			return true
		}
	}
	return false
}

// NoteSpeed adds a sentence on its measured speed to the card of the GGUF file at path. A card that
// is missing or that no export wrote is left as it is.
func NoteSpeed(path, sentence string) error {
	card, err := os.ReadFile(path + cardSuffix)
	if err != nil || !export.IsCard(card) {
		return nil
	}
	noted := export.WithSpeed(card, sentence)
	if !isEdited(card) {
		noted = sealed(noted)
	}
	return durable.Write(path+cardSuffix, noted)
}

// checkOwn returns an error if the model would take the place of a GGUF file that no export wrote.
// An export leaves its card beside the file.
func (in Input) checkOwn() error {
	if in.Format != FormatGGUF {
		return nil
	}
	return in.checkWritten(in.Out, isCard(in.card()), "has no model card of an export beside it")
}

// checkOwnAdapter applies the same check to the adapter beside the model, which the card names.
func (in Input) checkOwnAdapter() error {
	return in.checkWritten(in.adapter(), in.hasAdapter(), fmt.Sprintf("is not named by a model card of an export in %s", in.card()))
}

// hasAdapter reports whether an earlier export of the model wrote an adapter beside it.
func (in Input) hasAdapter() bool {
	card, err := os.ReadFile(in.card())
	return err == nil && export.IsCard(card) && bytes.Contains(card, []byte(filepath.Base(in.adapter())))
}

// checkWritten returns an error if there is a file at path and written does not say that an export
// wrote it; lacks says why it may be another. With --card none only GGUF files are replaced. A run
// may replace anything in its own folder.
func (in Input) checkWritten(path string, written bool, lacks string) error {
	if in.OfRun {
		return nil
	}
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fault.Job("writer: --out: %w", err)
	}
	magic := make([]byte, 4)
	_, err = io.ReadFull(f, magic)
	_ = f.Close() // opened for reading only
	if written || in.NoCard && err == nil && string(magic) == "GGUF" {
		return nil
	}
	return fault.Job("writer: %s %s, so it may be yours: move it away, or give another path", path, lacks)
}

// checkFolder returns an error if a model cannot be written to the folder path. Without force it
// must be new or empty.
func checkFolder(path string, force bool) error {
	entries, err := hidden.ReadDir(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case errors.Is(err, hidden.ErrNotDir):
		return fault.Job("writer: %s is a file: give the path of a directory", path)
	case err != nil:
		return fault.Job("writer: --out: %w", err)
	case len(entries) > 0 && !force:
		return fault.Job("writer: %s exists already: give another path, or --force to replace the model that an export wrote there", path)
	}
	replaced, err := replacedIn(path)
	if err != nil {
		return err
	}
	return ownFile(durable.Free(path, replaced, "config.json", cardFile, "model.safetensors"))
}

// replacedIn returns the names of the files in a folder that another model takes the place of:
// the files of an earlier export that are as they were written.
func replacedIn(path string) ([]string, error) {
	names, err := durable.Installed(path)
	if err != nil {
		return nil, fault.Job("writer: --out: %w", err)
	}
	if names == nil {
		names = export.Unlisted(path)
	}
	return names, nil
}

// ownFile returns the error for a file of the user's that has the name of one that an export
// writes.
func ownFile(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return fault.Job("writer: %w, and was edited or not written by an export: move it away, or give another path", err)
	}
	return err
}

// checkSources returns an error if one of the paths is a file that the export is made from, or a
// folder that holds the model or the run.
func (in Input) checkSources(x *Subject, paths ...string) error {
	sources := append(x.Slot.Checkpoint.Paths(), in.Folder)
	if !in.IsFolder() { // others than the model stay in a folder
		sources = append(sources, in.Config, in.Delta, in.Text)
	}
	return checkSources(sources, paths...)
}

func checkSources(sources []string, paths ...string) error {
	for _, path := range paths {
		if source := durable.Covers(path, sources...); source != "" {
			return fault.Job("writer: %s is the source, or a directory that holds it (%s): give another path", path, source)
		}
	}
	return nil
}

// install moves the model and its other files, which are complete in the folder of path, to where
// they belong, all or none.
func (in Input) install(path string, card export.Card, made exported) error {
	if !in.NoCard {
		staged := Input{Format: in.Format, Out: path}.card()
		var err error
		if in.IsFolder() { // A directory has a list of checksums, which protects its edited files.
			err = durable.Write(staged, card.Markdown())
		} else {
			err = cmp.Or(keepEdited(in.card()), WriteCard(staged, card.Markdown()))
		}
		if err != nil {
			return fmt.Errorf("writer: %w", err)
		}
	}
	if in.IsFolder() {
		return installFolder(path, in.Out, in.Force)
	}
	if in.TensorTypes != "" {
		if err := durable.Write(in.TensorTypes, export.TensorTypes(made.tensors)); err != nil {
			return fmt.Errorf("writer: --tensor-types: %w", err)
		}
	}
	var replaced []string
	if in.Force {
		replaced = append(replaced, made.files...)
		for _, name := range []string{in.Out, in.card(), in.adapter()} {
			if base := filepath.Base(name); (name != in.adapter() || made.adapter != "") && (name != in.card() || !in.NoCard) && !slices.Contains(replaced, base) {
				replaced = append(replaced, filepath.Base(name))
			}
		}
	}
	if err := durable.Merge(filepath.Dir(path), filepath.Dir(in.Out), replaced); err != nil {
		return fmt.Errorf("writer: %w", err)
	}
	return nil
}

// installFolder moves a complete model folder to path, where with force it takes the place of an
// earlier one.
func installFolder(from, path string, force bool) (err error) {
	var replaced []string
	if force {
		if replaced, err = replacedIn(path); err != nil {
			return err
		}
	}
	return ownFile(durable.Install(from, path, replaced))
}
