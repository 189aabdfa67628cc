package bank

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
)

// version is the version of the format of manifests and shards.
const version = 1

// Header identifies what the levels of a bank were built from.
type Header struct {
	Model       string `json:"model"`       // digest of the model
	Calibration string `json:"calibration"` // digest of text, windows and numerics of the Hessians; empty: none
	Operators   string `json:"operators"`   // names and versions of the operators
	// Fold has the scales that were folded into the model before its levels were built, as package
	// model writes them. The levels fit only that form of it. Empty: none.
	Fold string `json:"fold,omitempty"`
	// Rotation is the size of the blocks in which the levels are stored rotated; 0: they are not.
	Rotation int `json:"rotation,omitempty"`
	// Imports are banks beside this one whose levels it serves as its own, without copying them:
	// what [PinImports] returns, joined by spaces.
	Imports string `json:"imports,omitempty"`
}

// ID returns a digest of the header, 64 hexadecimal digits.
func (h Header) ID() string {
	about := fmt.Appendf(nil, "paretopress bank %d\n%q\n%q\n%q\n", version, h.Model, h.Calibration, h.Operators)
	if h.Rotation > 0 {
		about = fmt.Appendf(about, "rotation %d\n", h.Rotation)
	}
	if h.Imports != "" {
		about = fmt.Appendf(about, "imports %q\n", h.Imports)
	}
	sum := sha256.Sum256(append(about, h.Fold...))
	return hex.EncodeToString(sum[:])
}

// manifest is the content of manifest.json.
type manifest struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	ID      string `json:"id"`
	Header
}

const (
	manifestName   = "manifest.json"
	manifestFormat = "paretopress-bank"
)

// encode returns the manifest of a header. There is only one valid encoding.
func (h Header) encode() ([]byte, error) {
	data, err := json.MarshalIndent(manifest{manifestFormat, version, h.ID(), h}, "", "  ")
	return append(data, '\n'), err
}

// readManifest reads the manifest of the bank in dir.
func readManifest(dir string) (Header, error) {
	path := filepath.Join(dir, manifestName)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return Header{}, fmt.Errorf("%w: %s is not a bank: it has no %s", ErrNotFound, dir, manifestName)
	}
	if err != nil {
		return Header{}, fmt.Errorf("bank: %w", err)
	}
	return parseManifest(path, data)
}

func parseManifest(path string, data []byte) (Header, error) {
	var m manifest
	if err := json.Unmarshal(data, &m); err != nil {
		return Header{}, corrupt(path, "%v", err)
	}
	if m.Format != manifestFormat {
		return Header{}, corrupt(path, "format %q, want %q", m.Format, manifestFormat)
	}
	if m.Version != version {
		return Header{}, fmt.Errorf("bank: %s: version %d of the format; this program reads version %d", path, m.Version, version)
	}
	// The ID covers the fields, and they have only one encoding, so any other byte is damage.
	if want, err := m.Header.encode(); err != nil || !bytes.Equal(data, want) {
		return Header{}, corrupt(path, "its content does not match its id")
	}
	return m.Header, nil
}

// match returns an error unless h, the header of the bank in dir, equals want.
func (h Header) match(dir string, want Header) error {
	switch {
	case h.Model != want.Model:
		return fmt.Errorf("%w: %s was built from model %s, not %s", ErrOtherModel, dir, short(h.Model), short(want.Model))
	case h.Fold != want.Fold || h.Rotation != want.Rotation:
		return fmt.Errorf("%w: %s was built with other scales folded into the model, or another rotation", ErrOtherBuild, dir)
	case h.Imports != want.Imports:
		return fmt.Errorf("%w: %s has the imports %q, not %q", ErrOtherBuild, dir, h.Imports, want.Imports)
	case h != want:
		return fmt.Errorf("%w: %s was built with calibration %s and operators %q, not %s and %q",
			ErrOtherBuild, dir, short(h.Calibration), h.Operators, short(want.Calibration), want.Operators)
	}
	return nil
}

// short abbreviates a digest for messages.
func short(digest string) string { return cmp.Or(digest[:min(len(digest), 12)], "none") }

// publish writes the manifest of a new bank. It is no error if another process has just written it.
func (h Header) publish(dir string) error {
	data, err := h.encode()
	if err != nil {
		return fmt.Errorf("bank: %w", err)
	}
	if err := durable.Publish(filepath.Join(dir, manifestName), data); err != nil && !errors.Is(err, durable.ErrConflict) {
		return fmt.Errorf("bank: %w", err)
	}
	return nil
}
