package hub

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/paretopress/paretopress/internal/blobsum"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/machine"
)

// blob is the content of a file.
type blob struct {
	file string // name in the repository
	etag string // name in the cache: SHA-256, or git's SHA-1
	size int64
	path string
}

// partial returns the path of the incomplete content.
func (b blob) partial() string { return b.path + ".incomplete" }

// whole reports whether the cache has the complete content.
func (b blob) whole() bool {
	info, err := os.Stat(b.path)
	return err == nil && info.Mode().IsRegular() && info.Size() == b.size
}

// safeTag matches entity tags that are safe as file names.
var safeTag = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,127}$`)

// lockInterval is the interval between attempts to take a lock that another process holds.
const lockInterval = 200 * time.Millisecond

// pieceBytes is the most that one request asks for. The hub's content servers answer 400 to a
// request for all of a very large file (165 GB were served, 411 GB were not), and its Python client
// asks for no more than 50 GB.
const pieceBytes = 10e9

// downloadAll downloads files of a commit into the cache, after checking that the disk has enough
// space.
func (f *fetch) downloadAll(ctx context.Context, commit string, names []string) error {
	todo, need, err := f.missing(ctx, commit, names)
	if err != nil || len(todo) == 0 {
		return err
	}
	for _, b := range todo {
		if !b.whole() {
			f.total += b.size
		}
	}
	if err := os.MkdirAll(f.repoPath("blobs"), 0o755); err != nil {
		return fmt.Errorf("%w (set HF_HUB_CACHE to use another directory)", err)
	}
	if free, ok := f.free(f.repoPath("blobs")); ok && need > free {
		return fmt.Errorf("needs %s in %s, which has %s free (set HF_HUB_CACHE to use another directory)", size(need), f.cache, size(free))
	}
	for _, b := range todo {
		if !b.whole() {
			if err := f.download(ctx, commit, b); err != nil {
				return fmt.Errorf("%s: %w", b.file, err)
			}
			f.done += b.size
		}
		if err := f.linkBlob(commit, b.file, b.path); err != nil {
			return fmt.Errorf("%s: %w", b.file, err)
		}
	}
	return nil
}

// missing describes the files that the snapshot of a commit lacks, and returns how many bytes of them
// are left to be downloaded.
func (f *fetch) missing(ctx context.Context, commit string, names []string) (todo []blob, need int64, err error) {
	for _, name := range names {
		if exists(f.snapshotPath(commit, name)) {
			continue
		}
		b, err := f.describe(ctx, commit, name)
		if err != nil {
			return nil, 0, err
		}
		todo = append(todo, b)
		if !b.whole() {
			need += b.size
			if info, err := os.Stat(b.partial()); err == nil {
				need -= min(info.Size(), b.size)
			}
		}
	}
	return todo, need, nil
}

// fileURL returns the URL of a file.
func (f *fetch) fileURL(commit, file string) string {
	parts := strings.Split(file, "/")
	for i, p := range parts {
		parts[i] = url.PathEscape(p)
	}
	return fmt.Sprintf("%s/%s/resolve/%s/%s", f.endpoint, f.ref.Repo(), commit, strings.Join(parts, "/"))
}

// describe asks the hub for the entity tag and the size of a file.
func (f *fetch) describe(ctx context.Context, commit, file string) (blob, error) {
	b := blob{file: file}
	err := f.retry(ctx, maxTries, func() (bool, error) {
		resp, err := f.send(ctx, http.MethodHead, f.fileURL(commit, file), file, "")
		if err != nil {
			return false, err
		}
		resp.Body.Close()
		h := resp.Header
		if got := h.Get("X-Repo-Commit"); got != "" && got != commit {
			return false, permanentf("%s returned %s from commit %s instead of commit %s", f.host, file, got, commit)
		}
		b.etag, b.size = h.Get("X-Linked-Etag"), resp.ContentLength
		if b.etag == "" {
			b.etag = h.Get("ETag")
		} else if n, ok := length(h.Get("X-Linked-Size")); ok {
			b.size = n
		} else if resp.StatusCode/100 == 3 {
			b.size = -1
		}
		b.etag = strings.Trim(strings.TrimPrefix(b.etag, "W/"), `"`)
		if !safeTag.MatchString(b.etag) || b.size < 0 {
			return false, permanentf("%s sent an invalid Hub response: no ETag and length of %s", f.host, file)
		}
		return false, nil
	})
	b.path = f.repoPath("blobs", b.etag)
	return b, err
}

// download downloads a blob into the cache. If several processes need it, one downloads it and the
// others wait.
func (f *fetch) download(ctx context.Context, commit string, b blob) error {
	f.progress = Progress{File: b.file, Done: f.done, Total: f.total}
	f.report(f.progress)
	unlock, err := f.lock(ctx, b.etag)
	if err != nil {
		return err
	}
	defer unlock()
	if b.whole() {
		return nil // another process has downloaded the file
	}
	p, err := openPart(b, f.write)
	if err != nil {
		return explainFullDisk(err, b)
	}
	defer p.Close()
	old := p.size // bytes of an earlier call: if they are wrong, a fresh download may still be right
	for {
		err := f.retry(ctx, maxTries, func() (bool, error) { return f.downloadPart(ctx, commit, b, p) })
		if err != nil {
			return explainFullDisk(err, b)
		}
		if p.size < b.size {
			continue // with the next piece
		}
		if got := p.sum(); got != "" && got != b.etag {
			if err := p.restart(); err != nil {
				return err
			}
			if old > 0 {
				old = 0
				continue
			}
			_ = p.Close() // Windows does not remove an open file.
			_ = os.Remove(p.Name())
			return fmt.Errorf("the file from %s has hash %.12s, want %.12s: it was removed; try again later", f.host, got, b.etag)
		}
		err = durable.Finish(p.File, b.path)
		if err == nil && p.namedBySHA256() {
			blobsum.Record(b.path)
		}
		return explainFullDisk(err, b)
	}
}

// lock takes the lock of a blob, which the Python client respects as well.
func (f *fetch) lock(ctx context.Context, etag string) (unlock func(), err error) {
	path := filepath.Join(f.cache, ".locks", f.folder(), etag+".lock")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	for {
		unlock, err = durable.TryLock(path)
		if !errors.Is(err, durable.ErrLocked) {
			return unlock, err
		}
		f.wait("another process is downloading it")
		if err := f.sleep(ctx, lockInterval); err != nil {
			return nil, err
		}
	}
}

// downloadPart sends one request for the missing rest of a blob, or for the next piece of a very
// large one, and appends the response to its part.
func (f *fetch) downloadPart(ctx context.Context, commit string, b blob, p *part) (progress bool, err error) {
	if p.size == b.size {
		return false, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watch := time.AfterFunc(f.stall, func() { cancel(errStalled) })
	defer watch.Stop()
	bytes, end := "", min(p.size+f.piece, b.size)
	if b.size > f.piece {
		bytes = fmt.Sprintf("%d-%d", p.size, end-1)
	} else if p.size > 0 {
		bytes = fmt.Sprintf("%d-", p.size)
	}
	resp, err := f.send(ctx, http.MethodGet, f.fileURL(commit, b.file), b.file, bytes)
	var refused temporaryError
	switch {
	case errors.As(err, &refused) && refused.past:
		return false, errors.Join(err, p.restart())
	case err != nil:
		return false, err
	}
	defer resp.Body.Close()
	if bytes != "" && !continues(resp, p.size, end, b.size) { // the server sends the file from its start, or something else
		end = b.size
		if err := p.restart(); err != nil {
			return false, err
		}
		if resp.StatusCode == http.StatusPartialContent {
			return false, temporaryError{error: fmt.Errorf("%s sent a different byte range than requested", f.host)}
		}
	}
	far := p.maxSize // a server that restarts at 0 each time makes no progress
	buf := make([]byte, 256<<10)
	for {
		n, err := resp.Body.Read(buf)
		if p.size+int64(n) > b.size {
			return false, errors.Join(p.restart(), temporaryError{error: fmt.Errorf("%s sends more than the %d bytes that it announced", f.host, b.size)})
		}
		if n > 0 {
			watch.Reset(f.stall)
			if _, err := p.Write(buf[:n]); err != nil {
				return progress, err
			}
			progress = progress || p.size > far
			f.progress = Progress{File: b.file, Done: f.done + p.size, Total: f.total}
			f.report(f.progress)
		}
		switch {
		case err == io.EOF && p.size == end:
			return progress, nil
		case err != nil:
			return progress, temporaryError{error: fmt.Errorf("%w after %d of %d bytes", f.connectionError(ctx, err), p.size, b.size)}
		}
	}
}

// continues reports whether a response has the bytes [from, end) of a file of size bytes.
func continues(resp *http.Response, from, end, size int64) bool {
	return resp.StatusCode == http.StatusPartialContent &&
		resp.Header.Get("Content-Range") == fmt.Sprintf("bytes %d-%d/%d", from, end-1, size)
}

// explainFullDisk explains err if it is the error of a full disk.
func explainFullDisk(err error, b blob) error {
	if !machine.IsErrno(err, syscall.ENOSPC) {
		return err
	}
	return fmt.Errorf("the disk of %s is full: the part downloaded so far is kept, and the rest of %s can be downloaded when there is space", filepath.Dir(b.path), size(b.size))
}

// size formats a number of bytes.
func size(n int64) string {
	switch {
	case n >= 1e9:
		return fmt.Sprintf("%.2f GB", float64(n)/1e9)
	case n >= 1e6:
		return fmt.Sprintf("%.2f MB", float64(n)/1e6)
	}
	return fmt.Sprintf("%d bytes", n)
}
