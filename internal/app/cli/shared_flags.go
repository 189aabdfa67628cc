package cli

import (
	"fmt"
	"runtime/debug"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/internal/app/resolve"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/fault"
	library "github.com/paretopress/paretopress/internal/llama"
)

// The flags that several commands have.

// modelUsage describes the forms of a model reference.
const modelUsage = "`model` given as a Hugging Face checkpoint directory, a .gguf file, " +
	"hf:owner/name[@revision][/file.gguf] on the Hub, or builtin"

const evaluatorUsage = "what runs the model: engine (the built-in engine) or llama (llama.cpp's libraries)"

// llamaFlag adds --llama to a command's flags.
func (s *session) llamaFlag(f *pflag.FlagSet) {
	f.StringVar(&s.resolver.Llama, "llama", "", "`directory` that contains llama.cpp's libraries ("+library.Variable+") (default: search the usual installation directories)")
}

func (s *session) storeFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Store, "store", s.Getenv("PARETOPRESS_STORE"), "`location` of the store through which "+
		"machines without a shared disk exchange a job's files: a directory, s3://BUCKET or gs://BUCKET "+
		"(PARETOPRESS_STORE)")
}

// storeCacheFlag adds --store-cache, for commands whose workers copy from the store.
func (s *session) storeCacheFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.StoreCache, "store-cache", "100GB", "maximum `size` of this machine's cache of files from the store")
}

func (s *session) teamFlags(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Team.Name, "team", s.Getenv("PARETOPRESS_TEAM"), "`name` of the team that owns the job; "+
		"teams get equal shares of a server's workers, however many jobs each submits (PARETOPRESS_TEAM)")
	f.Float32Var(&s.launcher.Team.Weight, "weight", 1, "the team's relative share of the workers; 2 gives it twice the usual share")
}

// limitFlags adds the flags that say how much of the machine a command may take.
func (s *session) limitFlags(f *pflag.FlagSet) {
	f.Var(quantity[int]{&s.resolver.Threads, "int", "0", parseThreads}, "threads", "number of compute threads in "+
		"this process; does not affect results (default: one per CPU)")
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
	f.Var(quantity[int64]{&c.Bytes, "size", "", resolve.ParseCacheMemory}, "cache-memory", "memory for caching "+
		"decoded weights and hidden states, such as 0, 800MB or 4GiB; does not affect results (default: a quarter "+
		"of --max-memory)")
	f.Var(quantity[resolve.MaxMemory]{&c.Most, "size", "", resolve.ParseMaxMemory}, "max-memory", "soft memory limit for "+
		"this process, such as 6GB, not counting memory-mapped model files; give a container 10% more; does not "+
		"affect results (default: three quarters of the free memory)")
}

// limitMemory keeps the process to the memory that the flags of a command give it, if they do.
func limitMemory(cache *resolve.CacheMemory, getenv func(string) string) error {
	most := int64(cache.Most)
	if most == 0 {
		return nil
	}
	if cache.Bytes > most {
		return fault.BadSetting("cache-memory", "%s is more than the %s of --max-memory", ui.Megabytes(cache.Bytes), ui.Megabytes(most))
	}
	if getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(most)
	}
	return nil
}
