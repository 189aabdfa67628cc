package resolve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
)

// A run belongs to the content of its model, and not to the name by which its user gave that: a
// branch of the hub moves on, with other weights or only with another README, and a folder is
// renamed or mounted elsewhere.

// namedModel is a model of a run, by the name that it began with and the one that it has now.
type namedModel struct {
	key      string // of the job: model or teacher
	digest   string // of what the run began with; empty: it has not begun
	was, now *string
}

// namedModels returns the models of the run in a folder.
func namedModels(folder string, was, now *jobs.Run) ([]namedModel, error) {
	model, teacher, err := inputs.Models(folder)
	return []namedModel{{"model", model, &was.Model, &now.Model}, {"teacher", teacher, &was.Teacher, &now.Teacher}}, err
}

// hasContent reports whether the model that ref names is the one that was names, which has the
// given digest, and pins ref to a commit. It downloads no weights: those that the cache lacks are
// others.
func (rs *Resolver) hasContent(ctx context.Context, ref, was, digest string) (pinned string, same bool, err error) {
	path := ref
	if hub.IsRef(ref) {
		r, err := hub.Parse(ref)
		if err != nil {
			return ref, false, fault.AsUsage(err)
		}
		m, err := rs.Download(ctx, r, true)
		if l, ok := errors.AsType[*hub.Lacking](err); ok {
			return l.Ref.String(), false, nil
		}
		if err != nil {
			return ref, false, err
		}
		ref, path = m.Ref.String(), m.Path
		if ref == was { // which need not be read
			return ref, true, nil
		}
	}
	ck, err := model.OpenAny(path)
	if err != nil {
		return ref, false, err
	}
	defer func() { _ = ck.Close() }() // opened for reading only
	_, same = ck.ForDigest(digest)
	return ref, same, nil
}

// settleModels compares the models that a user names when resuming a run (the fields of given that
// keys lists) with the models that the run began with. If a model has moved, the plan gets its new
// place. If a branch of the hub now has other weights, the run is not the one that the user wants.
func (rs *Resolver) settleModels(ctx context.Context, p *RunPlan, given *jobs.Run, keys []string) error {
	if err := rs.settleCopies(ctx, p, given, keys); err != nil {
		return err
	}
	at := p.Job
	models, err := namedModels(p.Folder, &at, given)
	if err != nil {
		return err
	}
	for _, m := range models {
		if *m.now = hub.Find(*m.now); !slices.Contains(keys, m.key) || *m.now == *m.was {
			continue
		}
		branch := pinnedAs(*m.was, *m.now) == *m.was
		if !branch && (m.digest == "" || hub.IsRef(*m.now) && !gone(*m.was)) {
			continue // another model, which is an error of its own
		}
		now, same, err := rs.hasContent(ctx, *m.now, *m.was, m.digest)
		switch {
		case err != nil:
			return err
		case branch && same:
			*m.now = *m.was
		case same || m.digest == "": // nothing was done yet with the commit of then
			*m.was, *m.now = now, now
		case branch:
			return fault.Mark(fault.ErrChanged, fmt.Errorf("the weights of %s differ from those of %s, "+
				"which the run in %s was started with", now, *m.was, p.Folder))
		}
	}
	p.moved = p.moved || at.Model != p.Job.Model || at.Teacher != p.Job.Teacher
	p.Job = p.Job.At(at.Model, at.Teacher)
	return nil
}

// FindModel checks that the model of the run in a folder is where the run expects it or, if a user
// names it, notes that it is there now.
func (rs *Resolver) FindModel(ctx context.Context, folder, named string) error {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return err
	}
	if named == "" && gone(job.Model) && !gone(job.PrunedFrom) {
		named = job.PrunedFrom // The pruned copy is made again.
	}
	if named == "" {
		return MissingModel(job)
	}
	p, given := RunPlan{Plan: Plan[jobs.Run]{catalog.Location{Folder: folder}, job}}, jobs.Run{Model: named}
	if err := AbsoluteJob(&given, false); err != nil {
		return err
	}
	if err := rs.settleModels(ctx, &p, &given, []string{"model"}); err != nil {
		return err
	}
	if given.Model != p.Job.Model {
		return fault.BadSetting("model", "%s is not the model of the run in %s, which was %s", named, folder, job.Model)
	}
	return p.noteModels()
}

// noteModels notes in the folder of a run where its models are now, if they have moved.
func (p RunPlan) noteModels() error {
	if !p.moved {
		return nil
	}
	return jobs.MoveModels(p.Folder, p.Job.Model, p.Job.Teacher)
}

// MissingModel returns an error if the model of a run that has begun is not there any more.
func MissingModel(job jobs.Run) error {
	for _, m := range []struct{ flag, ref string }{{"--model", job.Model}, {"--teacher", job.Teacher}} {
		if gone(m.ref) {
			return fmt.Errorf("this run's model %s no longer exists: give its new location with %s", m.ref, m.flag)
		}
	}
	return nil
}

// gone reports whether a model was in a file or a folder that is not there any more.
func gone(ref string) bool {
	if ref == "" || ref == jobs.Builtin || hub.IsRef(ref) {
		return false
	}
	_, err := os.Stat(ref)
	return errors.Is(err, fs.ErrNotExist)
}

// sameModels reports whether two jobs have the same models, where the one in a folder names them by
// another commit of the hub or by a place where they are no more.
func (rs *Resolver) sameModels(ctx context.Context, folder string, was, now jobs.Run) (bool, error) {
	models, err := namedModels(folder, &was, &now)
	if err != nil {
		return false, err
	}
	for _, m := range models {
		if *m.was == *m.now {
			continue
		}
		a, errA := hub.Parse(*m.was)
		b, errB := hub.Parse(*m.now)
		if a.Revision = b.Revision; !gone(*m.was) && (errA != nil || errB != nil || a != b) {
			return false, nil
		}
		if _, same, err := rs.hasContent(ctx, *m.now, *m.was, m.digest); err != nil || !same {
			return false, err
		}
	}
	return true, nil
}
