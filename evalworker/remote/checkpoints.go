package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/paretopress/paretopress/evalworker/training"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/outfile"
	"github.com/paretopress/paretopress/internal/store"
)

// giveProgress puts what a training has made so far into the store, unless another worker has got
// further.
func (m *Config) giveProgress(ctx context.Context, shared, folder string, stateOf checkpointOrder) error {
	prepared := filepath.Join(folder, training.PreparedFile)
	if _, err := os.Stat(prepared); err == nil {
		digest, err := m.upload(ctx, prepared)
		if err == nil {
			err = m.Store.Put(ctx, trainingPrefix(shared)+"prepared", []byte(digest))
		}
		if err != nil {
			return err
		}
	}
	still := filepath.Join(folder, stillDir) // the training may replace its checkpoint at any time
	if err := errors.Join(durable.RemoveAll(still), os.MkdirAll(still, 0o755)); err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	defer func() { _ = durable.RemoveAll(still) }() // at worst, the next time
	path := filepath.Join(still, training.CheckpointFile)
	if err := durable.Snapshot(filepath.Join(folder, training.CheckpointFile), path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("evalworker: %w", err)
	}
	state, prefix := stateOf(still), trainingPrefix(shared)+checkpoints
	there, err := m.Store.List(ctx, prefix)
	if err != nil || len(there) > 0 && slices.Max(there) >= state {
		return err
	}
	digest, err := outfile.Sum(path)
	if err == nil {
		err = m.Store.AddFile(ctx, digest, path)
	}
	if err == nil {
		err = m.Store.Put(ctx, prefix+state, []byte(digest))
	}
	if err != nil {
		return err
	}
	for _, name := range there {
		if err := m.forget(ctx, prefix+name); err != nil {
			return err
		}
	}
	return nil
}

// stillDir is a folder for a link to the checkpoint that is being sent.
const stillDir = ".sent"

// checkpointOrder names the checkpoint in a directory, so that a later one has a greater name.
type checkpointOrder func(folder string) string

// progressOf returns how far the checkpoint in a folder has got, as a string that is greater the
// more steps and tokens it has.
func progressOf(folder string) string {
	tokens, steps := training.Learnt(folder)
	return fmt.Sprintf("%08d-%015d", steps, tokens)
}

// forget removes an object that names another one, and that as well.
func (m *Config) forget(ctx context.Context, name string) error {
	digest, err := m.Store.Get(ctx, name)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = m.Store.RemoveObject(ctx, string(digest))
	}
	if err == nil {
		err = m.Store.Remove(ctx, name)
	}
	return err
}

// takeProgress copies what others have made of a training into a folder, unless that has got
// further.
func (m *Config) takeProgress(ctx context.Context, shared, folder string, stateOf checkpointOrder) error {
	digest, err := m.Store.Get(ctx, trainingPrefix(shared)+"prepared")
	if err == nil {
		err = m.fetch(ctx, string(digest), filepath.Join(folder, training.PreparedFile))
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	for range 3 { // a newer checkpoint may take the place of this one while it is read
		prefix := trainingPrefix(shared) + checkpoints
		there, err := m.Store.List(ctx, prefix)
		if err != nil || len(there) == 0 || slices.Max(there) <= stateOf(folder) {
			return err
		}
		name := prefix + slices.Max(there)
		digest, err := m.Store.Get(ctx, name)
		if err == nil {
			err = m.Store.Fetch(ctx, string(digest), filepath.Join(folder, training.CheckpointFile))
		}
		switch {
		case errors.Is(err, fault.ErrDamaged): // an earlier one, or none, is the next best
			if err := m.forget(ctx, name); err != nil {
				return err
			}
		case !errors.Is(err, store.ErrNotFound):
			return err
		}
	}
	return nil
}

// Times of the checkpoints that a training gives to the store: so often, or less often if that
// takes more than a twentieth of the time.
const (
	giveEvery = time.Minute
	giveShare = 20
	// lastGift is how long a training that was interrupted may take for its last checkpoint.
	lastGift = 2 * time.Minute
)

// keepGiving gives the store a training's checkpoints until the returned function is called.
func (m *Config) keepGiving(shared, folder string, stateOf checkpointOrder) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for wait := giveEvery; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(wait):
			}
			began := time.Now()
			_ = m.giveProgress(ctx, shared, folder, stateOf) // at worst, another worker repeats some steps
			wait = max(giveEvery, giveShare*time.Since(began))
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
