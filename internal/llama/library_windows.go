//go:build !static && (amd64 || arm64)

package llama

import (
	"time"

	"golang.org/x/sys/windows"
)

// load loads a library, and those that it needs from its own folder.
func load(path string) (uintptr, error) {
	h, err := windows.LoadLibraryEx(path, 0, windows.LOAD_WITH_ALTERED_SEARCH_PATH)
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

// processorTime returns 0: Windows counts it in ticks that are longer than a token.
func processorTime() time.Duration { return 0 }
