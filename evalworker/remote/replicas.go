package remote

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Host returns this worker's replica of a journal, with the job's models and texts.
func (l *Link) Host(ctx context.Context, name string) (*Replica, error) {
	if l.config == nil {
		return nil, ErrWithoutStore
	}
	l.config.mu.Lock()
	err := l.trimCache()
	l.config.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return l.replica(ctx, filepath.Join(l.config.Cache, cachedHosted, name), name, true)
}

// Bring returns a replica of a journal for commands that read it, not yet pulled. With inputs it
// has the job's models and texts; otherwise its job names them as the machine did that began it.
func (l *Link) Bring(ctx context.Context, name string, inputs bool) (*Replica, error) {
	folder := filepath.Join(l.config.Cache, cachedBrought, name)
	l.replicas.Delete(folder)
	r, err := l.replica(ctx, folder, name, inputs)
	if err == nil {
		err = r.journal.read(ctx, l.config, -1)
	}
	if err != nil {
		return nil, err
	}
	for name := range r.journal.files { // which an earlier command has written with other paths, perhaps
		if isJob(name) {
			_ = os.Remove(r.path(name))
		}
	}
	return r, nil
}

func (l *Link) replica(ctx context.Context, folder, name string, inputs bool) (*Replica, error) {
	h, err := l.config.Header(ctx, name)
	if err != nil {
		return nil, err
	}
	kept, _ := l.replicas.LoadOrStore(folder, &Replica{Folder: folder, config: l.config, journal: journal{Header: h}, have: map[string]string{}})
	r := kept.(*Replica)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.journal.Began.Equal(h.Began) { // it was removed, and the job handed over again
		r.journal, r.have = journal{Header: h}, map[string]string{}
		if err := durable.RemoveAll(folder); err != nil {
			return nil, err
		}
	}
	r.places = places{"folder": folder, "bank": filepath.Join(l.config.Cache, cachedBanks)}
	for key, in := range h.Inputs {
		if r.places[key] = in.Value; inputs {
			if r.places[key], err = l.config.takeInput(ctx, in); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// Own returns a user's run folder as a replica of its journal. It is nil if the folder has none in
// this store, or no longer has.
func (l *Link) Own(ctx context.Context, folder string) (*Replica, error) {
	var at cursor
	if err := durable.ReadJSON(filepath.Join(folder, jobdir.Journal), &at); l.config == nil || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	id, err := jobs.ReadID(folder)
	if err != nil || at.ID != id || at.Store != l.config.Store.ID() || at.Next == 0 { // a copy has an id of its own
		return nil, err
	}
	h, err := l.config.Header(ctx, at.Name)
	if err == nil {
		_, err = l.config.Store.Get(ctx, entryName(at.Name, at.Next-1))
	}
	var r *Replica
	if err == nil {
		r, err = l.own(ctx, folder, h, at.Next)
	}
	if errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	return r, err
}

// own returns a user's folder as a replica that was equal to the first entries of a journal.
func (l *Link) own(ctx context.Context, folder string, h Header, entries int) (*Replica, error) {
	job, err := jobs.ReadRun(folder)
	if err != nil {
		return nil, err
	}
	kept, _ := l.replicas.LoadOrStore(folder, &Replica{Folder: folder, config: l.config, own: true})
	r := kept.(*Replica)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.places = places{"folder": folder, "bank": job.Bank}
	for _, in := range inputsOf(job.Named(folder)) {
		r.places[in.Key] = *in.Path
	}
	if r.journal.Name == h.Name && r.journal.next >= entries {
		return r, nil
	}
	j := journal{Header: h}
	if err := j.read(ctx, l.config, entries); err != nil {
		return nil, err
	}
	r.journal, r.have = j, map[string]string{}
	for name, f := range j.files {
		r.have[name] = f.Digest
	}
	return r, nil
}

// Keep gives the journal of a user's run folder its changes, and returns the name of the journal.
// It begins one if there is none.
func (l *Link) Keep(ctx context.Context, folder string) (name string, err error) {
	r, err := l.Own(ctx, folder)
	if err != nil {
		return "", err
	}
	if r == nil {
		return l.begin(ctx, folder, Header{}, func([]byte) string { return rand.Text() })
	}
	return r.Name(), r.Change(ctx, true, func() error { return nil })
}

// Submit begins a journal for a new job with all its inputs, and returns its name. start tells it
// from other starts with this id; without one, the same job on the same inputs has the same
// journal. Of t it keeps the team.
func (l *Link) Submit(ctx context.Context, id, start string, job jobs.Run, t payload.Tuning) (name string, err error) {
	folder, err := os.MkdirTemp("", "paretopress-job-")
	if err != nil {
		return "", err
	}
	defer func() { l.replicas.Delete(folder); _ = durable.RemoveAll(folder) }()
	key, err := job.Key()
	if err = errors.Join(err, jobs.WriteID(folder, id), job.Write(folder)); err != nil {
		return "", err
	}
	return l.begin(ctx, folder, Header{Team: t.Team, Weight: t.Weight}, func(inputs []byte) string { return start + string(key) + string(inputs) })
}

// begin begins a journal for a folder, unless it is there. start returns what tells it from others,
// given the job's inputs.
func (l *Link) begin(ctx context.Context, folder string, h Header, start func(inputs []byte) string) (string, error) {
	h.Began = time.Now().UTC()
	job, err := jobs.ReadRun(folder)
	if err == nil {
		h.ID, err = jobs.ReadID(folder)
	}
	if _, unprepared := os.Stat(filepath.Join(folder, jobdir.Prepared)); err == nil {
		h.Inputs, err = l.describeInputs(ctx, job.Named(folder), unprepared != nil || job.Heal != "")
	}
	if err != nil {
		return "", err
	}
	h.Name = journalName(h.ID, start(durable.EncodeJSON(h.Inputs)))
	// The header comes first, so that nobody prunes the inputs while they are sent.
	for pruned := true; pruned; { // which may have removed an earlier header of this name
		if err = l.config.Store.Put(ctx, headersPrefix+h.Name, durable.EncodeJSON(h)); err == nil {
			pruned, err = l.config.awaitPrunings(ctx)
		}
		if err != nil {
			return "", err
		}
	}
	if err := l.config.sendInputs(ctx, h.Inputs); err != nil {
		return "", err
	}
	if begun, err := l.config.Store.Has(ctx, entryName(h.Name, 0)); begun || err != nil {
		return h.Name, err
	}
	r, err := l.own(ctx, folder, h, 0)
	if err != nil {
		return "", err
	}
	return h.Name, r.Change(ctx, true, func() error { return nil })
}

// Job returns the job of a journal with the limits in force. Its paths are those of the machine
// that began it.
func (l *Link) Job(ctx context.Context, name string) (job jobs.Run, err error) {
	folder, err := os.MkdirTemp("", "paretopress-job-")
	if err != nil {
		return job, err
	}
	defer func() { l.replicas.Delete(folder); _ = durable.RemoveAll(folder) }()
	r, err := l.replica(ctx, folder, name, false)
	if err == nil {
		err = r.journal.read(ctx, l.config, -1)
	}
	if err == nil && r.journal.files[jobdir.RunJob].Digest == "" {
		err = fault.Mark(store.ErrNotFound, errors.New("the submission of the job was interrupted; submit it again"))
	}
	for _, name := range []string{jobdir.RunJob, jobdir.Limits} {
		if err == nil && r.journal.files[name].Digest != "" {
			err = r.write(ctx, name)
		}
	}
	if err == nil {
		job, err = jobs.ReadRun(folder)
	}
	if err != nil {
		return job, err
	}
	return job.Limited(folder)
}
