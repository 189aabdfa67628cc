package catalog

import (
	"slices"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// CheckReplace is called before a command overwrites files. It returns an error that matches
// [ErrTaken] if an unfinished job needs one of them, and prints a warning if a finished job does,
// so that a pipeline can still renew its files. owner is the directory of the job that writes, if
// any.
func (cat *Catalog) CheckReplace(owner string, paths ...string) error {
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
		if by := needs.Of(path); len(by) > 0 {
			cat.Say("warning this command replaces %s, although %v; "+
				"that job can then be exported only with a copy of the present file", path, by[0])
		}
	}
	return nil
}
