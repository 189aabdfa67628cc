package machine

import (
	"bytes"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync"
)

// Process returns a name for this process that [Running] understands. It consists of letters,
// digits and underscores.
func Process() string {
	pid := strconv.Itoa(os.Getpid())
	started, _ := startTime(pid) // Where this fails, the scope is empty too.
	return processScope() + "_" + pid + "_" + started
}

// Running reports whether the process that [Process] gave a name is still running. That is known
// only on Linux, and only for processes of the same user and container since the last boot.
func Running(process string) (running, known bool) {
	parts := strings.Split(process, "_")
	if len(parts) != 3 || parts[0] == "" || parts[0] != processScope() {
		return false, false
	}
	started, err := startTime(parts[1])
	if err != nil {
		return false, errors.Is(err, fs.ErrNotExist)
	}
	return started == parts[2], true
}

// processScope identifies the set of processes that this one can look up. It is empty if there is
// no /proc that shows them.
var processScope = sync.OnceValue(func() string {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/pid")
	self, _ := os.Readlink("/proc/self")
	if len(boot) == 0 || namespace == "" || self != strconv.Itoa(os.Getpid()) {
		return ""
	}
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, string(boot), namespace, os.Getuid())
	return strconv.FormatUint(h.Sum64(), 16)
})

// startTime returns when a process started, in clock ticks, which tells it from a later one with
// the same id. For a process that has ended, the error matches fs.ErrNotExist.
func startTime(pid string) (string, error) {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return "", err
	}
	const state, started = 0, 19 // Fields 3 and 22 of proc_pid_stat(5), counted after the name.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	if len(fields) <= started || fields[state] == "Z" {
		return "", fs.ErrNotExist
	}
	return fields[started], nil
}
