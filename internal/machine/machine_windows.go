package machine

import (
	"math"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// FreeDisk returns the bytes that this user can still write to the file system of a path. ok is false
// if the path does not exist or the system does not say.
func FreeDisk(path string) (bytes int64, ok bool) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, false
	}
	var free uint64
	if err := windows.GetDiskFreeSpaceEx(name, &free, nil, nil); err != nil {
		return 0, false
	}
	return int64(min(free, math.MaxInt64)), true
}

// SameDisk reports whether two paths, which exist, are on the same file system.
func SameDisk(a, b string) bool {
	return strings.EqualFold(filepath.VolumeName(a), filepath.VolumeName(b))
}

// memoryStatus is MEMORYSTATUSEX, which package windows lacks:
// https://learn.microsoft.com/windows/win32/api/sysinfoapi/ns-sysinfoapi-memorystatusex
type memoryStatus struct {
	length, load                uint32
	totalPhysical, freePhysical uint64
	totalPageFile, freePageFile uint64
	totalVirtual, freeVirtual   uint64
	freeExtendedVirtual         uint64
}

var (
	kernel32           = windows.NewLazySystemDLL("kernel32.dll")
	globalMemoryStatus = kernel32.NewProc("GlobalMemoryStatusEx")
)

func readMemoryStatus() (s memoryStatus, ok bool) {
	s.length = uint32(unsafe.Sizeof(s))
	done, _, _ := globalMemoryStatus.Call(uintptr(unsafe.Pointer(&s)))
	return s, done != 0
}

func physicalMemory() (bytes uint64, ok bool) {
	s, ok := readMemoryStatus()
	return s.totalPhysical, ok
}

func freeMemory() (bytes uint64, ok bool) {
	s, ok := readMemoryStatus()
	return s.freePhysical, ok
}
