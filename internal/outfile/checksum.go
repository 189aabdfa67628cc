package outfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"os"

	"github.com/paretopress/paretopress/internal/durable"
)

// ErrMismatch means that a file does not have the expected checksum.
var ErrMismatch = errors.New("its checksum has changed")

// Sum returns the SHA-256 of a file in hexadecimal.
func Sum(path string) (string, error) { return copyAndSum(io.Discard, path) }

func copyAndSum(w io.Writer, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, err = io.Copy(io.MultiWriter(h, w), f)
	return hex.EncodeToString(h.Sum(nil)), errors.Join(err, f.Close())
}

// Copy copies a file whose SHA-256 should be want, unless the destination has that checksum
// already. If the source has another one, the destination is left alone and the error wraps
// [ErrMismatch]. An empty want accepts the source as it is.
func Copy(from, to, want string) (err error) {
	if want == "" {
		if want, err = Sum(from); err != nil {
			return err
		}
	}
	if got, err := Sum(to); err == nil && got == want {
		return nil
	}
	return durable.WriteFrom(to, func(w io.Writer) error {
		got, err := copyAndSum(w, from)
		if err == nil && got != want {
			return ErrMismatch
		}
		return err
	})
}
