package inputs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/djherbis/times"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// Renewed returns the job for today's content of the files that it names, where that is not what
// the run in a folder began with: it then has their digests, and is another job. changed names
// those files. Files that are older than the run, or gone, are not read.
func Renewed(folder string, job jobs.Run) (now jobs.Run, changed []string, err error) {
	r, err := rundir.Open(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return job, nil, nil // it has not begun
	}
	if err != nil {
		return job, nil, err
	}
	info, err := os.Stat(filepath.Join(folder, jobdir.Prepared))
	if err != nil {
		return job, nil, err
	}
	changed, err = renew(job.Inputs(), r.Prepared.Digests(), info.ModTime(), r.Prepared.Reading)
	return job, changed, err
}

// renew gives their present digests to the inputs that no longer have those in was, by their keys,
// and returns their paths. It reads only files that are newer than since.
func renew(all []jobs.Input, was map[string]*string, since time.Time, reading corpus.Reading) (changed []string, err error) {
	for _, in := range all {
		path, names := *in.Path, []string{*in.Path}
		if in.Kind == jobs.TextInput {
			names = jobs.Texts(path)
		}
		isFile := path != "" && (in.Kind != jobs.ModelInput || path != jobs.Builtin && !hub.IsRef(path))
		if !isFile || *was[in.Key] == "" || !slices.ContainsFunc(names, func(name string) bool { return newer(name, since) }) {
			continue
		}
		digest, err := digestOf(in, *was[in.Key], reading)
		if err != nil {
			return nil, err
		}
		if digest != *was[in.Key] {
			*in.Digest, changed = digest, append(changed, path)
		}
	}
	return changed, nil
}

// digestOf returns the digest of an input as it is now, or was if an earlier version computed that
// digest of the same content.
func digestOf(in jobs.Input, was string, reading corpus.Reading) (string, error) {
	switch {
	case in.Kind == jobs.ModelInput:
		return modelDigest(*in.Path, was)
	case in.Kind == jobs.TextInput:
		source, err := reading.Read(*in.Path, "")
		return source.Digest, err
	case in.Key == "config":
		return training.ConfigDigest(*in.Path)
	}
	data, err := readFile(in)
	if in.Key == "task" && task.Outdated(was, data) {
		return was, nil
	}
	return fileDigest(in.Key, data), err
}

// Models returns the digests of the model and of the teacher that the run in a folder began with:
// empty ones where it has not begun, or has no teacher.
func Models(folder string) (model, teacher string, err error) {
	p, err := rundir.ReadPrepared(folder)
	if p == nil || err != nil {
		return "", "", err
	}
	return p.Model, p.Teacher, nil
}

// CheckInputs returns [fault.ErrChanged] if the model, a text or another file of a job is not what
// the run in a folder began with, so that it cannot go on. Files that are gone are no obstacle.
func CheckInputs(folder string, job jobs.Run) error {
	_, changed, err := Renewed(folder, job)
	if err != nil || len(changed) == 0 {
		return err
	}
	return jobs.ChangedSince(changed[0], "run", folder)
}

// newer reports whether a file, or one below a folder or of a pattern, was written, moved or linked
// to after a time.
func newer(name string, since time.Time) bool {
	name = jobs.TextRoot(name)
	paths, err := filepath.Glob(name)
	if err != nil || len(paths) == 0 {
		paths = []string{name}
	}
	for _, path := range paths {
		if relinked(path, since) {
			return true
		}
		if target, err := filepath.EvalSymlinks(path); err == nil {
			path = target // WalkDir follows no links
		}
		found := false
		err := filepath.WalkDir(path, func(path string, _ fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			if info, err := os.Stat(path); err == nil && changedAt(info).After(since) { // of what a link names
				found = true
				return fs.SkipAll
			}
			return nil
		})
		if found {
			return true
		}
		if err != nil {
			break
		}
	}
	return false
}

// relinked reports whether a path leads through a symbolic link that was made after a time.
func relinked(path string, since time.Time) bool {
	for ; ; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		if err == nil && info.Mode()&fs.ModeSymlink != 0 && changedAt(info).After(since) {
			return true
		}
		if path == filepath.Dir(path) {
			return false
		}
	}
}

// changedAt returns when a file was written or, if that was later, moved or copied to its place:
// programs such as rsync keep the former time.
func changedAt(info fs.FileInfo) time.Time {
	at := info.ModTime()
	if t := times.Get(info); t.HasChangeTime() && t.ChangeTime().After(at) {
		at = t.ChangeTime()
	}
	return at
}

// RenewedTraining is [Renewed] for a training: its model, its text and its file of levels are
// compared with those that the training in a folder began with.
func RenewedTraining(folder string, job jobs.Training) (now jobs.Training, changed []string, err error) {
	began, err := training.Began(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return job, nil, nil
	}
	if err != nil {
		return job, nil, err
	}
	changed, err = renew([]jobs.Input{
		{Key: "model", Kind: jobs.ModelInput, Path: &job.Model, Digest: &job.ModelDigest},
		{Key: "text", Kind: jobs.TextInput, Path: &job.Text, Digest: &job.TextDigest},
		{Key: "config", Kind: jobs.FileInput, Path: &job.Config, Digest: &job.ConfigDigest},
	}, map[string]*string{"model": &began.Model, "text": &began.Text, "config": &began.Config}, began.At, began.Reading)
	return job, changed, err
}

// modelDigest is [digestOf] for the model at a path.
func modelDigest(path, was string) (string, error) {
	ck, err := model.OpenAny(path)
	if err != nil {
		return "", fault.Mark(fault.ErrJob, err)
	}
	defer func() { _ = ck.Close() }()
	if _, same := ck.ForDigest(was); same {
		return was, nil
	}
	return ck.Digest()
}
