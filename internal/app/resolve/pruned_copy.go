package resolve

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/paretopress/paretopress/evalworker/corpus"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/pairing"
	"github.com/paretopress/paretopress/internal/vocab"
)

// A run that prunes the vocabulary gets a pruned copy as its model, so that none of its steps has
// to know about pruning. Copies lie in the data directory and are named after their content.

// pruneModel replaces the model of a new job by its pruned copy. If defaultText is set, a long
// enough sample also becomes the calibration data.
func (rs *Resolver) pruneModel(ctx context.Context, job *jobs.Run, defaultText bool) error {
	if !job.PrunesVocabulary() {
		return nil
	}
	cut, err := rs.SelectTokens(ctx, *job)
	if errors.As(err, new(*Undownloaded)) {
		rs.Say("note    these estimates are for the whole vocabulary, which is pruned after the download")
		return nil
	}
	if err != nil {
		return err
	}
	rs.SayCut(cut)
	if cut.Record == nil {
		return nil
	}
	if defaultText && calibratesOnSample(*job, cut) {
		job.Text = job.VocabularyFrom
		rs.Say("note    the text of --vocabulary-from is also the calibration data; --text names other data")
	}
	job.PrunedFrom = job.Model
	if job.VocabularyDigest, err = cut.Digest(); err != nil {
		return err
	}
	job.Model, err = rs.storeCopy(ctx, cut, PrunedName(*job, cut))
	return err
}

// calibratesOnSample reports whether the job's sample has all the calibration data that it wants.
func calibratesOnSample(job jobs.Run, cut vocab.Cut) bool {
	if job.VocabularyFrom == "" {
		return false
	}
	job.Text, job.MaxWindows = job.VocabularyFrom, 0
	split, _, _, err := corpus.ForRun(cut.Model, job)
	return err == nil && int64(split.Calibration.Len()) >= job.CalibrationTokens/int64(job.SeqLen)
}

// storeCopy returns the path of a pruned copy, which it writes unless it exists.
func (rs *Resolver) storeCopy(ctx context.Context, cut vocab.Cut, name string) (string, error) {
	digest, err := cut.Digest()
	if err := errors.Join(err, rs.Catalog.NeedData()); err != nil {
		return "", err
	}
	_ = durable.Sweep(rs.Catalog.PrunedDir(), time.Hour) // What a crash has left costs only space.
	dir := filepath.Join(rs.Catalog.PrunedDir(), name+"-"+digest)
	path := cut.Path(dir, name)
	_, _ = durable.RemoveIfEmpty(dir) // A user may have deleted the model in it.
	err = durable.Folder(dir, func(dir string) error { return cut.Write(ctx, cut.Path(dir, name)) })
	if err != nil && !catalog.Exists(path) { // Otherwise, an earlier or a simultaneous run has written it.
		return "", fmt.Errorf("cannot write the model with the pruned vocabulary: %w", err)
	}
	return path, nil
}

// teacherFor returns a teacher with the tokens of a model: the given one, or a pruned copy of it.
func (rs *Resolver) teacherFor(ctx context.Context, model, teacher string) (string, error) {
	if teacher == "" {
		return "", nil
	}
	student, err := rs.OpenAny(ctx, model)
	if err != nil || vocab.RecordOf(student) == nil { // The checks of the job report errors.
		return teacher, nil
	}
	ck, err := rs.OpenAny(ctx, teacher)
	if err != nil {
		return teacher, nil
	}
	match, err := pairing.Compare(ck, student)
	if err != nil || match.Kept == nil {
		return teacher, nil
	}
	cut := vocab.Cut{Model: ck, Kept: match.Kept, Record: vocab.RecordOf(student)}
	return rs.storeCopy(ctx, cut, PrunedName(jobs.Run{Model: teacher}, cut))
}

// findCopy returns the pruned copy of a run that has begun, and writes it again if it is gone.
// named is the model that the user names now, or empty. It must still give the same copy.
func (rs *Resolver) findCopy(ctx context.Context, p RunPlan, named string) (string, error) {
	asked := p.Job.Unpruned()
	if named != "" {
		asked.Model = pinnedAs(asked.Model, hub.Find(named))
	}
	noSample := absolutePaths(pathSetting{"vocabulary-from", &asked.VocabularyFrom, true}) != nil
	if !gone(p.Job.Model) && (named == "" || named == p.Job.Model || noSample && asked.Model == p.Job.PrunedFrom) {
		return p.Job.Model, nil
	}
	if err := MissingModel(jobs.Run{Model: asked.Model}); err != nil {
		return "", err
	}
	cut, same, err := rs.selectAgain(ctx, asked, p.Job.VocabularyDigest)
	if err != nil {
		return "", err
	}
	if !same {
		return "", fault.Mark(fault.ErrChanged, fmt.Errorf("the run in %s was started with another model "+
			"or another vocabulary than %s gives now", p.Folder, asked.Model))
	}
	return rs.storeCopy(ctx, cut, strings.TrimSuffix(p.Job.ModelName(), ".gguf"))
}

// settleCopies replaces the models that a user names when resuming a run by their pruned copies.
func (rs *Resolver) settleCopies(ctx context.Context, p *RunPlan, given *jobs.Run, keys []string) (err error) {
	if p.Job.PrunedFrom != "" {
		if !slices.Contains(keys, "model") {
			given.Model = ""
		}
		if given.Model, err = rs.findCopy(ctx, *p, given.Model); err != nil {
			return err
		}
		p.moved = given.Model != p.Job.Model
		p.Job.Model = given.Model
	}
	if hub.IsRef(p.Job.Teacher) { // It is no copy, and must not be downloaded here.
		return nil
	}
	given.Teacher, err = rs.teacherFor(ctx, p.Job.Model, given.Teacher)
	return err
}
