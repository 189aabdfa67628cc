//go:build !static && (linux || darwin || windows) && (amd64 || arm64)

package llama

import (
	"runtime"
	"testing"
)

func TestThreadsDoNotExceedCores(t *testing.T) {
	cores := runtime.NumCPU()
	limit := threadLimit{most: 4 * cores, adapts: true}
	if got := limit.count(); got < 1 || got > cores {
		t.Errorf("got %d threads, want 1 to %d", got, cores)
	}
}
