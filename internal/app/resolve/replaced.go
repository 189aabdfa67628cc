package resolve

import (
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// checkReplaced returns an error if a run would replace a file that an unfinished job needs. A run
// that goes on replaces its files by better ones, and any run renews the copy that --out names.
func (rs *Resolver) checkReplaced(p RunPlan, dry bool) error {
	check := rs.Catalog.CheckReplace
	if dry {
		check = rs.Catalog.PreviewReplace
	}
	var own, named []string
	for _, f := range p.Job.Files() {
		own = append(own, filepath.Join(p.Folder, f.Name))
	}
	if p.named != "" {
		named = namedPaths(p.named, p.Job)
	}
	if !p.keepsFiles() {
		refined := []string{filepath.Join(p.Folder, jobdir.Refined)}
		return check(p.Folder, slices.Concat(own, named, refined)...)
	}
	if len(named) == 0 {
		return nil
	}
	needs, _ := rs.Catalog.Needs() // Asking first saves reading the files.
	named = slices.DeleteFunc(named, func(path string) bool {
		return len(needs.Of(path)) == 0 || !catalog.DiffersFrom(path, own)
	})
	return check(p.Folder, named...)
}

// keepsFiles reports whether the run already has the files that are asked of it.
func (p RunPlan) keepsFiles() bool {
	if !p.Exists || p.Relimited {
		return false
	}
	at, _ := catalog.ReachedBy(p.Folder) // Begin reports a damaged result.
	return at == catalog.ReachedEnd || at == catalog.ReachedStop && !p.Resume ||
		p.Quick && (at == catalog.ReachedQuick || catalog.HasFirstFiles(p.Folder))
}

// checkReplacedByTask is checkReplaced for a job with examples. Until it has finished, it removes
// the models of its stages, and may select another file.
func (rs *Resolver) checkReplacedByTask(p Plan[jobs.Subnets]) error {
	if left, err := catalog.StepLeft(p.Folder, p.Job); err != nil || left == "" {
		return err
	}
	in := func(name string) string { return filepath.Join(p.Folder, name) }
	return rs.Catalog.CheckReplace(p.Folder, in(jobdir.Selected), in(jobdir.Stages), in(jobdir.Inputs))
}
