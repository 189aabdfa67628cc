//go:build !unix && !windows

package machine

import (
	"errors"
	"os"
)

const mappedFilesCanBeReplaced = false

func mapFile(*os.File, int) (data []byte, free func() error, err error) {
	return nil, nil, errors.ErrUnsupported
}

func mapMemory(size int) (data []byte, free func() error, err error) {
	return make([]byte, size), func() error { return nil }, nil
}
