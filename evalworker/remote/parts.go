package remote

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/store"
)

// Part is work that turns some files of a job's directory into others. The store keeps it like a
// training. All names are relative to that directory and have forward slashes.
type Part struct {
	Inputs []string
	// Outputs share a directory, in which the part may also keep a checkpoint. The last output says
	// that the others are complete.
	Outputs []string
	// Model and ModelDigest identify a model outside the job's directory, if the part reads one.
	Model, ModelDigest string
}

// partParcel is what a worker needs for a [Part].
type partParcel struct {
	Inputs   map[string]string `json:"inputs"` // SHA-256 by name
	Outputs  []string          `json:"outputs"`
	Model    parcelModel       `json:"model,omitzero"`
	Versions map[string]string `json:"versions"`
}

// checkpointDir returns the directory of the part's checkpoint.
func (p partParcel) checkpointDir(folder string) string {
	return filepath.Dir(filepath.Join(folder, filepath.FromSlash(p.Outputs[0])))
}

// writtenAt orders checkpoints by their time. Every checkpoint of a part leads to the same result,
// so clocks that differ can only cost time.
func writtenAt(folder string) string {
	info, err := os.Stat(filepath.Join(folder, jobdir.Checkpoint))
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%020d", info.ModTime().UnixNano())
}

// SharePart puts a part's inputs into the store, and returns the digest for [Link.RunPart]. If a
// worker has done the part already, it copies the outputs into the job's directory and reports that.
func (l *Link) SharePart(ctx context.Context, folder string, part Part) (shared string, done bool, err error) {
	if l.config == nil {
		return "", false, nil
	}
	p := partParcel{Inputs: map[string]string{}, Outputs: part.Outputs, Versions: versions()}
	for _, name := range part.Inputs {
		p.Inputs[name], err = l.config.upload(ctx, filepath.Join(folder, filepath.FromSlash(name)))
		if err != nil {
			return "", false, err
		}
	}
	if part.Model != "" {
		p.Model, err = l.sendModel(ctx, parcelModel{Ref: part.Model, Digest: part.ModelDigest})
		if err != nil {
			return "", false, err
		}
	}
	shared, err = l.config.Store.Add(ctx, durable.EncodeJSON(p))
	if err != nil {
		return "", false, err
	}
	err = l.collectPart(ctx, shared, folder, part.Outputs)
	if !errors.Is(err, store.ErrNotFound) {
		return shared, err == nil, err
	}
	// This entry keeps "store prune" from removing the inputs.
	if err := l.config.Store.Put(ctx, trainingPrefix(shared)+"shared", []byte(shared)); err != nil {
		return "", false, err
	}
	return shared, false, l.config.giveProgress(ctx, shared, p.checkpointDir(folder), writtenAt)
}

// collectPart copies the outputs of a part from the store. It fails with [store.ErrNotFound] if they
// are not there.
func (l *Link) collectPart(ctx context.Context, shared, folder string, outputs []string) error {
	made, err := l.madeBy(ctx, shared)
	if err != nil {
		return err
	}
	for _, name := range outputs {
		if err := l.config.fetchInto(ctx, made[name], folder, name, "a part"); err != nil {
			return err
		}
	}
	return nil
}

// RunPart calls do with a directory that holds the inputs of a shared part, and with this machine's
// reference to the part's model. It gives the store the checkpoints and the outputs.
func (l *Link) RunPart(ctx context.Context, shared string, do func(folder, model string) error) error {
	var p partParcel
	if err := l.readParcel(ctx, shared, &p); err != nil {
		return err
	}
	copied := filepath.Join(l.config.Cache, cachedRuns, shared[:16])
	ref, err := l.copyPart(ctx, p, copied)
	if err != nil {
		return err
	}
	dir := p.checkpointDir(copied)
	if err := l.config.takeProgress(ctx, shared, dir, writtenAt); err != nil {
		return err
	}
	stop := l.config.keepGiving(shared, dir, func(folder string) string {
		touch(copied) // A stage can last longer than the cache keeps what seems unused.
		return writtenAt(folder)
	})
	err = do(copied, ref)
	stop()
	if err != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastGift)
		defer cancel()
		return errors.Join(err, l.config.giveProgress(last, shared, dir, writtenAt))
	}
	if err := l.sendMade(ctx, shared, copied, p.Outputs); err != nil {
		return err
	}
	_ = durable.RemoveAll(copied) // Otherwise it goes when the cache is trimmed.
	return l.forgetCheckpoints(ctx, shared)
}

// copyPart copies the inputs of a part into a directory, and returns the reference to its model.
func (l *Link) copyPart(ctx context.Context, p partParcel, folder string) (ref string, err error) {
	if !maps.Equal(p.Versions, versions()) {
		return "", unfit("its paretopress version differs from the one that started the job")
	}
	outside := func(name string) bool { return !filepath.IsLocal(filepath.FromSlash(name)) }
	if len(p.Outputs) == 0 || slices.ContainsFunc(p.Outputs, outside) {
		return "", fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: a part has the outputs %q", p.Outputs))
	}
	l.config.mu.Lock()
	defer l.config.mu.Unlock()
	if err := l.trimCache(); err != nil {
		return "", err
	}
	for name, digest := range p.Inputs {
		if err := l.config.fetchInto(ctx, digest, folder, name, "a part"); err != nil {
			return "", err
		}
	}
	touch(folder)
	if len(p.Model.Files) > 0 {
		touch(filepath.Join(l.config.Cache, cachedModels, p.Model.Digest[:16]))
	}
	return l.locateModel(ctx, p.Model)
}

func (l *Link) forgetCheckpoints(ctx context.Context, shared string) error {
	prefix := trainingPrefix(shared) + checkpoints
	names, err := l.config.Store.List(ctx, prefix)
	for _, name := range names {
		err = errors.Join(err, l.config.forget(ctx, prefix+name))
	}
	return err
}
