//go:build !static && (linux || darwin) && (amd64 || arm64)

package llama

import (
	"syscall"
	"time"

	"github.com/ebitengine/purego"
)

// load loads a library. Those that need it find its functions.
func load(path string) (uintptr, error) {
	return purego.Dlopen(path, purego.RTLD_NOW|purego.RTLD_GLOBAL)
}

// symbol returns the address of a function, or 0.
func symbol(lib uintptr, name string) uintptr {
	at, err := purego.Dlsym(lib, name)
	if err != nil {
		return 0
	}
	return at
}

// processorTime returns the time that the threads of this process have spent on a processor.
func processorTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
