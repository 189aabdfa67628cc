package resolve

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/speed"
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
	if r.Away {
		return nil
	}
	err := rs.Catalog.CheckWritable(r.Where)
	if err == nil && r.named != "" {
		err = fault.AsUsage(catalog.CheckOut(r.named))
	}
	return err
}

// checkMachine returns an error if a new run's workers are on this machine and it lacks the run's
// speed command, or a place for its bank.
func (rs *Resolver) checkMachine(p RunPlan) error {
	if p.Exists || rs.Site.Elsewhere() {
		return nil
	}
	// The default bank is in the data directory, which has a check of its own.
	if bank := p.Job.Bank; filepath.Dir(bank) != rs.Catalog.Data && (p.Job.NeedsCosts() || p.Job.Quantizes()) {
		err := durable.Check(filepath.Join(bank, "bank"))
		info, absent := os.Stat(bank)
		switch {
		case err == nil:
		case absent == nil && info.IsDir():
			rs.Say("warning --bank: %s; the run will fail unless the bank has all that it needs", fault.OneLine(err))
		default:
			return fault.BadSetting("bank", "%w; choose another path", err)
		}
	}
	return speed.CheckCommand(p.Job.SpeedCommand)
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
