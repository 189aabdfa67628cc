package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/machine"
	"github.com/paretopress/paretopress/internal/store"
)

// A journal is a run folder in the store: a header, and numbered entries with the files that each
// step has changed. An entry is claimed, so of two machines that work on one run at a time only one
// gets the next number, and the other takes its changes first.
const (
	headersPrefix  = "runs/"
	journalsPrefix = "journals/"
)

// Header is what a journal begins with.
type Header struct {
	Name   string           `json:"name"` // of the journal
	ID     string           `json:"id"`   // of the run
	Began  time.Time        `json:"began"`
	Team   string           `json:"team,omitempty"` // that has handed it over, and its weight
	Weight float32          `json:"weight,omitempty"`
	Inputs map[string]input `json:"inputs"` // by the keys of the job that name files
}

// entry is a step of a journal.
type entry struct {
	At    time.Time       `json:"at"`
	By    string          `json:"by"` // host
	Files map[string]file `json:"files"`
}

// file is the content of a file of a journal. The zero value stands for one that was removed.
type file struct {
	Digest string `json:"sha256,omitempty"`
	Data   []byte `json:"data,omitempty"` // of a small file; others are objects
}

// smallFile is the size in bytes up to which a file stands in its entry, which saves a request for
// each score.
const smallFile = 4 << 10

// journalName returns the name of a journal of the run with an id. start tells it from the others
// of that id.
func journalName(id, start string) string { return idPrefix(id) + store.SHA256([]byte(start))[:12] }

func idPrefix(id string) string { return store.SHA256([]byte(id))[:12] + "." }

// validName matches what [journalName] returns.
var validName = regexp.MustCompile(`^[0-9a-f]{12}\.[0-9a-f]{12}$`)

func entryName(journal string, n int) string {
	return fmt.Sprintf("%s%s/%08d", journalsPrefix, journal, n)
}

// readJSON reads an object of a journal.
func (m *Config) readJSON(ctx context.Context, name string, into any) error {
	data, err := m.Store.Get(ctx, name)
	if err == nil && json.Unmarshal(data, into) != nil {
		return fault.Mark(fault.ErrDamaged, fmt.Errorf("store %s: %s is damaged", m.Store, name))
	}
	return err
}

// Header reads the header of a journal.
func (m *Config) Header(ctx context.Context, name string) (h Header, err error) {
	if !validName.MatchString(name) {
		return h, fault.Job("%q is not the name of a directory in a store", name)
	}
	if err = m.readJSON(ctx, headersPrefix+name, &h); errors.Is(err, store.ErrNotFound) {
		return h, fault.Mark(store.ErrNotFound, fmt.Errorf("the run directory is no longer in store %s, which was pruned or emptied; submit the job again", m.Store))
	}
	h.Name = name
	return h, err
}

// Journals returns the headers of the journals of the run with an id or, without one, of all runs.
// The latest is last.
func (m *Config) Journals(ctx context.Context, id string) (all []Header, err error) {
	prefix := ""
	if id != "" {
		prefix = idPrefix(id)
	}
	names, err := m.Store.List(ctx, headersPrefix+prefix)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		h, err := m.Header(ctx, prefix+name)
		if errors.Is(err, store.ErrNotFound) { // removed meanwhile
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, h)
	}
	slices.SortFunc(all, func(a, b Header) int { return a.Began.Compare(b.Began) })
	return all, nil
}

// journal is what the entries of a journal add up to, as far as they have been read.
type journal struct {
	Header
	next  int // number of the next entry
	files map[string]file
	last  time.Time // of the last entry
}

// read reads the entries that have been added, up to the one with the number end unless that is
// negative. Most calls find none or one, so it asks for more at a time only as it finds them.
func (j *journal) read(ctx context.Context, m *Config, end int) error {
	for first := j.next; j.next != end; {
		n := min(max(1, j.next-first), collectors)
		if end > j.next {
			n = min(n, end-j.next)
		}
		entries, errs := make([]entry, n), make([]error, n)
		var wg sync.WaitGroup
		for i := range entries {
			wg.Go(func() { errs[i] = m.readJSON(ctx, entryName(j.Name, j.next+i), &entries[i]) })
		}
		wg.Wait()
		for i, err := range errs {
			if errors.Is(err, store.ErrNotFound) && end < 0 {
				return nil
			}
			if err == nil {
				err = j.add(entries[i])
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *journal) add(e entry) error {
	if j.files == nil {
		j.files = map[string]file{}
	}
	for name, f := range e.Files {
		if !filepath.IsLocal(filepath.FromSlash(name)) {
			return fault.Mark(fault.ErrDamaged, fmt.Errorf("evalworker: journal %s has a file %q", j.Name, name))
		}
		j.files[name] = f
	}
	j.next, j.last = j.next+1, e.At
	return nil
}

// claim adds an entry, and reports whether it has: not if another machine was faster.
func (j *journal) claim(ctx context.Context, m *Config, files map[string]file) (bool, error) {
	e := entry{At: time.Now().UTC(), By: machine.Name(), Files: files}
	mine := durable.EncodeJSON(e)
	there, err := m.Store.Claim(ctx, entryName(j.Name, j.next), mine)
	if err != nil || string(there) != string(mine) {
		return false, err
	}
	return true, j.add(e)
}

// content returns the content of a file of the journal.
func (j *journal) content(ctx context.Context, m *Config, name string) ([]byte, error) {
	switch f := j.files[name]; {
	case f.Digest == "":
		return nil, fault.Mark(store.ErrNotFound, fmt.Errorf("the directory of run %s in store %s has no %s", j.ID, m.Store, name))
	case store.SHA256(f.Data) == f.Digest:
		return f.Data, nil
	default:
		return m.Store.Object(ctx, f.Digest)
	}
}
