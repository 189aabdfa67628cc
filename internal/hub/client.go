package hub

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/paretopress/paretopress/internal/machine"
)

// Client fetches models. It is safe for concurrent use.
type Client struct {
	// CheckConfig judges the config.json of a model before its weights are downloaded. An error
	// ends the fetch. If it is set, models that do not generate text are refused at that point too.
	// If it is nil, no model is refused.
	CheckConfig func(config []byte) error
	// Hold keeps weights from being downloaded: Fetch then returns a [*Lacking] for a model in Hugging
	// Face's layout whose weights the cache lacks. Files that a reference names are downloaded.
	Hold bool
	// Verify has every fetch read the cached files, and download those again that are damaged.
	Verify bool

	getenv func(string) string
	http   *http.Client

	// Replaced by tests.
	sleep   func(context.Context, time.Duration) error
	free    func(dir string) (int64, bool)
	symlink func(target, name string) error
	link    func(file, name string) error
	write   func(*os.File, []byte) (int, error)
	stall   time.Duration // longest time without a new byte
	piece   int64         // most bytes that one request asks for
}

// New returns a client that reads the standard variables with getenv at each call of Fetch.
func New(getenv func(string) string) *Client {
	return &Client{
		getenv: getenv, http: newHTTP(),
		sleep: sleep, free: machine.FreeDisk, symlink: os.Symlink, link: os.Link, write: (*os.File).Write, stall: time.Minute, piece: pieceBytes,
	}
}

// Progress is the progress of a fetch.
type Progress struct {
	File        string // being downloaded
	Done, Total int64  // bytes of all files to be downloaded; Total may grow
	Note        string // what the fetch is waiting for, if anything
}

// Model is a model in the cache.
type Model struct {
	Ref     Ref    // with the commit as its revision
	Path    string // snapshot folder, or the file that the reference names
	Offline error  // why the hub did not answer for the revision's commit, which is then the one last seen; nil if it answered
}

// Lacking is the error of a fetch that was not to download weights.
type Lacking struct {
	Ref    Ref    // with the commit as its revision
	Config []byte // its config.json
	Bytes  int64  // of weights that are left to be downloaded
	Folder string // the cache, which they will be written to
}

func (l *Lacking) Error() string {
	return fmt.Sprintf("%s of weights are not downloaded yet", size(l.Bytes))
}

// fetch is one call of Fetch.
type fetch struct {
	*Client
	environment
	ref         Ref
	report      func(Progress)
	progress    Progress
	done, total int64 // bytes of complete files, and of all files to be downloaded
}

// newFetch returns a fetch that has not read the environment yet. report may be nil.
func (c *Client) newFetch(ref Ref, report func(Progress)) *fetch {
	if report == nil {
		report = func(Progress) {}
	}
	return &fetch{Client: c, ref: ref, report: report}
}

// Fetch downloads the files of a model into the cache, unless they are there, and returns their
// path. report, which may be nil, is called often during the download and must be fast. Errors are
// one line that names the repository, and match [ErrPermanent] if trying again does not help. After
// an interruption or a failure the next call resumes the download.
func (c *Client) Fetch(ctx context.Context, ref Ref, report func(Progress)) (Model, error) {
	f := c.newFetch(ref, report)
	m, err := f.run(ctx)
	if err == nil && c.Verify {
		var dropped bool
		if dropped, err = f.dropDamaged(m); dropped && err == nil {
			m, err = f.run(ctx)
		}
	}
	if err != nil {
		return Model{}, fmt.Errorf("hub: %s: %w", ref.Repo(), err)
	}
	return m, nil
}

func (f *fetch) run(ctx context.Context) (m Model, err error) {
	if f.environment, err = readEnvironment(f.getenv); err != nil {
		return m, err
	}
	m.Ref = f.ref
	known, seen := f.lastCommit()
	if f.ref.Revision == known && seen {
		if path, ok := f.cached(known, true); ok {
			m.Path = path
			return m, nil
		}
	}
	path, have := "", false
	if seen {
		path, have = f.cached(known, false)
	}
	if f.offline && !have {
		return m, notFoundf("HF_HUB_OFFLINE is set, and %s has no complete copy of revision %s", f.cache, f.ref.revision())
	}
	if f.offline {
		m.Ref.Revision, m.Path = known, path
		return m, nil
	}
	tries := maxTries
	if have {
		tries = 1 // the cached files will do
	}
	l, err := f.list(ctx, tries)
	if err != nil && have && ctx.Err() == nil { // no network, or a token that has expired
		m.Ref.Revision, m.Path, m.Offline = known, path, err
		return m, nil
	}
	if err != nil {
		return m, err
	}
	m.Ref.Revision = l.Commit
	m.Path, err = f.snapshot(ctx, l)
	return m, err
}

// snapshot downloads the model's files of a commit into the cache. The weights come last, so that a
// snapshot with weights is complete.
func (f *fetch) snapshot(ctx context.Context, l listing) (string, error) {
	if err := f.checkPurpose(ctx, l); err != nil {
		return "", err
	}
	names, err := l.choose(f.ref)
	if err != nil {
		return "", err
	}
	if f.ref.File == "" {
		if err := f.downloadAll(ctx, l.Commit, []string{configFile}); err != nil {
			return "", err
		}
		if err := f.judge(l.Commit); err != nil {
			return "", err
		}
		if f.Hold {
			if err := f.hold(ctx, l); err != nil {
				return "", err
			}
		}
	}
	if err := f.downloadAll(ctx, l.Commit, names); err != nil {
		return "", err
	}
	if f.ref.File == "" {
		shards, err := f.shards(l)
		if err != nil {
			return "", err
		}
		if err := f.downloadAll(ctx, l.Commit, shards); err != nil {
			return "", err
		}
		f.storeAbsent(l)
	}
	f.storeCommit(l.Commit)
	return f.snapshotPath(l.Commit, f.ref.File), nil
}

// shards returns the names of the weights of a commit, whose index is in the cache if it has one.
func (f *fetch) shards(l listing) ([]string, error) {
	shards, err := weightFiles(l.names(), f.snapshotPath(l.Commit, indexFile))
	if err != nil {
		return nil, permanentError{err}
	}
	return shards, nil
}

// hold returns a [*Lacking] if the cache lacks weights of a commit, whose configuration it has.
func (f *fetch) hold(ctx context.Context, l listing) error {
	if l.has(indexFile) {
		if err := f.downloadAll(ctx, l.Commit, []string{indexFile}); err != nil {
			return err
		}
	}
	shards, err := f.shards(l)
	if err != nil {
		return err
	}
	_, need, err := f.missing(ctx, l.Commit, shards)
	if err != nil || need == 0 {
		return err
	}
	config, err := os.ReadFile(f.snapshotPath(l.Commit, configFile))
	if err != nil {
		return err
	}
	ref := f.ref
	ref.Revision = l.Commit
	return &Lacking{Ref: ref, Config: config, Bytes: need, Folder: f.cache}
}

// judge checks the configuration of a commit.
func (f *fetch) judge(commit string) error {
	if f.CheckConfig == nil {
		return nil
	}
	config, err := os.ReadFile(f.snapshotPath(commit, configFile))
	if err != nil {
		return err
	}
	if err := f.CheckConfig(config); err != nil {
		return permanentError{fmt.Errorf("%s: %w", configFile, err)}
	}
	return nil
}

// sleep waits for d, or until ctx is done.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// errStalled cancels a request whose response has stalled.
var errStalled = errors.New("the server stopped sending")
