package front

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// Version is the version of the format of front.json.
const Version = 1

// Read reads the front.json of a run folder. If there is none, the error matches
// [fs.ErrNotExist].
func Read(folder string) (Front, error) {
	f := Front{listed: true}
	name := filepath.Join(folder, jobdir.Front)
	err := durable.ReadJSON(name, &f)
	if errors.Is(err, fs.ErrNotExist) {
		return f, fault.Mark(fs.ErrNotExist, fmt.Errorf("evalworker: %s has no %s yet: its run has not been reported", folder, jobdir.Front))
	}
	if err == nil && f.Version != Version {
		err = fmt.Errorf("evalworker: %s has format version %d, this program reads %d", name, f.Version, Version)
	}
	if err != nil {
		return f, err
	}
	if job, err := jobs.ReadRun(folder); err == nil {
		if f = f.Of(job); f.Files == nil { // runs of earlier versions do not list their files
			f.Files, f.listed = f.FilesOf(job), false
		}
	}
	return f, nil
}

// Write replaces the front.json of a run folder.
func (f Front) Write(folder string) error {
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return fmt.Errorf("evalworker: %s: %w", jobdir.Front, err)
	}
	return durable.Write(filepath.Join(folder, jobdir.Front), append(data, '\n'))
}

// ListsFiles reports whether Files were read from front.json. Early versions stored no list, and
// [Read] derives it for them.
func (f Front) ListsFiles() bool { return f.listed }
