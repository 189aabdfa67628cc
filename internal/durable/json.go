package durable

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/fault"
)

// ReadJSON reads a JSON file into v. Errors name the file. If it is not JSON of the right form, the
// error is [fault.ErrDamaged].
func ReadJSON(name string, v any) error {
	data, err := ReadFile(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("%s: %w", name, err))
	}
	return nil
}

// EncodeJSON returns v as JSON on one line. It panics if the type of v cannot be encoded.
func EncodeJSON(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic("durable: " + err.Error())
	}
	return append(data, '\n')
}

// PublishJSON writes v as JSON to a file in folder; see [Publish].
func PublishJSON(folder, name string, v any) error {
	return Publish(filepath.Join(folder, filepath.FromSlash(name)), EncodeJSON(v))
}

// Digest returns the SHA-256 of the parts, each preceded by its length, in hexadecimal.
func Digest(parts ...[]byte) string {
	h := sha256.New()
	for _, p := range parts {
		fmt.Fprintf(h, "%d\n", len(p))
		h.Write(p)
	}
	return hex.EncodeToString(h.Sum(nil))
}
