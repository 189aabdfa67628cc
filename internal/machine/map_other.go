//go:build !unix

package machine

import (
	"io"
	"os"
)

// Map reads the first size bytes of f into memory. A mapped file could not be replaced on this
// system.
func Map(f *os.File, size int) (data []byte, free func() error, err error) {
	data = make([]byte, size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, nil, err
	}
	return data, func() error { return nil }, nil
}
