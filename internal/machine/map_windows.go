package machine

import (
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/windows"
)

const mappedFilesCanBeReplaced = false

func mapFile(f *os.File, size int) (data []byte, free func() error, err error) {
	return mapView(windows.Handle(f.Fd()), size, windows.PAGE_READONLY, windows.FILE_MAP_READ)
}

func mapMemory(size int) (data []byte, free func() error, err error) {
	return mapView(windows.InvalidHandle, size, windows.PAGE_READWRITE, windows.FILE_MAP_WRITE)
}

func mapView(file windows.Handle, size int, protection, access uint32) (data []byte, free func() error, err error) {
	section, err := windows.CreateFileMapping(file, nil, protection, uint32(uint64(size)>>32), uint32(size), nil)
	if err != nil {
		return nil, nil, os.NewSyscallError("CreateFileMapping", err)
	}
	defer func() { _ = windows.CloseHandle(section) }() // The view keeps the section alive.
	address, err := windows.MapViewOfFile(section, access, 0, 0, uintptr(size))
	if err != nil {
		return nil, nil, os.NewSyscallError("MapViewOfFile", err)
	}
	// A second call must not unmap another view that has been given the same address.
	free = sync.OnceValue(func() error { return windows.UnmapViewOfFile(address) })
	return unsafe.Slice((*byte)(unsafe.Add(nil, address)), size), free, nil
}
