package model

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/paretopress/paretopress/internal/workpool"
)

// Digest returns the SHA-256 of the model's content, in hexadecimal. For a GGUF file it is the
// digest of the file; a file in several parts is digested like a folder, with a line for each part.
// For a folder it is the digest of the lines "digest name", sorted by name, of config.json,
// tokenizer.json and the weight files with their index, as printed by sha256sum config.json
// model.safetensors tokenizer.json | sha256sum. Instead of tokenizer.json there may be
// other files: see [tokenizer.FolderFiles]. The digest of each file is computed once in a process,
// unless it is known from the file's download.
func (c *Checkpoint) Digest() (string, error) { return c.digest() }

func (c *Checkpoint) sum() (string, error) {
	if err := c.open(); err != nil {
		return "", err
	}
	if c.folder == nil && len(c.files) == 1 {
		return c.files[0].sum(), nil
	}
	each := make([]string, len(c.files))
	pool := workpool.NewPool(runtime.GOMAXPROCS(0))
	defer pool.Close()
	pool.Run(len(each), func(i int) { each[i] = c.files[i].sum() })
	h := sha256.New()
	for i, f := range c.files {
		h.Write(fmt.Appendf(nil, "%s  %s\n", each[i], filepath.Base(f.name)))
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// sums caches the digests of files read by this process, by file.id.
var sums sync.Map

func (f *file) sum() string {
	if f.id != "" {
		if s, ok := sums.Load(f.id); ok {
			return s.(string)
		}
	}
	h := sha256.Sum256(f.data)
	s := hex.EncodeToString(h[:])
	if f.id != "" {
		sums.Store(f.id, s)
	}
	return s
}
