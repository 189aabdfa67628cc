package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/store/cloud"
	"github.com/paretopress/paretopress/internal/store/storetest"
)

// bucket returns the address of a folder in an empty bucket; see [storetest.Bucket].
func bucket(t *testing.T, around func(http.Handler) http.Handler) string {
	return strings.Replace(storetest.Bucket(t, around), "s3://runs", "s3://runs/below", 1)
}

func TestStore(t *testing.T) {
	for name, ref := range map[string]string{"folder": filepath.Join(t.TempDir(), "new"), "bucket": bucket(t, nil)} {
		t.Run(name, func(t *testing.T) {
			ctx := context.Background()
			s, err := Open(ctx, ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = s.Close() }()

			require.True(t, s.New())
			_, err = s.Get(ctx, "a/b")
			require.ErrorIs(t, err, ErrNotFound)
			require.NoError(t, s.Put(ctx, "a/b", []byte("first")))
			require.NoError(t, s.Put(ctx, "a/b", []byte("second")))
			data, err := s.Get(ctx, "a/b")
			require.NoError(t, err)
			require.Equal(t, "first", string(data), "an object is written once")
			require.NoError(t, s.Replace(ctx, "a/b", []byte("second")))
			names, err := s.List(ctx, "a/")
			require.NoError(t, err)
			require.Equal(t, []string{"b"}, names)

			for _, mine := range []string{"one", "two"} {
				got, err := s.Claim(ctx, "claimed", []byte(mine))
				require.NoError(t, err)
				require.Equal(t, "one", string(got))
			}

			digest, err := s.Add(ctx, []byte("content"))
			require.NoError(t, err)
			data, err = s.Object(ctx, digest)
			require.NoError(t, err)
			require.Equal(t, "content", string(data))
			require.NoError(t, s.Replace(ctx, Objects+digest, []byte("contend")))
			_, err = s.Object(ctx, digest)
			require.ErrorIs(t, err, fault.ErrDamaged)
			require.ErrorIs(t, s.Fetch(ctx, digest, filepath.Join(t.TempDir(), "copy")), fault.ErrDamaged)

			again, err := Open(ctx, ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = again.Close() }()
			require.Equal(t, s.ID(), again.ID())
			require.False(t, again.New())
			require.NotContains(t, s.String(), "endpoint")

			require.False(t, s.Emptied(ctx))
			require.NoError(t, again.Renew(ctx))
			require.True(t, s.Emptied(ctx))
			require.NoError(t, s.Renew(ctx), "another was faster")
			renewed, err := Open(ctx, ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = renewed.Close() }()
			require.Equal(t, s.ID(), renewed.ID())
			require.False(t, renewed.Emptied(ctx))

			require.NoError(t, s.Remove(ctx, aboutName))
			require.True(t, renewed.Emptied(ctx))
			require.NoError(t, renewed.Renew(ctx))
			back, err := Open(ctx, ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = back.Close() }()
			require.Equal(t, s.ID(), back.ID())
			require.NoError(t, s.Remove(ctx, aboutName))
			fresh, err := Open(ctx, ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = fresh.Close() }()
			require.True(t, s.Emptied(ctx))
			require.False(t, fresh.Emptied(ctx))
		})
	}
}

// TestOpenedAtOnce checks that all who open an empty store at the same time have the same one.
func TestOpenedAtOnce(t *testing.T) {
	for name, ref := range map[string]string{"folder": t.TempDir(), "bucket": bucket(t, nil)} {
		t.Run(name, func(t *testing.T) {
			var ids [8]string
			var all errgroup.Group
			for i := range ids {
				all.Go(func() error {
					s, err := Open(t.Context(), ref, cloud.Dial)
					if err != nil {
						return err
					}
					ids[i] = s.ID()
					return s.Close()
				})
			}
			require.NoError(t, all.Wait())
			for _, id := range ids {
				require.Equal(t, ids[0], id)
			}
		})
	}
}

// TestWithoutConditions opens a bucket of a service that does not know conditional writes.
func TestWithoutConditions(t *testing.T) {
	ref := bucket(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("If-None-Match") != "" {
				w.WriteHeader(http.StatusNotImplemented)
				_, _ = io.WriteString(w, "<Error><Code>NotImplemented</Code></Error>")
				return
			}
			h.ServeHTTP(w, r)
		})
	})
	s, err := Open(t.Context(), ref, cloud.Dial)
	require.NoError(t, err)
	require.NoError(t, s.Close())
}

// TestRequestIDs has a service name its answers so that they contain the number of a status.
func TestRequestIDs(t *testing.T) {
	var taken atomic.Bool
	ref := bucket(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if taken.Load() && r.Method == http.MethodPut {
				w.Header().Set("X-Amz-Request-Id", "18F3AF0420124CAA4FE301938")
				w.WriteHeader(http.StatusPreconditionFailed)
				_, _ = io.WriteString(w, "<Error><Code>PreconditionFailed</Code></Error>")
				return
			}
			h.ServeHTTP(w, r)
		})
	})
	s, err := Open(t.Context(), ref, cloud.Dial)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	require.NoError(t, s.Put(t.Context(), "a", []byte("theirs")))
	taken.Store(true)
	data, err := s.Claim(t.Context(), "a", []byte("ours"))
	require.NoError(t, err)
	require.Equal(t, "theirs", string(data))
}

// TestUnreachable has a network fail below the clients' layers.
func TestUnreachable(t *testing.T) {
	below := &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	err := explain(fmt.Errorf("operation error S3: GetObject, exceeded maximum number of attempts, 3: %w", below), "store s3://runs: read a")
	require.EqualError(t, err, "store s3://runs: read a: dial tcp: connection refused")
}

// TestWithoutChecksums reads from a service that keeps no checksums, about which the client prints a
// warning for each object.
func TestWithoutChecksums(t *testing.T) {
	ref := bucket(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for name := range r.Header {
				if strings.HasPrefix(name, "X-Amz-Checksum-") {
					r.Header.Del(name)
				}
			}
			h.ServeHTTP(w, r)
		})
	})
	terminal := os.Stderr
	defer func() { os.Stderr = terminal }()
	var err error
	os.Stderr, err = os.Create(filepath.Join(t.TempDir(), "stderr"))
	require.NoError(t, err)
	defer func() { _ = os.Stderr.Close() }()

	s, err := Open(t.Context(), ref, cloud.Dial)
	require.NoError(t, err)
	require.NoError(t, s.Put(t.Context(), "a", []byte("content")))
	_, err = s.Get(t.Context(), "a")
	require.NoError(t, err)
	require.NoError(t, s.Close())
	said, err := os.ReadFile(os.Stderr.Name())
	require.NoError(t, err)
	require.Empty(t, string(said))
}

// TestFaults checks that a service that fails for a moment is asked again, and one that refuses is
// not.
func TestFaults(t *testing.T) {
	var failing, denied atomic.Int64
	ref := bucket(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case failing.Add(-1) >= 0:
				http.Error(w, "", http.StatusServiceUnavailable)
			case denied.Load() > 0:
				denied.Add(1)
				w.WriteHeader(http.StatusForbidden)
				_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
			default:
				h.ServeHTTP(w, r)
			}
		})
	})
	ctx := context.Background()
	s, err := Open(ctx, ref, cloud.Dial)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	failing.Store(5)
	require.NoError(t, s.Put(ctx, "name", []byte("data")))
	denied.Store(1)
	_, err = s.Get(ctx, "name")
	require.ErrorIs(t, err, ErrRefused)
	require.LessOrEqual(t, denied.Load(), int64(3))
}

func TestOpenErrors(t *testing.T) {
	ref := bucket(t, nil)
	for name, bad := range map[string]string{
		"scheme": "ftp://runs", "no bucket": "s3://", "credentials": "s3://key:secret@runs", "another bucket": "s3://other" + ref[len("s3://runs/below"):],
	} {
		_, err := Open(context.Background(), bad, cloud.Dial)
		require.Error(t, err, name)
		require.True(t, errors.Is(err, fault.ErrJob) || errors.Is(err, ErrRefused), "%s: %v", name, err)
		require.NotContains(t, err.Error(), "secret")
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	_, err := Open(context.Background(), ref, cloud.Dial)
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "AWS_ACCESS_KEY_ID")
}

func TestLaterProtocol(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, aboutName), []byte(`{"id":"x","protocol":99}`), 0o644))
	_, err := Open(context.Background(), dir, cloud.Dial)
	require.ErrorContains(t, err, "later version")
}

// TestDriveGone checks that nothing takes the place of a folder whose drive has gone.
func TestDriveGone(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "drive")
	s, err := Open(t.Context(), dir, cloud.Dial)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir, dir+"-away"); err != nil {
		t.Fatal(err)
	}
	if err := s.Put(t.Context(), "a", []byte("b")); err == nil || !strings.Contains(err.Error(), "its directory is not there") || errors.Is(err, ErrNotFound) {
		t.Errorf("error %v", err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("there is a new folder")
	}
	if s.Emptied(t.Context()) {
		t.Error("the store counts as emptied")
	}
}

// TestOtherServices has a service refuse checksums, also of an object in several parts, and gives
// its address in each of the ways that there are, without a region.
func TestOtherServices(t *testing.T) {
	ref := storetest.Bucket(t, func(h http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for name := range r.Header {
				if strings.HasPrefix(name, "X-Amz-Checksum-") || name == "X-Amz-Trailer" || name == "X-Amz-Sdk-Checksum-Algorithm" {
					w.WriteHeader(http.StatusBadRequest)
					_, _ = io.WriteString(w, "<Error><Code>InvalidArgument</Code></Error>")
					return
				}
			}
			h.ServeHTTP(w, r)
		})
	})
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	ref = strings.Replace(ref, "region=us-east-1&", "", 1)
	without, endpoint, _ := strings.Cut(ref, "&endpoint=")
	large := make([]byte, 6<<20)
	for name, ref := range map[string]string{"address": ref, "environment": without} {
		t.Run(name, func(t *testing.T) {
			if ref == without {
				t.Setenv("AWS_ENDPOINT_URL_S3", endpoint)
			}
			s, err := Open(t.Context(), ref, cloud.Dial)
			require.NoError(t, err)
			defer func() { _ = s.Close() }()
			require.NoError(t, s.Put(t.Context(), "large in "+name, large))
		})
	}
	_, err := Open(t.Context(), "s3://runs", cloud.Dial)
	require.ErrorIs(t, err, fault.ErrJob)
	require.ErrorContains(t, err, "AWS_REGION")
}

// TestUnfinishedObjects lists a folder in which others are writing, and has somebody remove what is
// on its way there.
func TestUnfinishedObjects(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(t.Context(), dir, cloud.Dial)
	require.NoError(t, err)
	defer func() { _ = s.Close() }()
	require.NoError(t, s.Put(t.Context(), "costs/a", []byte("whole")))
	for _, name := range []string{"b.18f3a0c2.tmp", ".tmp-c-123"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "costs", name), []byte("a par"), 0o644))
	}
	names, err := s.List(t.Context(), "costs/")
	require.NoError(t, err)
	require.Equal(t, []string{"a"}, names)

	if runtime.GOOS == "windows" {
		return // Nobody can remove a file there while it is being written.
	}
	tries := 0
	err = s.put(t.Context(), "costs/d", true, func() (io.Reader, error) {
		if tries++; tries > 1 {
			return strings.NewReader("whole"), nil
		}
		return remover{strings.NewReader("whole"), filepath.Join(dir, "costs", "d.*.tmp")}, nil
	})
	require.NoError(t, err)
	data, err := s.Get(t.Context(), "costs/d")
	require.NoError(t, err)
	require.Equal(t, "whole", string(data))
	require.Equal(t, 2, tries)
}

// remover is a reader that removes the files of a pattern when it is read.
type remover struct {
	io.Reader
	pattern string
}

func (r remover) Read(p []byte) (int, error) {
	names, _ := filepath.Glob(r.pattern)
	for _, name := range names {
		_ = os.Remove(name)
	}
	return r.Reader.Read(p)
}
