//go:build !linux && !darwin && !freebsd && !windows

package machine

// FreeDisk reports that the free disk space is not known on this system.
func FreeDisk(string) (bytes int64, ok bool) { return 0, false }

// SameDisk reports that this system does not say what is on the same file system.
func SameDisk(a, b string) bool { return false }

func physicalMemory() (bytes uint64, ok bool) { return 0, false }

func freeMemory() (bytes uint64, ok bool) { return 0, false }

func mountOf(path string) Mount { return Mount{Path: path} }
