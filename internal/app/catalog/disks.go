package catalog

import (
	"errors"
	"fmt"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
)

// CheckWritable returns an error if a job could not write to the data folder or to its --out. It takes
// a moment, and comes before the model is downloaded.
func (cat *Catalog) CheckWritable(at Where) error {
	if cat.Data != "" {
		if err := durable.Check(cat.Data); err != nil && at.Dry { // The job may be meant for another machine.
			cat.Say("warning the job could not start here: %s: %s", fault.OneLine(err), otherData)
		} else if err != nil {
			return fmt.Errorf("%w: %s", err, otherData)
		}
	}
	if at.Out == "" || at.Resume && !Exists(at.Out) { // It may be the id of a job.
		return nil
	}
	return CheckOut(at.Out)
}

// CheckOut returns an error if nothing can be written at the path that --out gives.
func CheckOut(path string) error {
	err := durable.Check(path)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, hidden.ErrNotDir):
		return fault.BadSetting("out", "%w; choose another path", err)
	}
	return fault.Setting("out", "%w; choose another path", err)
}

// otherData is the way forward from a data folder that cannot be used.
const otherData = "choose a writable directory with --data or PARETOPRESS_DATA"
