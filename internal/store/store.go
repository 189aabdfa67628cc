// Package store keeps the artifacts of runs where workers on other machines reach them: in a bucket
// or in a directory that the machines share. What an artifact means belongs in the packages that
// write it.
//
//	s, err := store.Open(ctx, "s3://bucket/folder", cloud.Dial)
//	digest, err := s.Add(ctx, data)        // named by its SHA-256
//	data, err := s.Object(ctx, digest)     // verified
//	err = s.Put(ctx, "scores/"+key, data)  // named by the digest of what it was made from
//
// Objects are written once. Nothing is ever changed in place, so two workers that make the same
// object need no lock: either may win.
package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"gocloud.dev/blob"
	"gocloud.dev/gcerrors"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/machine"
)

// Errors that callers distinguish.
var (
	ErrNotFound = errors.New("not in the store")
	// ErrRefused marks answers that will not change by asking again: wrong or missing credentials,
	// a bucket that does not exist.
	ErrRefused = errors.New("the store refused the request")
	// ErrUnavailable marks a bucket that could not be reached or was overloaded at every attempt.
	ErrUnavailable = fault.Mark(fault.ErrUnavailable, errors.New("the store is not available"))
)

// Protocol is the version of what runs keep in a store. Increase it when older programs could not
// work with what this one writes.
const Protocol = 1

// Store is an open store. It is safe for concurrent use.
type Store struct {
	bucket *blob.Bucket
	name   string // for people, without credentials
	dir    string // of a store that is a folder
	is     about
	fresh  bool
}

// about is the content of the object that marks a store.
type about struct {
	ID       string `json:"id"`
	Protocol int    `json:"protocol"`
	Since    string `json:"since,omitempty"` // random, another one each time that the store is marked
}

// mark returns the content of a new mark for the store with an id.
func mark(id string) []byte {
	return durable.EncodeJSON(about{ID: id, Protocol: Protocol, Since: strings.ToLower(rand.Text())})
}

const aboutName = "paretopress.json"

// Open opens the store at ref: a folder, or a URL s3://BUCKET[/FOLDER] or gs://BUCKET[/FOLDER].
// Parameters of an s3 URL name other services than Amazon's:
// ?endpoint=https://HOST&use_path_style=true &region=R. Credentials come from the environment and
// the files of the services' own tools, never from ref. The first to open a store marks it with a
// random id. For a folder, dial may be nil.
func Open(ctx context.Context, ref string, dial Dialer) (*Store, error) {
	s := &Store{name: ref}
	var err error
	if !strings.Contains(ref, "://") {
		if s.dir, err = filepath.Abs(ref); err != nil {
			return nil, fmt.Errorf("store: %w", err)
		}
		s.bucket, err = openFolder(s.dir)
	} else {
		s.bucket, s.name, err = openURL(ctx, ref, dial)
	}
	if err != nil {
		return nil, err
	}
	if err := s.identify(ctx); err != nil {
		return nil, errors.Join(err, s.bucket.Close())
	}
	return s, nil
}

// identify reads the store's id, or gives it one.
func (s *Store) identify(ctx context.Context) error {
	data, err := s.Get(ctx, aboutName)
	if errors.Is(err, ErrNotFound) {
		s.fresh = true
		data, err = s.Claim(ctx, aboutName, mark(strings.ToLower(rand.Text())))
	}
	if err != nil {
		return err
	}
	var a about
	if err := json.Unmarshal(data, &a); err != nil || a.ID == "" {
		return fault.Job("%s is not a valid paretopress store: its %s is damaged", s.name, aboutName)
	}
	if a.Protocol > Protocol {
		return fault.Job("store %s was made by a later version of paretopress; update paretopress on %s", s.name, machine.Name())
	}
	s.is = a
	return nil
}

// Emptied reports whether somebody has emptied the store since it was opened, or has called
// [Store.Renew]. It is to be opened again then, and given everything again.
func (s *Store) Emptied(ctx context.Context) bool {
	data, err := s.Get(ctx, aboutName)
	if err != nil {
		return errors.Is(err, ErrNotFound)
	}
	var a about
	return json.Unmarshal(data, &a) == nil && a != s.is
}

// Renew tells all who have the store open that it was emptied, at least in part. It keeps its id,
// under which jobs look for workers, unless somebody has begun to use it anew.
func (s *Store) Renew(ctx context.Context) error {
	if s.Emptied(ctx) {
		_, err := s.Claim(ctx, aboutName, mark(s.is.ID))
		return err
	}
	return s.Replace(ctx, aboutName, mark(s.is.ID))
}

// ID identifies the store, by whatever address it was opened.
func (s *Store) ID() string { return s.is.ID }

// New reports whether the store was empty when it was opened, as an unmounted drive is.
func (s *Store) New() bool { return s.fresh }

// String returns the address of the store without its parameters.
func (s *Store) String() string { return s.name }

// Close ends all use of the store.
func (s *Store) Close() error { return s.bucket.Close() }

// Put writes an object, unless there is one of that name.
func (s *Store) Put(ctx context.Context, name string, data []byte) error {
	return s.put(ctx, name, true, func() (io.Reader, error) { return bytes.NewReader(data), nil })
}

// Claim writes an object unless there is one of that name, and returns what is there then. Callers
// that claim a name at the same time all see the same object, except in services without
// conditional writes, where the last may win. The name consists of lower-case letters,
// digits, dots and slashes.
func (s *Store) Claim(ctx context.Context, name string, data []byte) ([]byte, error) {
	err := s.write(ctx, name, func(ctx context.Context) error {
		if s.dir != "" { // where the library looks first and writes then
			err := durable.Publish(filepath.Join(s.dir, filepath.FromSlash(name)), data)
			if err == nil || errors.Is(err, durable.ErrConflict) {
				return nil
			}
		}
		err := s.bucket.Upload(ctx, name, bytes.NewReader(data), &blob.WriterOptions{ContentType: "application/octet-stream", IfNotExist: true})
		if code(err) == gcerrors.FailedPrecondition {
			return nil
		}
		if err != nil && strings.Contains(err.Error(), "NotImplemented") { // S3's code for an unknown header
			return s.Put(ctx, name, data)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return s.Get(ctx, name)
}

// Replace writes an object in place of a damaged one.
func (s *Store) Replace(ctx context.Context, name string, data []byte) error {
	return s.put(ctx, name, false, func() (io.Reader, error) { return bytes.NewReader(data), nil })
}

// PutFile is [Store.Put] for the content of a file.
func (s *Store) PutFile(ctx context.Context, name, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	defer func() { _ = f.Close() }() // opened for reading only
	return s.put(ctx, name, true, func() (io.Reader, error) {
		_, err := f.Seek(0, io.SeekStart)
		return f, err
	})
}

func (s *Store) put(ctx context.Context, name string, once bool, content func() (io.Reader, error)) error {
	if once {
		if ok, err := s.Has(ctx, name); ok || err != nil {
			return err
		}
	}
	return s.write(ctx, name, func(ctx context.Context) error {
		from, err := content()
		if err != nil {
			return err
		}
		err = s.bucket.Upload(ctx, s.key(name), from, &blob.WriterOptions{ContentType: "application/octet-stream"})
		if s.dir != "" && code(err) == gcerrors.NotFound { // somebody has removed the file on its way
			err = errors.New(err.Error()) // so that it is tried again
		}
		return err
	})
}

// key returns the name under which the bucket keeps an object. Names of levels such as "wanda-2:4"
// have a colon, which exFAT and SMB shares refuse. A folder therefore gets the escape that the blob
// library uses on Windows, and undoes in every listing. Files of earlier versions keep their names.
func (s *Store) key(name string) string {
	if s.dir == "" || !strings.Contains(name, ":") {
		return name
	}
	if _, err := os.Stat(filepath.Join(s.dir, filepath.FromSlash(name))); err == nil {
		return name
	}
	return strings.ReplaceAll(name, ":", "__0x3a__")
}

// Has reports whether there is an object of that name.
func (s *Store) Has(ctx context.Context, name string) (ok bool, err error) {
	err = s.patiently(ctx, "look for "+name, func(ctx context.Context) (err error) {
		ok, err = s.bucket.Exists(ctx, s.key(name))
		return err
	})
	return ok, err
}

// Get returns the content of an object. If there is none the error wraps [ErrNotFound].
func (s *Store) Get(ctx context.Context, name string) (data []byte, err error) {
	err = s.patiently(ctx, "read "+name, func(ctx context.Context) (err error) {
		data, err = s.bucket.ReadAll(ctx, s.key(name))
		return err
	})
	return data, err
}

// Remove removes an object. There may be none.
func (s *Store) Remove(ctx context.Context, name string) error {
	err := s.patiently(ctx, "remove "+name, func(ctx context.Context) error { return s.bucket.Delete(ctx, s.key(name)) })
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// List returns the names that begin with prefix, without it. Objects that are still being written
// are not among them.
func (s *Store) List(ctx context.Context, prefix string) (names []string, err error) {
	all, err := s.Entries(ctx, prefix)
	for _, e := range all {
		names = append(names, e.Name)
	}
	return names, err
}

// Entry is an object of a list.
type Entry struct {
	Name    string
	Bytes   int64
	Written time.Time // by the clock of the store
}

// Entries is [Store.List] with sizes and times.
func (s *Store) Entries(ctx context.Context, prefix string) (list []Entry, err error) {
	err = s.patiently(ctx, "list "+prefix, func(ctx context.Context) error {
		list = nil
		all := s.bucket.List(&blob.ListOptions{Prefix: prefix})
		for {
			o, err := all.Next(ctx)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			if s.dir == "" || !unfinished.MatchString(o.Key) && !slices.ContainsFunc(strings.Split(o.Key, "/"), hidden.Is) {
				list = append(list, Entry{strings.TrimPrefix(o.Key, prefix), o.Size, o.ModTime})
			}
		}
	})
	return list, err
}

// Ping returns an error unless the store answers and is marked as one.
func (s *Store) Ping(ctx context.Context) error {
	marked, err := s.Has(ctx, aboutName)
	if err == nil && !marked {
		return fault.Mark(ErrUnavailable, s.errEmpty())
	}
	return err
}

// unfinished matches the temporary names that the blob library gives a file until it is whole.
var unfinished = regexp.MustCompile(`\.[0-9a-f]+\.tmp$`)

// Objects begins the names of the objects that are named by their own digest.
const Objects = "objects/"

// Add writes data as an object named by its SHA-256, and returns that.
func (s *Store) Add(ctx context.Context, data []byte) (digest string, err error) {
	digest = SHA256(data)
	return digest, s.Put(ctx, Objects+digest, data)
}

// AddFile writes a file as an object named by its SHA-256, which the caller already knows.
func (s *Store) AddFile(ctx context.Context, digest, path string) error {
	return s.PutFile(ctx, Objects+digest, path)
}

// RemoveObject removes the object with the given SHA-256. There may be none.
func (s *Store) RemoveObject(ctx context.Context, digest string) error {
	return s.Remove(ctx, Objects+digest)
}

// Object returns the object with the given SHA-256, which it verifies.
func (s *Store) Object(ctx context.Context, digest string) ([]byte, error) {
	data, err := s.Get(ctx, Objects+digest)
	if err == nil && SHA256(data) != digest {
		err = fault.Mark(fault.ErrDamaged, fmt.Errorf("store %s: object %.12s is damaged", s.name, digest))
	}
	return data, err
}

// Fetch writes the object with the given SHA-256 to a file, whole or not at all.
func (s *Store) Fetch(ctx context.Context, digest, path string) error {
	return s.patiently(ctx, "read "+Objects+digest, func(ctx context.Context) error {
		return durable.WriteFrom(path, func(w io.Writer) error {
			h := sha256.New()
			if err := s.bucket.Download(ctx, Objects+digest, io.MultiWriter(w, h), nil); err != nil {
				return err
			}
			if hex.EncodeToString(h.Sum(nil)) != digest {
				return fault.Mark(fault.ErrDamaged, errors.New("the object is damaged"))
			}
			return nil
		})
	})
}

// SHA256 returns the SHA-256 of data, 64 hexadecimal digits.
func SHA256(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Tries of a request, and the time before the second, which doubles each time. A network or a
// service may be away for a moment; longer than this, the activity that needs the store fails and
// is begun again.
const (
	tries     = 4
	firstWait = 250 * time.Millisecond
)

// there returns an error if the store is a folder on a drive that has gone. Otherwise what is
// written would make a folder of that name on the disk below.
func (s *Store) there() error {
	if s.dir == "" {
		return nil
	}
	if _, err := os.Stat(s.dir); err != nil {
		return errors.New("its directory is not there; is the drive connected?")
	}
	return nil
}

// write carries out a request that writes an object. A folder without its mark may be the mount
// point of a drive that is away, where the object would be lost; the error then wraps
// [ErrNotFound].
func (s *Store) write(ctx context.Context, name string, request func(context.Context) error) error {
	marked := func() error {
		if _, err := os.Stat(filepath.Join(s.dir, aboutName)); s.dir == "" || name == aboutName || err == nil || s.there() != nil {
			return nil
		}
		return fault.Mark(ErrNotFound, s.errEmpty())
	}
	if err := marked(); err != nil {
		return err
	}
	return cmp.Or(s.patiently(ctx, "write "+name, request), marked())
}

func (s *Store) errEmpty() error {
	return fmt.Errorf("store %s is empty; is its drive mounted? If it was emptied on purpose, "+
		"any command with --store initializes it again", s.name)
}

// patiently carries out a request, again if it fails for a reason that may pass.
func (s *Store) patiently(ctx context.Context, what string, request func(context.Context) error) error {
	for try, wait := 1, firstWait; ; try, wait = try+1, 2*wait {
		err := s.there()
		if err == nil {
			err = request(ctx)
		}
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err = explain(err, fmt.Sprintf("store %s: %s", s.name, what))
		if try == tries || errors.Is(err, ErrNotFound) || errors.Is(err, ErrRefused) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
		}
	}
}

// code classifies an error of the library. Before version 0.47 that takes any answer of S3 whose
// random request ID contains "301" for a missing bucket.
func code(err error) gcerrors.ErrorCode {
	var answer interface{ ErrorCode() string } // as S3's client has it
	if gcerrors.Code(err) != gcerrors.NotFound || !errors.As(err, &answer) {
		return gcerrors.Code(err)
	}
	switch answer.ErrorCode() {
	case "NoSuchBucket", "NoSuchKey", "NotFound", "ObjectNotInActiveTierError":
		return gcerrors.NotFound
	case "PreconditionFailed":
		return gcerrors.FailedPrecondition
	case "AccessDenied", "Forbidden":
		return gcerrors.PermissionDenied
	}
	return gcerrors.Unknown
}

// explain classifies an error of a request and says what it was about.
func explain(err error, what string) error {
	text := err.Error()
	switch code(err) {
	case gcerrors.NotFound:
		if strings.Contains(text, "NoSuchBucket") {
			return fault.Mark(ErrRefused, fmt.Errorf("%s: there is no such bucket", what))
		}
		return fault.Mark(ErrNotFound, fmt.Errorf("%s: there is no such object", what))
	case gcerrors.PermissionDenied:
		return fault.Mark(ErrRefused, fmt.Errorf("%s: access denied; do the credentials in the environment belong to this bucket?", what))
	}
	for _, sign := range []string{"get credentials", "no EC2 IMDS role found", "could not find default credentials", "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken"} {
		if strings.Contains(text, sign) {
			return fault.Mark(ErrRefused, fmt.Errorf("%s: no valid credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or GOOGLE_APPLICATION_CREDENTIALS", what))
		}
	}
	var answer interface{ HTTPStatusCode() int } // as S3's client has it
	busy := code(err) == gcerrors.ResourceExhausted || errors.As(err, &answer) && (answer.HTTPStatusCode() >= 500 || answer.HTTPStatusCode() == http.StatusTooManyRequests)
	if network := (*net.OpError)(nil); errors.As(err, &network) {
		err, busy = network, true // what the clients put around it fills lines
	}
	if err = fmt.Errorf("%s: %w", what, err); busy {
		return fault.Mark(ErrUnavailable, err)
	}
	return err
}
