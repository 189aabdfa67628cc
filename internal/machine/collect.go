package machine

import (
	"runtime"
	"runtime/metrics"
)

// largeHeap is the size in bytes from which the memory matters more than the time of a collection.
const largeHeap = 512 << 20

// CollectLargeHeap runs the garbage collector unless the heap is small. Call it after dropping large
// caches, because the heap would otherwise first grow to twice the size that it had with them.
func CollectLargeHeap() {
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	if metrics.Read(heap); heap[0].Value.Uint64() >= largeHeap {
		runtime.GC()
	}
}
