package bank

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/packed"
)

// importOperators is [Header.Operators] of an import.
const importOperators = "import/1"

// pinDigits is the length of the id in a reference to an import.
const pinDigits = 12

// ImportHeader returns the header of an import: a bank of levels that other tools have made, given
// the digests of the model and of the files with those levels. An import never changes, and its
// name is that of its folder.
func ImportHeader(model, files string) Header {
	return Header{Model: model, Calibration: files, Operators: importOperators}
}

// IsImport reports whether the header is one of [ImportHeader].
func (h Header) IsImport() bool { return h.Operators == importOperators }

// OpenImport opens an import in a folder of banks. ref is its name, or what [PinImports] has made
// of that. The error wraps [ErrNotFound] if there is no such import, also if the name now stands
// for other levels.
func OpenImport(folder, ref string) (*Bank, error) {
	name, pin, pinned := strings.Cut(ref, "@")
	if checkName("bank", name, unitSigns) != nil {
		return nil, fmt.Errorf("%w: %q is not the name of an import made by paretopress bank import", ErrNotFound, name)
	}
	b, err := Open(filepath.Join(folder, name))
	switch {
	case errors.Is(err, ErrNotFound) || err == nil && !b.header.IsImport():
		return nil, fmt.Errorf("%w: %s has no import %s: create it with paretopress bank import", ErrNotFound, folder, name)
	case err == nil && pinned && pin != b.header.ID()[:pinDigits]:
		return nil, fmt.Errorf("%w: %s and %s were imported from different files", ErrNotFound, b.dir, ref)
	}
	return b, err
}

// PinImports returns references to imports in a folder of banks as NAME@ID, which stands for their
// present levels and no others. Its errors are those of [OpenImport].
func PinImports(folder string, refs []string) (pinned []string, err error) {
	for _, ref := range refs {
		b, err := OpenImport(folder, ref)
		if err != nil {
			return nil, err
		}
		pinned = append(pinned, filepath.Base(b.dir)+"@"+b.header.ID()[:pinDigits]) // it has mapped nothing
	}
	return pinned, nil
}

// local returns a level from the files of the bank, or of the imports that its header names.
func (b *Bank) local(unit, level string) (packed.Matrix, error) {
	w, err := b.own(unit, level)
	if !errors.Is(err, ErrNotFound) {
		return w, err
	}
	for ref := range strings.FieldsSeq(b.header.Imports) {
		if from := b.imported(ref); from != nil {
			if w, err := from.own(unit, level); !errors.Is(err, ErrNotFound) {
				return w, err
			}
		}
	}
	return nil, err
}

// imported returns an import beside the bank, which stays open with it. It returns nil if there is
// none, as on a machine that gets its levels from a [Remote].
func (b *Bank) imported(ref string) *Bank {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.imports[ref] == nil && b.imports != nil {
		if from, err := OpenImport(filepath.Join(b.dir, ".."), ref); err == nil {
			b.imports[ref] = from
		}
	}
	return b.imports[ref]
}
