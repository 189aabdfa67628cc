package hub

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"io"
	"os"
)

// File is a file to upload.
type File struct {
	Name string // in the repository, with slashes
	Path string // on this machine
	// SHA256 is the digest of the content in hexadecimal, if the caller knows it. A file that the
	// hub has is then not read at all, and one that is to be sent must still have this digest.
	SHA256 string
}

// localFile is a file of an upload, with what the hub has said about it.
type localFile struct {
	File
	size   int64
	sample []byte // its first bytes, by which the hub tells text from binary data
	hashed bool   // SHA256 was computed from the file

	large  bool   // it goes to the storage for large files, not into the commit
	remote string // id of the content that has this name in the repository; empty: none
}

// sampleBytes is the length of a file's sample.
const sampleBytes = 512

// describe reads the size and the sample of a file.
func describe(f File) (*localFile, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // opened for reading only
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	sample, err := io.ReadAll(io.LimitReader(file, sampleBytes))
	return &localFile{File: f, size: info.Size(), sample: sample}, err
}

// unchanged reports whether the repository has the file as it is. The hub knows a large file by its
// SHA-256, and a small one by git's hash.
func (f *localFile) unchanged(ctx context.Context) (bool, error) {
	if f.large {
		if f.SHA256 == "" {
			if err := f.verify(ctx); err != nil {
				return false, err
			}
		}
		return f.SHA256 == f.remote, nil
	}
	id, err := f.sum(ctx, gitHash(sha1.New(), f.size))
	return id == f.remote, err
}

// verify computes the file's SHA-256, once, and fails if the caller gave another.
func (f *localFile) verify(ctx context.Context) error {
	if f.hashed {
		return nil
	}
	digest, err := f.sum(ctx, sha256.New())
	if err != nil {
		return err
	}
	if f.SHA256 != "" && digest != f.SHA256 {
		return permanentf("%s has changed since it was written: remove it, and the same command writes it again", f.Path)
	}
	f.SHA256, f.hashed = digest, true
	return nil
}

// sum adds the file's content to h and returns the hash in hexadecimal.
func (f *localFile) sum(ctx context.Context, h hash.Hash) (string, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }() // opened for reading only
	if _, err := io.Copy(h, watchedReader{file, func(int) error { return ctx.Err() }}); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// watchedReader tells seen how many bytes each read has returned. An error of seen ends the
// reading.
type watchedReader struct {
	r    io.Reader
	seen func(n int) error
}

func (w watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	if stop := w.seen(n); stop != nil {
		return n, stop
	}
	return n, err
}
