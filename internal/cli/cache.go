package cli

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// leastMemory is the least of --max-memory, in bytes. With 100 MB, the garbage collector adds two thirds
// to the time that the small model in this program takes.
const leastMemory = 256e6

// cacheMemory is the memory that a command may take: the values of the flags --cache-memory and
// --max-memory.
type cacheMemory struct {
	bytes int64     // 0 if the flag is not given, negative for no cache
	most  maxMemory // of the process, caches included

	needed int64 // of the process for other things than caches, as far as that is known
}

// flag adds --cache-memory and --max-memory to a command's flags.
func (c *cacheMemory) flag(f *pflag.FlagSet) {
	f.Var(c, "cache-memory", "memory for decoded weights and shared hidden states, such as 0, 800MB or 4GiB (default: a quarter of --max-memory; does not affect results)")
	f.Var(&c.most, "max-memory", "memory for this process, mapped model files left out, such as 6GB; a soft limit, so leave a container a tenth more (default: three quarters of what is free; does not affect results)")
}

// size returns the memory for caches as evalworker.Options.Cache takes it: 0 for the default, negative
// for no cache.
func (c *cacheMemory) size() int64 {
	if c.bytes != 0 || c.most == 0 && c.needed == 0 {
		return c.bytes
	}
	size := min(evaluator.DefaultCache(c.most.bytes()), c.most.bytes()-c.needed)
	if size <= 0 {
		return -1
	}
	return size
}

// String implements pflag.Value.
func (c *cacheMemory) String() string {
	switch {
	case c.bytes == 0:
		return ""
	case c.bytes < 0:
		return "0"
	}
	return fmt.Sprint(c.bytes)
}

// Type implements pflag.Value.
func (c *cacheMemory) Type() string { return "size" }

// Set implements pflag.Value.
func (c *cacheMemory) Set(text string) error {
	n, err := parseMemory(text)
	if err != nil {
		return err
	}
	if c.bytes = n; n == 0 {
		c.bytes = -1
	}
	return nil
}

// parseMemory reads a size of memory, which this machine must have.
func parseMemory(text string) (int64, error) {
	n, err := jobs.ParseSize(text)
	if err != nil {
		return 0, err
	}
	if have := evaluator.MachineMemory(); n > have {
		return 0, fmt.Errorf("this machine has %s of memory", megabytes(have))
	}
	return n, nil
}

// maxMemory is the value of the flag --max-memory in bytes, 0 if it is not given.
type maxMemory int64

// bytes returns the memory that this process may take.
func (m maxMemory) bytes() int64 {
	if m > 0 {
		return int64(m)
	}
	return evaluator.Allowance()
}

// String implements pflag.Value.
func (m *maxMemory) String() string {
	if *m == 0 {
		return ""
	}
	return fmt.Sprint(int64(*m))
}

// Type implements pflag.Value.
func (m *maxMemory) Type() string { return "size" }

// Set implements pflag.Value.
func (m *maxMemory) Set(text string) error {
	n, err := parseMemory(text)
	if err != nil {
		return err
	}
	if n < leastMemory {
		return fmt.Errorf("the least that this program works with is %s", megabytes(leastMemory))
	}
	*m = maxMemory(n)
	return nil
}

// limitMemory keeps the process to the memory that the flags of a command give it, if they do.
func limitMemory(flags *pflag.FlagSet, getenv func(string) string) error {
	f := flags.Lookup("max-memory")
	if f == nil || !f.Changed {
		return nil
	}
	most, cache := *f.Value.(*maxMemory), flags.Lookup("cache-memory").Value.(*cacheMemory)
	if cache.bytes > int64(most) {
		return fault.BadSetting("cache-memory", "%s are more than the %s of --max-memory", megabytes(cache.bytes), megabytes(int64(most)))
	}
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(most))
	}
	return nil
}
