package resolve

import (
	"cmp"
	"fmt"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/app/ui"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/machine"
)

// CheckDisks returns an error if the file systems of two folders, which may be one, lack room for
// what a run will write: levels to its bank, files to its own folder.
func CheckDisks(bank string, levels int64, folder string, files int64) error {
	a, _, known := machine.DiskOf(bank)
	if b, _, ok := machine.DiskOf(folder); known && ok && machine.SameDisk(a, b) {
		return checkDisk(bank, levels+files)
	}
	if err := checkDisk(folder, files); err != nil {
		return err
	}
	return checkDisk(bank, levels)
}

// checkDisk returns an error if the file system of a folder, which need not exist yet, lacks room.
func checkDisk(folder string, bytes int64) error {
	folder, free, ok := machine.DiskOf(folder)
	if ok && bytes > free {
		return fmt.Errorf("the run will write %s to %s, but only %s are free: choose another disk with --data, --bank and --out", ui.Megabytes(bytes), folder, ui.Megabytes(free))
	}
	return nil
}

// checkWritable returns an error if a run could not write to one of the places that it names.
func (rs *Resolver) checkWritable(r RunRequest) error {
	if r.Away || r.Dry {
		return nil
	}
	err := rs.Catalog.CheckWritable(r.Where)
	if err == nil && r.named != "" {
		err = fault.AsUsage(catalog.CheckOut(r.named))
	}
	return err
}

// checkFileSize returns an error if a run's largest GGUF file, of so many bytes, exceeds what the
// format of its disk allows.
func (p RunPlan) checkFileSize(bytes int64) error {
	if p.Job.Deployable != jobs.DeployableGGUF {
		return nil
	}
	for _, path := range []string{p.Folder, cmp.Or(p.named, p.Folder)} {
		if err := durable.CheckFileSize(path, bytes); err != nil {
			return fmt.Errorf("%w: choose another disk with --out and --data, or a smaller --size", err)
		}
	}
	return nil
}
