package jobs

import (
	"fmt"

	"github.com/paretopress/paretopress/internal/fault"
)

// ChangedSince returns the error of a job that cannot go on because an input file has changed.
// kind is what users call the job, such as "run". The error matches [fault.ErrChanged].
func ChangedSince(input, kind, folder string) error {
	return fault.Mark(fault.ErrChanged, fmt.Errorf("%s has changed since the %s in %s was started; restore it, or start a new %[2]s", input, kind, folder))
}
