package cli

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
)

// takeNamed turns an --out that names a GGUF file into r.named: the run then lives in the data
// folder, and keeps a copy of its file at that path. A folder of such a name stays a folder. If no
// job is given, the run to resume is the last one that was started with this path.
func (s *session) takeNamed(r *runRequest) (err error) {
	if info, err := os.Stat(r.out); !strings.EqualFold(filepath.Ext(r.out), ".gguf") || err == nil && info.IsDir() {
		return nil
	}
	if r.away {
		return fault.BadSetting("out", "a job that is handed over writes no file on this machine; leave --out out, and fetch the file with: paretopress export ID best --out %s", jobs.ShellWord(r.out))
	}
	if r.named, err = filepath.Abs(r.out); err != nil {
		return err
	}
	if r.out = ""; r.namesJob() || !r.resume {
		return nil
	}
	_, folders, err := s.listRuns()
	var last time.Time
	for _, folder := range folders {
		if at := changed(folder, jobdir.Named); evalworker.Named(folder) == r.named && at.After(last) {
			r.out, last = folder, at
		}
	}
	if err == nil && r.out == "" {
		err = fault.BadSetting("resume", "no run in %s writes %s; paretopress jobs lists those that can be resumed", s.runsDir(), r.named)
	}
	return err
}

// checkNamed returns an error if a job cannot end with its file at the named path.
func checkNamed(named string, job jobs.Run) error {
	if named == "" {
		return nil
	}
	files := job.Files()
	if job.Deployable != jobs.DeployableGGUF || len(files) == 0 {
		return fault.BadSetting("out", "%s is the name of a GGUF file, and this job writes none: ask for one with --size, or name a folder", named)
	}
	for _, f := range files {
		path := evalworker.NamedPath(named, f.Size, len(files))
		if durable.Covers(path, job.Model, job.Teacher) != "" {
			return fault.BadSetting("out", "%s is the model that the run reads; take another name", path)
		}
		if err := evalworker.CheckNamed(path); err != nil {
			return fault.BadSetting("out", "%w", err)
		}
		_, discard, err := durable.Stage(path) // hours before the file is written there
		if err != nil {
			return fault.BadSetting("out", "%w", err)
		}
		discard()
	}
	return nil
}

// write writes the folder of a new run, of which named is the path for the GGUF file, if any.
func (p plan) write(named string) error {
	return errors.Join(p.job.Write(p.folder), evalworker.SetNamed(p.folder, named))
}

// update notes in the folder of a run that has begun where its models are now, and the path for
// its GGUF file. A run that is resumed without one keeps its own.
func (p plan) update(named string) error {
	if err := p.noteModels(); err != nil || named == "" && p.resume {
		return err
	}
	return evalworker.SetNamed(p.folder, named)
}

// readResult reads the front of a run, with absolute paths, and its files where the user finds
// them.
func readResult(folder string) (front.Front, error) {
	f, err := front.Read(folder)
	if err != nil {
		return f, err
	}
	paths, err := evalworker.CopyNamed(folder, f)
	absolute(&f, folder)
	for i, path := range paths {
		f.Files[i].Path = path
	}
	return f, err
}
