package remote

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
)

// parcel is what the steps on other machines need of a run folder.
type parcel struct {
	Files map[string]string `json:"files"` // SHA-256 of files in the folder, by name
	parcelModels
	// Versions identify the program that began the run; see [versions].
	Versions map[string]string `json:"versions"`
}

// Send puts what the steps on other machines need of a run folder into the store and returns its
// digest. ask is the file with the candidates that they are to work on, if there is one. Without a
// store it does nothing.
func (l *Link) Send(ctx context.Context, folder, ask string) (digest string, err error) {
	if l.config == nil {
		return "", nil
	}
	r, err := rundir.Open(folder)
	if err != nil {
		return "", err
	}
	if err := l.offer(r, ask); err != nil {
		return "", err
	}
	if ask == "" {
		return l.SendFiles(ctx, r)
	}
	return l.SendFiles(ctx, r, filepath.FromSlash(ask))
}

// SendRefining is [Link.Send] for the refining of a run that has a number.
func (l *Link) SendRefining(ctx context.Context, folder string, number int) (digest string, err error) {
	if l.config == nil {
		return "", nil
	}
	r, err := rundir.Open(folder)
	if err != nil {
		return "", err
	}
	all, err := r.ReadRefinings()
	if err != nil {
		return "", err
	}
	need, err := r.NeededFor([]search.Trial{{Candidate: all[number].Candidate}})
	if err != nil {
		return "", err
	}
	b, err := l.host.Bank(r)
	if err == nil {
		err = offerNeeded(b, need)
	}
	if err != nil {
		return "", err
	}
	return l.SendFiles(ctx, r)
}

// SendFiles puts a description of a run folder into the store, with the files that every step on
// other machines needs and some more, and returns its digest.
func (l *Link) SendFiles(ctx context.Context, r *rundir.Run, more ...string) (digest string, err error) {
	p := parcel{Files: map[string]string{}, Versions: runVersions(r)}
	for _, name := range append(jobdir.Run.Names(jobdir.Travels), more...) {
		err := fs.WalkDir(os.DirFS(r.Folder), filepath.ToSlash(name), func(name string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) { // a run has only the files that its job needs
				return nil
			}
			if err == nil && !d.IsDir() && !hidden.Is(d.Name()) {
				p.Files[name], err = l.config.upload(ctx, filepath.Join(r.Folder, filepath.FromSlash(name)))
			}
			return err
		})
		if err != nil {
			return "", err
		}
	}
	if p.parcelModels, err = l.sendModels(ctx, parcelModel{Ref: r.Job.Model, Digest: r.Prepared.Model}, parcelModel{Ref: r.Job.Teacher, Digest: r.Prepared.Teacher}); err != nil {
		return "", err
	}
	return l.config.Store.Add(ctx, durable.EncodeJSON(p))
}

// Visit returns a copy of the run folder that a parcel describes. Banks and models are in the
// cache, where the copies of all runs share them. Without a parcel the folder is here.
func (l *Link) Visit(ctx context.Context, folder, digest string) (string, error) {
	if digest == "" {
		return folder, nil
	}
	var p parcel
	if err := l.readParcel(ctx, digest, &p); err != nil {
		return "", err
	}
	l.config.mu.Lock() // several steps of a run may begin at once
	defer l.config.mu.Unlock()
	if err := l.trimCache(); err != nil {
		return "", err
	}
	copied := filepath.Join(l.config.Cache, cachedRuns, durable.Digest([]byte(p.Files[jobdir.RunJob]), []byte(p.Files[jobdir.Prepared]))[:16])
	for name, want := range p.Files {
		if name == jobdir.RunJob {
			continue
		}
		if err := l.config.fetchInto(ctx, want, copied, name, fmt.Sprintf("parcel %.12s", digest)); err != nil {
			return "", err
		}
	}
	if err := l.copyJob(ctx, p, copied); err != nil {
		return "", err
	}
	r, err := rundir.Open(copied)
	if errors.Is(err, fault.ErrUnsupported) {
		return "", unfit("it runs an earlier version of paretopress: %v", err)
	}
	if err != nil {
		return "", err
	}
	if err := l.fits(ctx, p, r); err != nil {
		return "", err
	}
	touch(copied)
	if r.Prepared.Bank != nil {
		touch(r.BankDir())
	}
	touch(filepath.Join(l.config.Cache, cachedModels, p.Model.Digest[:16]))
	return copied, nil
}

// copyJob writes the job of a copied run folder, with this machine's paths.
func (l *Link) copyJob(ctx context.Context, p parcel, folder string) error {
	data, err := l.config.Store.Object(ctx, p.Files[jobdir.RunJob])
	if err != nil {
		return err
	}
	job, err := jobs.Decode[jobs.Run](data)
	if err != nil {
		return err
	}
	job.Bank = filepath.Join(l.config.Cache, cachedBanks)
	if err := l.locateModels(ctx, p.parcelModels, &job.Model, &job.Teacher); err != nil {
		return err
	}
	return job.Write(folder)
}
