package results

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/report"
)

// ReadChecks returns how the files of a run answer, by the ids of their models, as far as they have
// been checked.
func ReadChecks(folder string) (map[string]report.Check, error) {
	checks := map[string]report.Check{}
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Checks), &checks); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return checks, nil
}

// AddChecks stores how files of a run answer, by the ids of their models, and writes its report again.
func AddChecks(folder string, more map[string]report.Check) error {
	checks, err := ReadChecks(folder)
	if err != nil {
		return err
	}
	maps.Copy(checks, more)
	if err := durable.Write(filepath.Join(folder, jobdir.Checks), durable.EncodeJSON(checks)); err != nil {
		return err
	}
	p, err := ReadPage(folder)
	if err != nil {
		return err
	}
	return writePage(folder, p)
}
