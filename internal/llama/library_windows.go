//go:build !static && (amd64 || arm64)

package llama

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"
)

// load loads a library, and those that it needs from its own folder.
func load(path string) (uintptr, error) {
	path, err := filepath.Abs(path) // the altered search path is undefined for a relative name
	if err != nil {
		return 0, err
	}
	// ggml loads its backends with plain LoadLibrary, which would not find the OpenMP and CUDA
	// runtimes that lie beside them.
	if err := windows.SetDllDirectory(filepath.Dir(path)); err != nil {
		return 0, err
	}
	h, err := windows.LoadLibraryEx(path, 0, windows.LOAD_WITH_ALTERED_SEARCH_PATH)
	if errors.Is(err, windows.ERROR_MOD_NOT_FOUND) {
		return 0, fmt.Errorf("a DLL that it needs is missing, usually one of the Microsoft Visual C++ Redistributable: %w", err)
	}
	return uintptr(h), err
}

// symbol returns the address of a function, or 0.
func symbol(lib uintptr, name string) uintptr {
	at, err := windows.GetProcAddress(windows.Handle(lib), name)
	if err != nil {
		return 0
	}
	return at
}

// processorTime returns the CPU time of all threads of this process, in steps of about 16 ms.
func processorTime() time.Duration {
	var created, exited, kernel, user windows.Filetime
	if windows.GetProcessTimes(windows.CurrentProcess(), &created, &exited, &kernel, &user) != nil {
		return 0
	}
	duration := func(t windows.Filetime) time.Duration {
		return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100 * time.Nanosecond
	}
	return duration(kernel) + duration(user)
}
