package cli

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

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/remote"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/internal/store"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// homeFile is the file of the data folder with the id of the queue for runs whose folders are on
// this machine.
const homeFile = "home"

// storeCacheDir is the folder of the data folder with copies of what is in stores.
const storeCacheDir = "store-cache"

func (s *session) storeFlag(f *pflag.FlagSet) {
	f.StringVar(&s.store, "store", s.Getenv("PARETOPRESS_STORE"), "folder, s3://BUCKET or gs://BUCKET through which machines without a shared disk work on a job (PARETOPRESS_STORE)")
}

// storeCacheFlag adds --store-cache, for commands whose workers copy from the store.
func (s *session) storeCacheFlag(f *pflag.FlagSet) {
	f.StringVar(&s.storeCache, "store-cache", "100GB", "size of this machine's copies of what is in the store")
}

// openStore opens the store of --store or, for a run that has begun, the store that its folder
// names. Without one, s.remote stays nil.
func (s *session) openStore(ctx context.Context, folder string) error {
	if s.store == "" && folder != "" {
		text, err := os.ReadFile(filepath.Join(folder, jobdir.Store))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) { // a file is no folder of a run
			return err
		}
		s.store = strings.TrimSpace(string(text))
	}
	if s.store == "" || s.remote != nil {
		return nil
	}
	if !strings.Contains(s.store, "://") { // a typing error, or a drive that is not there
		if _, err := os.Stat(s.store); errors.Is(err, fs.ErrNotExist) {
			return fault.BadSetting("store", "there is no folder %s; if that is the right one, make it first", s.store)
		}
	}
	bounded, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	opened, err := store.Open(bounded, s.store)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case bounded.Err() != nil:
		return fmt.Errorf("--store: %s does not answer", s.store)
	case err != nil:
		return fault.BadSetting("store", "%w", err)
	}
	if opened.New() {
		s.say("store   %s was empty: machines that are to work together need the same one", opened)
	}
	s.remote = &remote.Config{Store: opened, Cache: filepath.Join(s.data, storeCacheDir, opened.ID()), Waits: func(why string) { s.say("%s", why) }}
	if s.storeCache != "" {
		if s.remote.Limit, err = jobs.ParseSize(s.storeCache); err != nil {
			return fault.BadSetting("store-cache", "%w", err)
		}
	}
	return nil
}

// homeID returns the id of this machine's data folder for runs with a store.
func (s *session) homeID() (string, error) {
	if err := s.needData(); err != nil {
		return "", err
	}
	path := filepath.Join(s.data, homeFile)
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
func (s *session) whichJobs() string {
	if s.remote == nil {
		return "without a store"
	}
	return "with store " + s.remote.Store.String()
}

// fastByDefault reports whether new jobs compute with bfloat16: the processors of other machines
// may not multiply such numbers.
func (s *session) fastByDefault() bool { return kernel.HasBF16() && s.store == "" }

// workbench returns a workbench for commands that compute without a server.
func (s *session) workbench() *evalworker.Workbench {
	w := evalworker.NewWorkbench(s.options())
	if s.remote != nil {
		w.Connect(s.remote)
	}
	return w
}

// withLevels calls do, which uses a point of a run. If this machine's bank lacks levels, it calls
// do again with the levels that other machines have put into the run's store, or else builds them
// first: the bank may have been removed.
func (s *session) withLevels(ctx context.Context, folder, point string, do func() error) error {
	lacking := func(err error) bool { return errors.Is(err, evaluator.ErrNoLevel) || errors.Is(err, bank.ErrNotFound) }
	err := do()
	if lacking(err) && s.remote == nil {
		if e := s.openStore(ctx, folder); e != nil {
			return errors.Join(err, e)
		}
		if s.remote != nil {
			err = do()
		}
	}
	if !lacking(err) {
		return err
	}
	const label = "bank"
	w, p := s.workbench(), s.newProgress()
	err = w.Restore(ctx, folder, point, func(now payload.Progress) { p.report(label, now.Unit, now.Done, now.Total, now.Note) })
	if err == nil {
		p.finish(label, "")
	}
	p.close()
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	return do()
}

// queues returns the queues of a run with a store; none without one.
func (s *session) queues() (q payload.Queues, err error) {
	if s.remote == nil {
		return q, nil
	}
	home, err := s.homeID()
	return payload.Queues{Home: workflows.HomeQueue(home), Pool: workflows.PoolQueue(s.remote.Store.ID())}, err
}

// keepStore notes in a run's folder which store it has.
func (s *session) keepStore(folder string) error {
	if s.remote == nil {
		return nil
	}
	return durable.Write(filepath.Join(folder, jobdir.Store), []byte(s.storeAddress()+"\n"))
}

// storeAddress returns the address of the store, which holds in any working folder; empty without
// one.
func (s *session) storeAddress() string {
	if abs, err := filepath.Abs(s.store); err == nil && s.store != "" && !strings.Contains(s.store, "://") {
		return abs
	}
	return s.store
}

// prepareStore notes in a job's folder where the job runs, starts the worker that the folder needs
// if there is a store, and returns the job's tuning.
func (s *session) prepareStore(ctx context.Context, b *backend, at jobLocation) (t payload.Tuning, err error) {
	t = s.tuning()
	if err := s.recordPlace(ctx, b, at); err != nil {
		return t, err
	}
	if err := s.keepStore(at.folder); err != nil {
		return t, err
	}
	if err := s.startHome(b); err != nil {
		return t, err
	}
	t.Queues, err = s.queues()
	return t, err
}

// serveHomeSteps lets this machine do what a job with a store leaves to the one that has its
// folder, as long as the command runs. Without a store, or on another machine, it does nothing.
func (s *session) serveHomeSteps(ctx context.Context, b *backend, folder string) error {
	if _, err := os.Stat(filepath.Join(folder, jobdir.Store)); err != nil {
		return nil
	}
	if err := s.openStore(ctx, folder); err != nil {
		return err
	}
	return s.startHome(b)
}

// startHome starts the worker for those steps of a run with a store that need the run's folder. If
// b's server runs in this process, its workers already take these steps and nothing is started.
func (s *session) startHome(b *backend) error {
	if s.remote == nil || b.workers != nil {
		return nil
	}
	home, err := s.homeID()
	if err != nil {
		return err
	}
	w, err := evalworker.NewRemote(b.client, s.options(), s.remote, home, false)
	if err != nil {
		return err
	}
	return s.startWorker(b, w)
}

// renewEvery is the time between two looks whether the store of running workers is still theirs.
const renewEvery = 10 * time.Second

// renewStore starts the workers of b anew if somebody has emptied their store: what they believe to
// be there is gone, and it may have another id, under which jobs look for workers.
func (s *session) renewStore(ctx context.Context, b *backend, slots, threads int) error {
	// A store that nobody has begun anew may be a drive that is away, for which the workers step
	// aside.
	if !s.emptied(ctx, b) || s.remote.Store.Ping(ctx) != nil {
		return nil
	}
	s.say("the store was emptied or pruned: the workers start anew")
	if err := s.reopenStore(ctx, b); err != nil {
		return err
	}
	return s.startWorkers(b, slots, threads)
}

// errEmptied means that a job waits in vain, since its store was emptied.
var errEmptied = errors.New("its store was emptied")

// emptied reports whether somebody has emptied the store of b's workers. It looks now and then.
func (s *session) emptied(ctx context.Context, b *backend) bool {
	if s.remote == nil || b.workers == nil || time.Since(s.looked) < renewEvery {
		return false
	}
	s.looked = time.Now()
	return s.remote.Store.Emptied(ctx) && ctx.Err() == nil
}

// reopenStore stops the workers of b, whose store was emptied, and opens that again.
func (s *session) reopenStore(ctx context.Context, b *backend) error {
	b.stopWorkers(s)
	if err := s.remote.Store.Renew(ctx); err != nil {
		return err
	}
	s.remote = nil
	return s.openStore(ctx, "")
}

// storeFlags returns the flag that names the store for suggested commands.
func (s *session) storeFlags() string {
	if s.store == "" || s.store == s.Getenv("PARETOPRESS_STORE") {
		return ""
	}
	return " --store " + jobs.ShellWord(s.store)
}
