package hub

import (
	"crypto/sha1"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"os"
	"regexp"
	"strconv"
)

// part is an incomplete file with the hash of its content.
type part struct {
	*os.File
	b       blob
	size    int64
	maxSize int64       // largest size so far
	hashes  []hash.Hash // those that may name the blob; none: it is not named by a hash

	write func(*os.File, []byte) (int, error)
}

var hexadecimal = regexp.MustCompile(`^[0-9a-f]+$`)

// openPart opens the incomplete file of a blob for appending.
func openPart(b blob, write func(*os.File, []byte) (int, error)) (*part, error) {
	file, err := os.OpenFile(b.partial(), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	p := &part{File: file, b: b, write: write}
	p.begin()
	p.size, err = io.Copy(p.hashWriter(), io.LimitReader(file, b.size+1))
	p.maxSize = p.size
	if err == nil && p.size > b.size {
		err = p.restart()
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return p, nil
}

// begin starts the hash.
func (p *part) begin() { p.size, p.hashes = 0, hashesFor(p.b.etag, p.b.size) }

// hashesFor returns the hashes of which one gives the tag of a file of some size; none if the tag
// is no hash.
func hashesFor(tag string, size int64) []hash.Hash {
	switch known := hexadecimal.MatchString(tag); {
	case known && len(tag) == 2*sha256.Size: // a large file, or a small one of a repository with long hashes
		return []hash.Hash{sha256.New(), gitHash(sha256.New(), size)}
	case known && len(tag) == 2*sha1.Size:
		return []hash.Hash{gitHash(sha1.New(), size)}
	}
	return nil
}

// gitHash returns h after the header that git hashes before the content of a file of some size.
func gitHash(h hash.Hash, size int64) hash.Hash {
	_, _ = fmt.Fprintf(h, "blob %d\x00", size)
	return h
}

// hashWriter returns a writer that hashes bytes.
func (p *part) hashWriter() io.Writer {
	writers := make([]io.Writer, len(p.hashes))
	for i, h := range p.hashes {
		writers[i] = h
	}
	return io.MultiWriter(writers...)
}

// Write appends bytes.
func (p *part) Write(data []byte) (int, error) {
	n, err := p.write(p.File, data)
	p.size += int64(n)
	p.maxSize = max(p.maxSize, p.size)
	p.hashWriter().Write(data[:n]) // never fails
	return n, err
}

// restart truncates the file.
func (p *part) restart() error {
	p.begin()
	if err := p.Truncate(0); err != nil {
		return err
	}
	_, err := p.Seek(0, io.SeekStart)
	return err
}

// sum returns the hash of the file, the one that names the blob if there is one, or "" if the
// blob's name is not a hash.
func (p *part) sum() (sum string) {
	for _, h := range p.hashes {
		if sum = hex.EncodeToString(h.Sum(nil)); sum == p.b.etag {
			break
		}
	}
	return sum
}

// namedBySHA256 reports whether the blob's name is the SHA-256 of the file, and not a Git hash.
func (p *part) namedBySHA256() bool {
	return len(p.hashes) > 0 && p.hashes[0].Size() == sha256.Size && hex.EncodeToString(p.hashes[0].Sum(nil)) == p.b.etag
}

// length parses a number of bytes.
func length(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil && n >= 0
}
