package resolve

import (
	"path/filepath"
	"runtime"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
)

// RecallThreads applies the --threads that the job in dir was last given, unless this command has
// its own. The directory may come from a larger machine, so the value is only an upper limit.
func (rs *Resolver) RecallThreads(dir string) {
	var saved int
	err := durable.ReadJSON(filepath.Join(dir, jobdir.Threads), &saved)
	if rs.Threads > 0 || err != nil || saved < 1 { // Results do not depend on it, so a damaged file is ignored.
		return
	}
	rs.Threads = min(saved, runtime.GOMAXPROCS(0))
	rs.Say("threads %d, because this job was last run with --threads %d; pass the flag again to change it", rs.Threads, saved)
}

// SaveThreads records --threads for the job in dir. If threads is 0, an earlier value stays.
func SaveThreads(dir string, threads int) error {
	if threads == 0 {
		return nil
	}
	return durable.Write(filepath.Join(dir, jobdir.Threads), durable.EncodeJSON(threads))
}
