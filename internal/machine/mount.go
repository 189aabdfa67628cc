package machine

import (
	"math"
	"path/filepath"
	"strings"
)

// Mount is a mounted file system.
type Mount struct {
	Path string // The mount point, or the root of the drive.
	Type string // The system's name for the format, such as "exfat" or "NTFS". It may be empty.
}

// MountOf returns the file system that holds a path, which need not exist yet. If the system does
// not say, the result has the nearest directory that exists.
func MountOf(path string) Mount {
	if abs, err := filepath.Abs(path); err == nil {
		path = abs
	}
	path, _, _ = DiskOf(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return mountOf(path)
}

// String names the disk for a message, as in "the disk at /media/ssd (exfat)".
func (m Mount) String() string {
	if m.Type == "" {
		return "the disk at " + m.Path
	}
	return "the disk at " + m.Path + " (" + m.Type + ")"
}

// MaxFileSize returns the size in bytes of the largest file that the disk's format can hold.
func (m Mount) MaxFileSize() int64 {
	switch strings.ToLower(m.Type) {
	case "vfat", "msdos", "msdosfs", "fat", "fat32":
		return math.MaxUint32
	}
	return math.MaxInt64
}
