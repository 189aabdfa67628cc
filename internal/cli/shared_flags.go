package cli

import (
	"fmt"
	"runtime/debug"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/fault"
	library "github.com/paretopress/paretopress/internal/llama"
	"github.com/paretopress/paretopress/internal/resolve"
	"github.com/paretopress/paretopress/internal/ui"
)

// The flags that several commands have.

// modelUsage describes the forms of a model reference.
const modelUsage = "Hugging Face folder, .gguf file, hf:owner/name[@revision][/file.gguf], or builtin"

const evaluatorUsage = "what computes: engine (the program's own) or llama (llama.cpp's libraries) (default: engine, or llama for models that it does not know)"

// llamaFlag adds --llama to a command's flags.
func (s *session) llamaFlag(f *pflag.FlagSet) {
	f.StringVar(&s.resolver.Llama, "llama", "", "folder of llama.cpp's libraries ("+library.Variable+"; default: where package managers put them)")
}

func (s *session) storeFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Store, "store", s.Getenv("PARETOPRESS_STORE"), "folder, s3://BUCKET or gs://BUCKET through which machines without a shared disk work on a job (PARETOPRESS_STORE)")
}

// storeCacheFlag adds --store-cache, for commands whose workers copy from the store.
func (s *session) storeCacheFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.StoreCache, "store-cache", "100GB", "size of this machine's copies of what is in the store")
}

func (s *session) teamFlags(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Team.Name, "team", s.Getenv("PARETOPRESS_TEAM"), "team that the job counts for: teams share the workers of a server evenly, however many jobs each has (PARETOPRESS_TEAM)")
	f.Float32Var(&s.launcher.Team.Weight, "weight", 1, "share of the team, against 1 for others")
}

// limitFlags adds the flags that say how much of the machine a command may take.
func (s *session) limitFlags(f *pflag.FlagSet) {
	f.Var(quantity[int]{&s.resolver.Threads, "int", "0", parseThreads}, "threads", "threads that compute in this process (default: one for each CPU; does not affect results)")
	memoryFlags(f, &s.resolver.Cache)
}

func parseThreads(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err == nil && n < 1 {
		err = fmt.Errorf("%d, want at least 1", n)
	}
	return n, err
}

// memoryFlags adds --cache-memory and --max-memory to a command's flags.
func memoryFlags(f *pflag.FlagSet, c *resolve.CacheMemory) {
	f.Var(quantity[int64]{&c.Bytes, "size", "", resolve.ParseCacheMemory}, "cache-memory", "memory for decoded weights and shared hidden states, such as 0, 800MB or 4GiB (default: a quarter of --max-memory; does not affect results)")
	f.Var(quantity[resolve.MaxMemory]{&c.Most, "size", "", resolve.ParseMaxMemory}, "max-memory", "memory for this process, mapped model files left out, such as 6GB; a soft limit, so leave a container a tenth more (default: three quarters of what is free; does not affect results)")
}

// limitMemory keeps the process to the memory that the flags of a command give it, if they do.
func limitMemory(cache *resolve.CacheMemory, getenv func(string) string) error {
	most := int64(cache.Most)
	if most == 0 {
		return nil
	}
	if cache.Bytes > most {
		return fault.BadSetting("cache-memory", "%s are more than the %s of --max-memory", ui.Megabytes(cache.Bytes), ui.Megabytes(most))
	}
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(most)
	}
	return nil
}
