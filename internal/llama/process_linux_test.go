package llama_test

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/paretopress/paretopress/internal/llama"
)

// keepBusy lets the child compute until a call fails, and sends that error.
func keepBusy(c child) <-chan error {
	_, err := c.load(tiny("llama"))
	require.NoError(c.t, err)
	ended := make(chan error, 1)
	go func() {
		for err == nil {
			err = c.Call(c.t.Context(), llama.MethodScore, llama.ScoreArgs{Window: make([]int32, 512)}, &llama.Scored{})
		}
		ended <- err
	}()
	return ended
}

func TestBusyChildEndsOnSIGTERM(t *testing.T) {
	c := start(t)
	ended := keepBusy(c)
	time.Sleep(50 * time.Millisecond)
	require.NoError(t, c.Signal(syscall.SIGTERM))
	require.Eventually(t, func() bool { return !c.Alive() }, 10*time.Second, time.Millisecond)
	require.ErrorIs(t, <-ended, llama.ErrTerminated)
}

func TestChildLimitsItsThreads(t *testing.T) {
	t.Setenv("GOMAXPROCS", "1")
	c := start(t)
	c.spare = 200
	keepBusy(c)
	for range 30 {
		time.Sleep(10 * time.Millisecond)
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", c.PID()))
		require.NoError(t, err)
		require.Less(t, len(threads), c.spare/2) // Go has a few idle threads of its own.
	}
}
