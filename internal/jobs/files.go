package jobs

import (
	"cmp"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/search"
)

// File is a file or a folder that a run ends with, for the runtime that the job names.
type File struct {
	Name  string // in the run folder
	Size  string // as the job asks for it: 4.5GB, 3bpw
	Bytes int64  // at most so many; 0: the answer for the job's target
}

// Files returns the files that a valid job ends with, from the smallest to the largest: one for the
// target of a deployable search or for Memory, or one for each of Sizes.
func (j Run) Files() (files []File) {
	if j.Deployable == "" {
		return nil
	}
	suffix := j.Runtime().Suffix
	if j.Rotate {
		suffix = RotatedSuffix + suffix
	}
	add := func(size string, bytes int64) {
		size = strings.ReplaceAll(size, " ", "")
		files = append(files, File{strings.TrimSuffix(j.ModelName(), ".gguf") + "-" + size + suffix, size, bytes})
	}
	if j.Memory != "" {
		add(j.Memory, 0)
		files[0].Name = strings.Replace(files[0].Name, "-"+files[0].Size, "-for-"+files[0].Size, 1)
		return files
	}
	if j.Target != "" {
		kind, size, _ := strings.Cut(j.Target, "=")
		if kind == search.TargetBits {
			size += kind
		}
		add(size, 0)
	}
	for _, size := range j.Sizes {
		if bytes, err := search.ParseSize(size); err == nil { // always in a valid job
			add(size, bytes)
		}
	}
	slices.SortStableFunc(files, func(a, b File) int { return cmp.Compare(a.Bytes, b.Bytes) })
	return files
}
