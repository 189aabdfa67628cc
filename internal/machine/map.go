package machine

import (
	"errors"
	"os"
)

// Map returns the first size bytes of f, which are read-only and valid until free is called. size
// must be positive, and f may be closed afterwards. The file is memory-mapped or, if its disk does
// not allow that, read. On Windows a mapped file can be neither replaced nor removed.
func Map(f *os.File, size int) (data []byte, free func() error, err error) {
	data, free, err = mapFile(f, size)
	if err != nil {
		return load(f, size)
	}
	return data, free, nil
}

// MapReplaceable is [Map] for a file that may be replaced or removed while data is in use. On
// Windows it reads the file into memory.
func MapReplaceable(f *os.File, size int) (data []byte, free func() error, err error) {
	if mappedFilesCanBeReplaced {
		return Map(f, size)
	}
	return load(f, size)
}

// load reads a file into memory outside Go's heap, whose limit does not allow for weights.
func load(f *os.File, size int) (data []byte, free func() error, err error) {
	data, free, err = mapMemory(size)
	if err != nil {
		return nil, nil, err
	}
	if _, err := f.ReadAt(data, 0); err != nil {
		return nil, nil, errors.Join(err, free())
	}
	return data, free, nil
}
