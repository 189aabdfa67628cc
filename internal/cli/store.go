package cli

import (
	"github.com/spf13/pflag"
)

func (s *session) storeFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.Store, "store", s.Getenv("PARETOPRESS_STORE"), "folder, s3://BUCKET or gs://BUCKET through which machines without a shared disk work on a job (PARETOPRESS_STORE)")
}

// storeCacheFlag adds --store-cache, for commands whose workers copy from the store.
func (s *session) storeCacheFlag(f *pflag.FlagSet) {
	f.StringVar(&s.launcher.StoreCache, "store-cache", "100GB", "size of this machine's copies of what is in the store")
}
