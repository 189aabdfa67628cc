package machine

import (
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

func physicalMemory() (bytes uint64, ok bool) {
	var s unix.Sysinfo_t
	if err := unix.Sysinfo(&s); err != nil {
		return 0, false
	}
	return min(uint64(s.Totalram)*uint64(s.Unit), kernelFiles("/").groupLimit()), true
}

func freeMemory() (bytes uint64, ok bool) { return kernelFiles("/").available() }

// kernelFiles is the folder that has proc and sys: the root, except in tests.
type kernelFiles string

// available returns the memory that programs can take without swapping, which includes caches of files.
func (root kernelFiles) available() (bytes uint64, ok bool) {
	data, _ := os.ReadFile(path.Join(string(root), "proc/meminfo")) // without it, nothing is known
	for line := range strings.Lines(string(data)) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "MemAvailable:" { // in kB
			kib, err := strconv.ParseUint(fields[1], 10, 64)
			return kib << 10, err == nil
		}
	}
	return 0, false
}

// groupLimit returns the least limit of memory of the process's control groups. It is
// [math.MaxUint64] if none has one.
func (root kernelFiles) groupLimit() uint64 {
	limit := uint64(math.MaxUint64)
	for _, dir := range root.groups("memory") {
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			limit = min(limit, limitIn(path.Join(dir, name)))
		}
	}
	return limit
}

// groups returns the directories of the process's control groups for a controller, in versions 1
// and 2, and of all groups above them. Some of them may not exist.
func (root kernelFiles) groups(controller string) (dirs []string) {
	v1, v2 := "sys/fs/cgroup/"+controller, "sys/fs/cgroup"
	groups := map[string]string{v1: "/", v2: "/"}
	data, _ := os.ReadFile(path.Join(string(root), "proc/self/cgroup")) // without it, the limits at the root still hold
	for line := range strings.Lines(string(data)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, group
		switch {
		case len(parts) < 3 || strings.HasPrefix(parts[2], "/.."): // outside of what the container sees
		case parts[1] == "":
			groups[v2] = parts[2]
		case slices.Contains(strings.Split(parts[1], ","), controller):
			groups[v1] = parts[2]
		}
	}
	for mount, group := range groups {
		// A container may see its own group as the root, and be told the name that the machine has for
		// it: then only the root exists.
		for group = path.Clean("/" + group); ; group = path.Dir(group) {
			dirs = append(dirs, path.Join(string(root), mount, group))
			if group == "/" {
				break
			}
		}
	}
	return dirs
}

// limitIn returns the limit in a file of a control group, or [math.MaxUint64] if it has none.
func limitIn(name string) uint64 {
	data, err := os.ReadFile(name)
	if err != nil {
		return math.MaxUint64
	}
	limit, err := strconv.ParseUint(strings.TrimSpace(string(data)), 10, 64)
	if err != nil || limit == 0 { // "max"
		return math.MaxUint64
	}
	return limit
}
