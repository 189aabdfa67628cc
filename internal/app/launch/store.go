package launch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/internal/store/cloud"
	"github.com/paretopress/paretopress/workflows/payload"
)

// homeFile is the file of the data folder with the id of the queue for runs whose folders are on
// this machine.
const homeFile = "home"

// storeCacheDir is the folder of the data folder with copies of what is in stores.
const storeCacheDir = "store-cache"

// OpenStore opens the store of --store or, for a run that has begun, the store that its folder
// names. Without one, ln.Remote stays nil.
func (ln *Launcher) OpenStore(ctx context.Context, folder string) error {
	if ln.Store == "" && folder != "" {
		text, err := os.ReadFile(filepath.Join(folder, jobdir.Store))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) { // a file is no folder of a run
			return err
		}
		ln.Store = strings.TrimSpace(string(text))
	}
	if ln.Store == "" || ln.Remote != nil {
		return nil
	}
	if !strings.Contains(ln.Store, "://") { // a typing error, or a drive that is not there
		if _, err := os.Stat(ln.Store); errors.Is(err, fs.ErrNotExist) {
			return fault.BadSetting("store", "there is no directory %s; if the path is correct, create it first", ln.Store)
		}
	}
	bounded, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	opened, err := store.Open(bounded, ln.Store, cloud.Dial)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case bounded.Err() != nil:
		return fmt.Errorf("--store: %s does not answer", ln.Store)
	case err != nil:
		return fault.BadSetting("store", "%w", err)
	}
	if opened.New() {
		ln.Say("store   %s was empty and is now initialized; give every machine this same store", opened)
	}
	ln.Remote = &remote.Config{Store: opened, Cache: filepath.Join(ln.Catalog.Data, storeCacheDir, opened.ID()), Waits: func(why string) { ln.Say("%s", why) }}
	ln.Remote.Needed = func(dir string) bool {
		needs, err := ln.Catalog.Needs()
		return err != nil || len(needs.Of(dir).Binding()) > 0
	}
	if ln.StoreCache != "" {
		if ln.Remote.Limit, err = jobs.ParseSize(ln.StoreCache); err != nil {
			return fault.BadSetting("store-cache", "%w", err)
		}
	}
	return nil
}

// homeID returns the id of this machine's data folder for runs with a store.
func (ln *Launcher) homeID() (string, error) {
	if err := ln.Catalog.NeedData(); err != nil {
		return "", err
	}
	path := filepath.Join(ln.Catalog.Data, homeFile)
	id, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		id = []byte(strings.ToLower(rand.Text()))
		if err = durable.Publish(path, id); errors.Is(err, durable.ErrConflict) { // another command was faster
			id, err = os.ReadFile(path)
		}
	}
	return string(id), err
}

// whichJobs says which jobs workers take: with a store no others.
func (ln *Launcher) whichJobs() string {
	if ln.Remote == nil {
		return "without a store"
	}
	return "with store " + ln.Remote.Store.String()
}

// Workbench returns a workbench for commands that compute without a server.
func (ln *Launcher) Workbench() *evalworker.Workbench {
	w := evalworker.NewWorkbench(ln.Resolver.Options())
	if ln.Remote != nil {
		w.Connect(ln.Remote)
	}
	return w
}

// WithLevels calls do, which uses a point of a run. If this machine's bank lacks levels, it calls
// do again with the levels that other machines have put into the run's store, or else builds them
// first: the bank may have been removed.
func (ln *Launcher) WithLevels(ctx context.Context, folder, point string, do func() error) error {
	err := do()
	if lacksLevels(err) && ln.Remote == nil {
		if e := ln.OpenStore(ctx, folder); e != nil {
			return errors.Join(err, e)
		}
		if ln.Remote != nil {
			err = do()
		}
	}
	if !lacksLevels(err) {
		return err
	}
	w := ln.Workbench()
	err = ln.Step("bank", func(report payload.Reporter) error { return w.Restore(ctx, folder, point, report) })
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	return do()
}

// keepStore notes in a run's folder which store it has.
func (ln *Launcher) keepStore(folder string) error {
	return durable.Write(filepath.Join(folder, jobdir.Store), []byte(ln.storeAddress()+"\n"))
}

// storeAddress returns the address of the store, which holds in any working folder; empty without
// one.
func (ln *Launcher) storeAddress() string {
	if abs, err := filepath.Abs(ln.Store); err == nil && ln.Store != "" && !strings.Contains(ln.Store, "://") {
		return abs
	}
	return ln.Store
}

// ServeHomeSteps lets this machine do what a job with a store leaves to the one that has its
// folder, as long as the command runs. Without a store, or on another machine, it does nothing.
func (ln *Launcher) ServeHomeSteps(ctx context.Context, b *Backend, folder string) error {
	if !catalog.Exists(filepath.Join(folder, jobdir.Store)) {
		return nil
	}
	if err := ln.OpenStore(ctx, folder); err != nil {
		return err
	}
	return ln.startHome(b)
}

// startHome starts the worker for those steps of a run with a store that need the run's folder. If
// b's server runs in this process, its workers already take these steps and nothing is started.
func (ln *Launcher) startHome(b *Backend) error {
	if ln.Remote == nil || b.workers != nil {
		return nil
	}
	home, err := ln.homeID()
	if err != nil {
		return err
	}
	w, err := evalworker.NewRemote(b.Client, ln.Resolver.Options(), ln.Remote, home, false)
	if err != nil {
		return err
	}
	return ln.startWorker(b, w)
}

// renewEvery is the time between two looks whether the store of running workers is still theirs.
const renewEvery = 10 * time.Second

// renewStore starts the workers of b anew if somebody has emptied their store: what they believe to
// be there is gone, and it may have another id, under which jobs look for workers.
func (ln *Launcher) renewStore(ctx context.Context, b *Backend, slots int) error {
	// A store that nobody has begun anew may be a drive that is away, for which the workers step
	// aside.
	if !ln.emptied(ctx, b) || ln.Remote.Store.Ping(ctx) != nil {
		return nil
	}
	ln.Say("the store was emptied or pruned: the workers are restarting")
	if err := ln.reopenStore(ctx, b); err != nil {
		return err
	}
	return ln.startWorkers(b, slots)
}

// ErrEmptied means that a job waits in vain, since its store was emptied.
var ErrEmptied = errors.New("its store was emptied")

// emptied reports whether somebody has emptied the store of b's workers. It looks now and then.
func (ln *Launcher) emptied(ctx context.Context, b *Backend) bool {
	if ln.Remote == nil || b.workers == nil || time.Since(ln.looked) < renewEvery {
		return false
	}
	ln.looked = time.Now()
	return ln.Remote.Store.Emptied(ctx) && ctx.Err() == nil
}

// reopenStore stops the workers of b, whose store was emptied, and opens that again.
func (ln *Launcher) reopenStore(ctx context.Context, b *Backend) error {
	b.stopWorkers()
	if err := ln.Remote.Store.Renew(ctx); err != nil {
		return err
	}
	ln.Remote = nil
	return ln.OpenStore(ctx, "")
}

// StoreFlags returns the flag that names the store for suggested commands.
func (ln *Launcher) StoreFlags() string {
	if ln.Store == "" || ln.Store == ln.Getenv("PARETOPRESS_STORE") {
		return ""
	}
	return " --store " + jobs.ShellWord(ln.Store)
}

// Shared implements [resolve.Site].
func (ln *Launcher) Shared() (named bool, open *remote.Config) { return ln.Store != "", ln.Remote }
