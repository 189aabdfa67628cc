package cli

import (
	"runtime/debug"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
)

// memoryFlags adds --cache-memory and --max-memory to a command's flags.
func memoryFlags(f *pflag.FlagSet, c *resolve.CacheMemory) {
	f.Var(c, "cache-memory", "memory for decoded weights and shared hidden states, such as 0, 800MB or 4GiB (default: a quarter of --max-memory; does not affect results)")
	f.Var(&c.Most, "max-memory", "memory for this process, mapped model files left out, such as 6GB; a soft limit, so leave a container a tenth more (default: three quarters of what is free; does not affect results)")
}

// limitMemory keeps the process to the memory that the flags of a command give it, if they do.
func limitMemory(flags *pflag.FlagSet, getenv func(string) string) error {
	f := flags.Lookup("max-memory")
	if f == nil || !f.Changed {
		return nil
	}
	most, cache := *f.Value.(*resolve.MaxMemory), flags.Lookup("cache-memory").Value.(*resolve.CacheMemory)
	if cache.Bytes > int64(most) {
		return fault.BadSetting("cache-memory", "%s are more than the %s of --max-memory", ui.Megabytes(cache.Bytes), ui.Megabytes(int64(most)))
	}
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(int64(most))
	}
	return nil
}
