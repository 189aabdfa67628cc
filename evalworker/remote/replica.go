package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/store"
)

// A Replica is a run folder that is kept equal to a journal. Steps may work in it meanwhile, since
// their files appear whole and any of them can be repeated. It is safe for concurrent use.
//
// The models that a run writes, with their cards, are its products. They are large, so they are
// fetched only on demand, and a user's own folder does not send them: who takes its run over writes
// them again.
type Replica struct {
	Folder string

	config *Config
	own    bool // the folder is a user's

	mu      sync.Mutex
	journal journal
	places  places
	have    map[string]string // digest of each file when it was last equal to the journal's
	lost    int               // changes of this folder that have given way to another machine's
}

// cursor is the content of [jobdir.Journal].
type cursor struct {
	Store string `json:"store"`
	ID    string `json:"id"`
	Name  string `json:"name"`
	Next  int    `json:"next"`
}

// Name returns the name of the replica's journal.
func (r *Replica) Name() string { return r.journal.Name }

// ErrOvertaken is the error of a step whose files another machine has changed at the same time, as
// a worker does that was frozen and taken for dead. The step is to be repeated.
var ErrOvertaken = errors.New("evalworker: another machine has changed the run directory meanwhile")

// Change calls step, which works in the folder, between taking the journal's changes and giving it
// the folder's. Products are among them only if step may write some.
func (r *Replica) Change(ctx context.Context, products bool, step func() error) error {
	r.mu.Lock()
	err := r.pull(ctx, func(string) bool { return products })
	lost := r.lost
	r.mu.Unlock()
	if err == nil {
		err = step()
	}
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err = r.push(ctx, products); err == nil && r.lost != lost {
		err = ErrOvertaken
	}
	return err
}

// Pull takes the journal's changes, and the products for which want is true.
func (r *Replica) Pull(ctx context.Context, want func(name string) bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pull(ctx, want)
}

func (r *Replica) path(name string) string { return filepath.Join(r.Folder, filepath.FromSlash(name)) }

func (r *Replica) pull(ctx context.Context, want func(product string) bool) error {
	before := r.journal.next
	if err := r.journal.read(ctx, r.config, -1); err != nil {
		return err
	}
	for name, f := range r.journal.files {
		if isProduct(name) && f.Digest != "" && !want(name) {
			continue
		}
		had, known := r.have[name]
		if known && had == f.Digest {
			_, err := os.Lstat(r.path(name))
			if err == nil || f.Digest == "" || r.intact() && (removable(name) || r.own && isProduct(name)) {
				continue
			}
		}
		now, _, err := r.read(name)
		if err == nil && now.Digest != f.Digest {
			if now.Digest != had && now.Digest != "" {
				r.lost++
			}
			err = r.write(ctx, name)
		}
		if err != nil {
			return err
		}
		r.have[name] = f.Digest
	}
	touch(r.Folder)
	if r.journal.next == before && r.intact() {
		return nil
	}
	return r.note()
}

// intact reports whether the folder has not been lost since it was last equal to the journal.
func (r *Replica) intact() bool {
	_, err := os.Stat(r.path(jobdir.Journal))
	return err == nil
}

// note writes the cursor.
func (r *Replica) note() error {
	j := r.journal
	return durable.Write(r.path(jobdir.Journal), durable.EncodeJSON(cursor{r.config.Store.ID(), j.ID, j.Name, j.next}))
}

func (r *Replica) push(ctx context.Context, products bool) error {
	for {
		if !r.intact() {
			return fmt.Errorf("evalworker: %s was removed during a step", r.Folder)
		}
		changes, err := r.changes(ctx, products)
		if err != nil || len(changes) == 0 {
			return err
		}
		claimed, err := r.journal.claim(ctx, r.config, changes)
		if claimed {
			for name, f := range changes {
				r.have[name] = f.Digest
			}
			return errors.Join(err, r.note())
		}
		if err == nil { // products that have changed on both sides are the other machine's too
			err = r.pull(ctx, func(name string) bool { _, both := changes[name]; return both || r.own })
		}
		if err != nil {
			return err
		}
	}
}

// changes returns the files that have changed in the folder, which it puts into the store.
func (r *Replica) changes(ctx context.Context, products bool) (map[string]file, error) {
	names, err := r.names()
	if err != nil {
		return nil, err
	}
	changes := map[string]file{}
	for _, name := range names {
		kept := r.own && isProduct(name)
		// jobdir.Files says which models the products are, so it never goes without them.
		if kept && r.have[name] == "" || !products && (isProduct(name) || name == jobdir.Files) {
			continue
		}
		f, data, err := r.read(name)
		switch {
		case err != nil:
		case f.Digest == r.have[name] || f.Digest == "" && !removable(name):
		case kept || f.Digest == "": // the journal's is out of date
			changes[name] = file{}
		default:
			changes[name], err = r.send(ctx, name, f, data)
		}
		if err != nil {
			return nil, err
		}
	}
	return changes, nil
}

// names returns the files of the run that the folder has or had.
func (r *Replica) names() ([]string, error) {
	job, err := jobs.ReadRun(r.Folder)
	if err != nil {
		return nil, err
	}
	tops := slices.Clone(runNames)
	for _, f := range job.Files() {
		tops = append(tops, front.File{Path: f.Name}.Names()...)
	}
	for i, name := range tops {
		tops[i] = r.path(name)
	}
	paths, err := filesBelow(tops...)
	names := slices.Collect(maps.Keys(r.have))
	for _, path := range paths {
		name := filepath.ToSlash(strings.TrimPrefix(path, r.Folder+string(filepath.Separator)))
		if _, known := r.have[name]; !known && !strings.HasSuffix(name, ".part") { // a score that is half done
			names = append(names, name)
		}
	}
	return names, err
}

// runNames are the names at the top of a run folder that its journal has, beside products.
var runNames = jobdir.Run.Without(jobdir.Local)

func isProduct(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return !slices.Contains(runNames, top)
}

// removable reports whether a run ever removes a file. Others that are missing were lost.
func removable(name string) bool {
	return strings.HasPrefix(name, jobdir.Heal+"/") || strings.HasPrefix(name, jobdir.TextParts+"/")
}

func isJob(name string) bool {
	return name == jobdir.RunJob || strings.HasSuffix(name, "/"+jobdir.TrainingJob)
}

// read returns a file of the folder as the journal would have it, without its data; the zero value
// if it is missing. data is its content if that is not the file's own.
func (r *Replica) read(name string) (f file, data []byte, err error) {
	if !isJob(name) {
		f.Digest, err = r.config.digest(r.path(name))
	} else if data, err = durable.ReadFile(r.path(name)); err == nil {
		data, err = r.places.portable(data)
		f.Digest = store.SHA256(data)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return file{}, nil, nil
	}
	return f, data, err
}

// largeFile is the size in bytes from which a file is not held in memory.
const largeFile = 64 << 20

// send returns what [Replica.read] has returned as a file of an entry.
func (r *Replica) send(ctx context.Context, name string, f file, data []byte) (_ file, err error) {
	if data == nil {
		// What a step at work beside this one may replace is small, and is read at once.
		if info, err := os.Stat(r.path(name)); err == nil && info.Size() > largeFile {
			f.Digest, err = r.config.upload(ctx, r.path(name))
			return f, err
		}
		if data, err = durable.ReadFile(r.path(name)); err != nil {
			return f, err
		}
	}
	if len(data) <= smallFile {
		return file{Digest: store.SHA256(data), Data: data}, nil
	}
	f.Digest, err = r.config.Store.Add(ctx, data)
	return f, err
}

// write makes a file of the folder what the journal has.
func (r *Replica) write(ctx context.Context, name string) error {
	f := r.journal.files[name]
	if f.Digest == "" {
		return durable.Remove(r.path(name))
	}
	if !isJob(name) && store.SHA256(f.Data) != f.Digest {
		return r.config.Store.Fetch(ctx, f.Digest, r.path(name))
	}
	data, err := r.journal.content(ctx, r.config, name)
	if err == nil && isJob(name) {
		data, err = r.places.local(data)
	}
	if err != nil {
		return err
	}
	return durable.Write(r.path(name), data)
}
