package catalog

import (
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/start"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskjob"
)

// RemoveFiles removes what a job has written into its folder; its models only if all is set.
func (k Kind) RemoveFiles(folder string, all bool) error {
	var keep []string
	if !all {
		keep = k.names.Names(jobdir.Product)
	}
	if taskjob.IsAt(folder) {
		if err := taskjob.Remove(folder, all); err != nil {
			return err
		}
	}
	if k != Run {
		return k.names.Remove(folder, keep...)
	}
	if f, err := front.Read(folder); all && err == nil {
		replaced := evalworker.ReplacedFiles(folder)
		for _, file := range f.Files {
			if slices.Contains(replaced, file.Path) {
				continue
			}
			for _, name := range append(file.Names(), start.ModelfileOf(file.Path)) {
				if err := jobdir.RemoveModel(filepath.Join(folder, name)); err != nil {
					return err
				}
			}
		}
	}
	return k.names.Remove(folder, append(keep, jobs.UserFiles(folder)...)...)
}
