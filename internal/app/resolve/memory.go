package resolve

import (
	"cmp"
	"fmt"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/forecast"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/jobs"
)

// leastMemory is the least of --max-memory, in bytes. With 100 MB, the garbage collector adds two
// thirds to the time that the small model in this program takes.
const leastMemory = 256e6

// CacheMemory is the memory that a command may take: the values of the flags --cache-memory and
// --max-memory.
type CacheMemory struct {
	Bytes int64     // 0 if the flag is not given, negative for no cache
	Most  MaxMemory // of the process, caches included

	needed int64 // of the process for other things than caches, as far as that is known
}

// Size returns the memory for caches as evalworker.Options.Cache takes it: 0 for the default,
// negative for no cache.
func (c *CacheMemory) Size() int64 {
	if c.Bytes != 0 || c.Most == 0 && c.needed == 0 {
		return c.Bytes
	}
	size := min(evaluator.DefaultCache(c.Most.bytes()), c.Most.bytes()-c.needed)
	if size <= 0 {
		return -1
	}
	return size
}

// Peak estimates the most memory in bytes that a run takes until its initial file.
func (c *CacheMemory) Peak(o forecast.Outlook) int64 {
	limit := c.Most.bytes()
	cache := cmp.Or(c.Size(), evaluator.DefaultCache(limit))
	return max(o.Memory, min(o.PeakMemory(cache), limit))
}

// ParseCacheMemory reads --cache-memory as [CacheMemory.Bytes] has it.
func ParseCacheMemory(text string) (int64, error) {
	n, err := parseMemory(text)
	return cmp.Or(n, -1), err
}

// parseMemory reads a size of memory, which this machine must have.
func parseMemory(text string) (int64, error) {
	n, err := jobs.ParseSize(text)
	if err != nil {
		return 0, err
	}
	if have := evaluator.MachineMemory(); n > have {
		return 0, fmt.Errorf("this machine has %s of memory", ui.Megabytes(have))
	}
	return n, nil
}

// MaxMemory is the value of the flag --max-memory in bytes, 0 if it is not given.
type MaxMemory int64

// bytes returns the memory that this process may take.
func (m MaxMemory) bytes() int64 {
	if m > 0 {
		return int64(m)
	}
	return evaluator.Allowance()
}

// ParseMaxMemory reads --max-memory.
func ParseMaxMemory(text string) (MaxMemory, error) {
	n, err := parseMemory(text)
	if err == nil && n < leastMemory {
		err = fmt.Errorf("paretopress needs at least %s", ui.Megabytes(leastMemory))
	}
	return MaxMemory(n), err
}
