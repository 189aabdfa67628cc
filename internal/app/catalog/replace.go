package catalog

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// CheckReplace is called before a command overwrites files. It returns an error that matches
// [ErrTaken] if an unfinished job needs one of them. A finished job does not stop the command, so
// that a pipeline can renew its files: a training keeps a copy of its model, and for other needs
// there is a warning. owner is the directory of the job that writes, if any.
func (cat *Catalog) CheckReplace(owner string, paths ...string) error {
	return cat.checkReplace(owner, paths, keepModel)
}

// PreviewReplace is [Catalog.CheckReplace] for a dry run. It writes nothing.
func (cat *Catalog) PreviewReplace(owner string, paths ...string) error {
	return cat.checkReplace(owner, paths, func(_, _ string) error { return nil })
}

func (cat *Catalog) checkReplace(owner string, paths []string, keep func(from, to string) error) error {
	paths = slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !Exists(path) })
	if len(paths) == 0 {
		return nil
	}
	needs, _ := cat.Needs() // A command does not fail because other jobs cannot be listed.
	needs = needs.Without(owner).Binding()
	for _, path := range paths {
		for _, n := range needs.Of(path) {
			if !n.Done {
				return Taken(fault.Usage("this command would replace %s, but %v; finish that job first (%s%s), "+
					"or remove it (paretopress jobs rm %s%[4]s)",
					path, n, n.Kind.ResumeCommand(n.Folder), cat.DataFlag(), jobs.ShellWord(n.ID)))
			}
		}
	}
	for _, path := range paths {
		warned := false
		for _, n := range needs.Of(path) {
			switch kept := n.baseModelPath(); {
			case kept == "" && !warned:
				warned = true
				cat.Say("warning this command replaces %s, although %v; "+
					"that job can then be exported only with a copy of the present file", path, n)
			case kept != "" && !Exists(kept):
				if err := keep(n.Path, kept); err != nil {
					return fault.Job("this command would replace %s, but %v, and it cannot be copied: %w", path, n, err)
				}
				cat.Say("note    this command replaces %s; the training %s keeps the present model as %s", n.Path, n.ID, kept)
			}
		}
	}
	return nil
}
