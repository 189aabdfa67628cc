package outfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
)

// ErrMismatch means that a file does not have the expected checksum.
var ErrMismatch = errors.New("its checksum has changed")

// crcPrefix tells a checksum from [CRC] apart from one from [Sum].
const crcPrefix = "crc32c:"

// Sum returns the SHA-256 of a file in hexadecimal.
func Sum(path string) (string, error) { return copyAndSum(io.Discard, path, "") }

// CRC returns "crc32c:" and the CRC-32C of a file in hexadecimal. It detects accidental damage at the
// speed of reading, whereas SHA-256 takes seconds per gigabyte on many CPUs.
func CRC(path string) (string, error) { return copyAndSum(io.Discard, path, crcPrefix) }

// Matches reports whether a file has a checksum from [Sum] or [CRC].
func Matches(path, want string) (bool, error) {
	got, err := copyAndSum(io.Discard, path, want)
	return err == nil && got == want, err
}

// copyAndSum copies a file to w, and returns a checksum of the same kind as like.
func copyAndSum(w io.Writer, path, like string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	h, prefix := sha256.New(), ""
	if strings.HasPrefix(like, crcPrefix) {
		h, prefix = crc32.New(crc32.MakeTable(crc32.Castagnoli)), crcPrefix
	}
	_, err = io.Copy(io.MultiWriter(h, w), f)
	return prefix + hex.EncodeToString(h.Sum(nil)), errors.Join(err, f.Close())
}

// Copy copies a file whose [Sum] or [CRC] should be want, unless the destination has that checksum
// already. If the source has another one, the destination is left alone and the error wraps
// [ErrMismatch]. An empty want accepts the source as it is.
func Copy(from, to, want string) (err error) {
	if want == "" {
		if want, err = Sum(from); err != nil {
			return err
		}
	}
	if same, err := Matches(to, want); err == nil && same {
		return nil
	}
	return durable.WriteFrom(to, func(w io.Writer) error {
		got, err := copyAndSum(w, from, want)
		if err == nil && got != want {
			return ErrMismatch
		}
		return err
	})
}
