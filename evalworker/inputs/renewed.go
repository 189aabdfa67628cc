package inputs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/djherbis/times"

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
	since := info.ModTime()
	if job.Model != jobs.Builtin && !hub.IsRef(job.Model) && newer(job.Model, since) {
		digest, err := modelDigest(job.Model)
		if err != nil {
			return job, nil, err
		}
		if digest != r.Prepared.Model {
			job.ModelDigest, changed = digest, append(changed, job.Model)
		}
	}
	for _, text := range []struct {
		name, was string
		digest    *string
	}{{job.Text, r.Prepared.Text, &job.TextDigest}, {job.HeldOutText, r.Prepared.HeldOutText, &job.HeldOutTextDigest}} {
		recent := false
		for _, name := range jobs.Texts(text.name) {
			recent = recent || newer(name, since)
		}
		if text.name == "" || !recent {
			continue
		}
		source, err := r.Prepared.Reading.Read(text.name, "")
		if err != nil {
			return job, nil, err
		}
		if source.Digest != text.was {
			*text.digest, changed = source.Digest, append(changed, text.name)
		}
	}
	if job.Task != "" && newer(job.Task, since) {
		_, questions, err := task.Read(job.Task)
		if err != nil {
			return job, nil, err
		}
		if digest := task.Digest(questions); digest != r.Prepared.Task {
			job.TaskDigest, changed = digest, append(changed, job.Task)
		}
	}
	if job.Imatrix != "" && newer(job.Imatrix, since) {
		data, err := os.ReadFile(job.Imatrix)
		if err != nil {
			return job, nil, fault.Job("--imatrix: %w", err)
		}
		if digest := imatrixDigest(data); digest != r.Prepared.Imatrix {
			job.ImatrixDigest, changed = digest, append(changed, job.Imatrix)
		}
	}
	return job, changed, nil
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
	if job.Model != jobs.Builtin && !hub.IsRef(job.Model) && newer(job.Model, began.At) {
		digest, err := modelDigest(job.Model)
		if err != nil {
			return job, nil, err
		}
		if digest != began.Model {
			job.ModelDigest, changed = digest, append(changed, job.Model)
		}
	}
	if job.Text != "" && began.Text != "" && newer(job.Text, began.At) {
		source, err := began.Reading.Read(job.Text, "")
		if err != nil {
			return job, nil, err
		}
		if source.Digest != began.Text {
			job.TextDigest, changed = source.Digest, append(changed, job.Text)
		}
	}
	if job.Config != "" && began.Config != "" && newer(job.Config, began.At) {
		digest, err := training.ConfigDigest(job.Config)
		if err != nil {
			return job, nil, err
		}
		if digest != began.Config {
			job.ConfigDigest, changed = digest, append(changed, job.Config)
		}
	}
	return job, changed, nil
}

// modelDigest returns the digest of the model at a path as it is now.
func modelDigest(path string) (string, error) {
	ck, err := model.OpenAny(path)
	if err != nil {
		return "", fault.Mark(fault.ErrJob, err)
	}
	defer func() { _ = ck.Close() }()
	return ck.Digest()
}
