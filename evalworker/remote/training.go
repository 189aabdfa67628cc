package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/level"
	"github.com/paretopress/paretopress/workflows/payload"
)

// trainingParcel is what workers need of a training whose folder is on another machine.
type trainingParcel struct {
	Job      string            `json:"job"`      // SHA-256 of finetune.yaml
	Examples string            `json:"examples"` // and of the other files
	Levels   string            `json:"levels,omitempty"`
	Subnets  map[string]string `json:"subnets,omitempty"` // of a run, by name
	Bank     *bank.Header      `json:"bank,omitempty"`
	Stored   map[string]string `json:"stored,omitempty"` // levels that the bank has, by module
	parcelModels
	Versions map[string]string `json:"versions"` // see [versions]
}

// Names in the copy of a training folder, and in the store below the prefix of a training.
const (
	levelsFile   = "levels.txt"
	subnetsDir   = "subnets"
	checkpoints  = "checkpoints/"
	trainingDone = "done"
)

// trainingPrefix returns where a training's progress is in the store, by the digest of its parcel:
//
//	prepared            SHA-256 of prepared.json
//	checkpoints/STATE   SHA-256 of a checkpoint, see progressOf
//	done                SHA-256 of all files that the training has made, by name
func trainingPrefix(shared string) string { return "trainings/" + shared + "/" }

// SendTraining puts what other machines need of a training into the store, with what it has made
// already.
func (l *Link) SendTraining(ctx context.Context, in payload.ShareTrainingInput, report payload.Reporter) (out payload.ShareTrainingResult, err error) {
	if l.config == nil {
		return out, ErrWithoutStore
	}
	report(payload.Progress{Total: 1, Unit: "files", Note: "opening the model"})
	job, err := jobs.ReadTraining(in.Folder)
	if err != nil {
		return out, err
	}
	job = job.WithCopies(in.Folder)
	p := trainingParcel{Versions: versions()}
	var b *bank.Bank // which may lack levels that other machines have built
	if job.Bank != "" {
		if b, err = l.host.FindBank(job.Bank); err != nil {
			return out, err
		}
		h := b.Header()
		p.Bank = &h
	}
	inputs, err := training.ReadInputs(ctx, l.host.Pool, in.Folder, b)
	if err != nil {
		return out, err
	}
	if p.Job, err = l.config.upload(ctx, filepath.Join(in.Folder, jobdir.TrainingJob)); err != nil {
		return out, err
	}
	if p.Examples, err = l.config.Store.Add(ctx, inputs.Examples); err != nil {
		return out, err
	}
	if p.parcelModels, err = l.sendModels(ctx, parcelModel{Ref: job.Model, Digest: inputs.Model}, parcelModel{Ref: job.Teacher, Digest: inputs.Teacher}); err != nil {
		return out, err
	}
	if job.Config != "" {
		if p.Levels, err = l.config.Store.Add(ctx, configOf(inputs.Levels)); err != nil {
			return out, err
		}
	}
	if b != nil {
		if err := b.Match(inputs.Model); err != nil {
			return out, fault.Job("--bank %s: %w", job.Bank, err)
		}
		if p.Stored, err = offerLevels(b, inputs.Levels); err != nil {
			return out, err
		}
	}
	if job.Subnets != "" {
		p.Subnets = map[string]string{}
		for _, name := range jobs.SubnetsFiles {
			if p.Subnets[name], err = l.config.upload(ctx, filepath.Join(job.Subnets, name)); err != nil {
				return out, err
			}
		}
	}
	if out.Shared, err = l.config.Store.Add(ctx, durable.EncodeJSON(p)); err != nil {
		return out, err
	}
	return out, l.config.giveProgress(ctx, out.Shared, in.Folder, progressOf)
}

// configOf returns a file of levels, see [level.ParseConfig], the same for the same levels: the
// progress of a training is found by its digest.
func configOf(levels level.Assignment) []byte {
	var b strings.Builder
	for _, unit := range slices.Sorted(maps.Keys(levels)) {
		fmt.Fprintf(&b, "%s: %s\n", unit, levels[unit])
	}
	return []byte(b.String())
}

// offerLevels gives the store the levels that come from a bank, and returns their names.
func offerLevels(b *bank.Bank, levels level.Assignment) (stored map[string]string, err error) {
	stored = map[string]string{}
	for unit, l := range levels {
		if !l.Calibrated() {
			continue
		}
		stored[unit] = l.Weights().String()
		if err := b.Offer(unit, stored[unit]); err != nil {
			return nil, err
		}
	}
	return stored, nil
}

// visitTraining returns a copy of the training folder that a parcel describes, with the last
// checkpoint that any worker has given to the store. Without a parcel the folder is here.
func (l *Link) visitTraining(ctx context.Context, folder, digest string) (string, error) {
	if digest == "" {
		return folder, nil
	}
	var p trainingParcel
	if err := l.readParcel(ctx, digest, &p); err != nil {
		return "", err
	}
	if !maps.Equal(p.Versions, versions()) {
		return "", unfit("its paretopress version differs from the one that started the training")
	}
	l.config.mu.Lock()
	defer l.config.mu.Unlock()
	if err := l.trimCache(); err != nil {
		return "", err
	}
	copied := filepath.Join(l.config.Cache, cachedRuns, digest[:16])
	job, err := l.copyTraining(ctx, p, copied)
	if err != nil {
		return "", err
	}
	if job.Numerics == jobs.NumericsFast {
		if err := l.claimKind(ctx, digest, kernel.Active()); err != nil {
			return "", err
		}
	}
	touch(copied)
	touch(filepath.Join(l.config.Cache, cachedModels, p.Model.Digest[:16]))
	return copied, l.config.takeProgress(ctx, digest, copied, progressOf)
}

// copyTraining writes the folder of a training with this machine's paths.
func (l *Link) copyTraining(ctx context.Context, p trainingParcel, folder string) (job jobs.Training, err error) {
	data, err := l.config.Store.Object(ctx, p.Job)
	if err != nil {
		return job, err
	}
	if job, err = jobs.Decode[jobs.Training](data); err != nil {
		return job, err
	}
	if err := l.locateModels(ctx, p.parcelModels, &job.Model, &job.Teacher); err != nil {
		return job, err
	}
	files := map[string]string{training.ExamplesFile: p.Examples}
	if p.Levels != "" {
		job.Config, files[levelsFile] = filepath.Join(folder, levelsFile), p.Levels
	}
	if len(p.Subnets) > 0 {
		job.Subnets = filepath.Join(folder, subnetsDir)
		for _, name := range jobs.SubnetsFiles {
			files[subnetsDir+"/"+name] = p.Subnets[name]
		}
	}
	for name, digest := range files {
		if err := l.config.fetch(ctx, digest, filepath.Join(folder, filepath.FromSlash(name))); err != nil {
			return job, err
		}
	}
	if p.Bank != nil {
		if job.Bank, err = l.fetchLevels(*p.Bank, p.Stored); err != nil {
			return job, err
		}
	}
	return job, job.Write(folder)
}

// fetchLevels copies levels to this machine's bank with the given header, and returns its folder.
func (l *Link) fetchLevels(h bank.Header, stored map[string]string) (dir string, err error) {
	dir = filepath.Join(l.config.Cache, cachedBanks, h.ID()[:16])
	b, err := l.host.OpenBank(dir, h)
	if err != nil {
		return "", err
	}
	for unit, name := range stored {
		if _, err := b.Weights(unit, name); err != nil {
			return "", err
		}
	}
	touch(dir)
	return dir, nil
}

// Train carries out a step of a training, in a copy of its folder if this machine does not have
// it, and gives the store what it has made.
func Train[O any](ctx context.Context, l *Link, folder, shared string, do func(folder string) (O, error)) (out O, err error) {
	copied, err := l.visitTraining(ctx, folder, shared)
	if err != nil {
		return out, err
	}
	if shared == "" {
		return do(copied)
	}
	stop := l.config.keepGiving(shared, copied, progressOf)
	out, err = do(copied)
	stop()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastGift)
	defer cancel()
	return out, errors.Join(err, l.config.giveProgress(last, shared, copied, progressOf))
}

// SendResult puts all that a training has made into the store. The checkpoint of one that goes on
// is there already.
func (l *Link) SendResult(ctx context.Context, shared, folder string, interim bool) error {
	names, err := training.Made(folder)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return interim && name == training.CheckpointFile })
	return l.sendMade(ctx, shared, folder, names)
}

// madeBy returns the SHA-256 of the files that [Link.sendMade] has sent, by name.
func (l *Link) madeBy(ctx context.Context, shared string) (made map[string]string, err error) {
	data, err := l.config.Store.Get(ctx, trainingPrefix(shared)+trainingDone)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, &made); err != nil {
		return nil, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: result of training %.12s: %w", shared, err))
	}
	return made, nil
}

// sendMade puts the outputs of a training or a part into the store, and marks it as done.
func (l *Link) sendMade(ctx context.Context, shared, folder string, names []string) (err error) {
	made := map[string]string{}
	for _, name := range names {
		if made[name], err = l.config.upload(ctx, filepath.Join(folder, filepath.FromSlash(name))); err != nil {
			return err
		}
	}
	return l.config.Store.Replace(ctx, trainingPrefix(shared)+trainingDone, durable.EncodeJSON(made))
}

// CollectTraining copies what other machines have made of a training into its folder.
func (l *Link) CollectTraining(ctx context.Context, in payload.CollectTrainingInput, report payload.Reporter) (out payload.FinishFinetuneResult, err error) {
	if l.config == nil {
		return out, ErrWithoutStore
	}
	made, err := l.madeBy(ctx, in.Shared)
	if err != nil {
		return out, err
	}
	progress := payload.Progress{Total: int64(len(made)), Unit: "files", Note: "from the store"}
	for name, digest := range made {
		report(progress)
		progress.Done++
		if name == training.ResultFile { // the last, since it says that the others are there
			continue
		}
		if err := l.config.fetchInto(ctx, digest, in.Folder, name, fmt.Sprintf("training %.12s", in.Shared)); err != nil {
			return out, err
		}
	}
	data, err := l.config.Store.Object(ctx, made[training.ResultFile])
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(data, &out); err != nil {
		return out, fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: result of training %.12s: %w", in.Shared, err))
	}
	return training.Adopt(in.Folder, out)
}
