package machine

import (
	"runtime"
	"runtime/debug"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

func TestOnlyLargeHeapsAreCollected(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	small := weak.Make(new([1 << 20]byte))
	CollectLargeHeap()
	require.True(t, small.Value() != nil, "a small heap was collected")
	large := weak.Make(new([largeHeap]byte))
	CollectLargeHeap()
	require.True(t, large.Value() == nil, "a large heap was not collected")
}
