package remote

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/outfile"
)

// trustStore is how long a file counts as there after it was put into the store: somebody, or a
// rule of the bucket, may remove it.
const trustStore = 10 * time.Minute

// fileID identifies the content of a local file that nobody changes in place.
type fileID struct {
	path    string
	size    int64
	changed time.Time
}

func idOf(path string) (fileID, error) {
	info, err := os.Stat(path)
	if err != nil {
		return fileID{}, fmt.Errorf("evalworker: %w", err)
	}
	return fileID{path, info.Size(), info.ModTime()}, nil
}

// digest returns the SHA-256 of a file, which it computes once.
func (m *Config) digest(path string) (string, error) {
	id, err := idOf(path)
	if err != nil {
		return "", err
	}
	if d, ok := m.files.Load(id); ok {
		return d.(string), nil
	}
	d, err := outfile.Sum(path)
	if err != nil {
		return "", fmt.Errorf("evalworker: %w", err)
	}
	m.files.Store(id, d)
	return d, nil
}

// upload puts a file into the store, once, and returns its digest.
func (m *Config) upload(ctx context.Context, path string) (string, error) {
	id, err := idOf(path)
	if err != nil {
		return "", err
	}
	d, err := m.digest(path)
	if err != nil {
		return "", err
	}
	type sent struct{ fileID }
	if at, ok := m.files.Load(sent{id}); ok && time.Since(at.(time.Time)) < trustStore {
		return d, nil
	}
	if err := m.Store.AddFile(ctx, d, path); err != nil {
		return "", err
	}
	m.files.Store(sent{id}, time.Now())
	return d, nil
}

// fetch copies an object to a path, unless it is there. A model that is both an input of a hosted
// run and the model of a parcel takes its room once.
func (m *Config) fetch(ctx context.Context, digest, path string) error {
	type fetched struct{ digest string }
	has := func(path string) bool {
		have, err := m.digest(path)
		return err == nil && have == digest
	}
	twin, known := m.files.Load(fetched{digest})
	linked := func() bool {
		return known && has(twin.(string)) && os.MkdirAll(filepath.Dir(path), 0o755) == nil && durable.Snapshot(twin.(string), path) == nil
	}
	if !has(path) && !linked() {
		if err := m.Store.Fetch(ctx, digest, path); err != nil {
			return err
		}
	}
	if info, err := os.Stat(path); err == nil && info.Size() > largeFile {
		m.files.Store(fetched{digest}, path)
	}
	return nil
}

// fetchInto copies an object to a name, with slashes, below a folder. The name comes from another
// machine and must not lead out of the folder; of says in that error what has it.
func (m *Config) fetchInto(ctx context.Context, digest, folder, name, of string) error {
	if !filepath.IsLocal(filepath.FromSlash(name)) {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: %s has a file %q", of, name))
	}
	return m.fetch(ctx, digest, filepath.Join(folder, filepath.FromSlash(name)))
}

// readParcel reads an object that another machine has described a folder in.
func (l *Link) readParcel(ctx context.Context, digest string, into any) error {
	if l.config == nil {
		return ErrWithoutStore
	}
	data, err := l.config.Store.Object(ctx, digest)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: parcel %.12s: %w", digest, err))
	}
	return nil
}
