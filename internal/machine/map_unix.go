//go:build unix

package machine

import (
	"os"

	"golang.org/x/sys/unix"
)

// mappedFilesCanBeReplaced is true because a mapping keeps the old content of a replaced file.
const mappedFilesCanBeReplaced = true

func mapFile(f *os.File, size int) (data []byte, free func() error, err error) {
	data, free, err = mmap(int(f.Fd()), size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil { // 9p and some FUSE mounts allow only private mappings.
		return mmap(int(f.Fd()), size, unix.PROT_READ, unix.MAP_PRIVATE)
	}
	return data, free, nil
}

func mapMemory(size int) (data []byte, free func() error, err error) {
	return mmap(-1, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
}

func mmap(fd, size, protection, flags int) (data []byte, free func() error, err error) {
	data, err = unix.Mmap(fd, 0, size, protection, flags)
	if err != nil {
		return nil, nil, os.NewSyscallError("mmap", err)
	}
	return data, func() error { return unix.Munmap(data) }, nil
}
