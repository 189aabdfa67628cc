// Package blobsum remembers which files in the Hugging Face cache were verified while they were
// downloaded. Every command needs the SHA-256 of its model, and computing it again would keep one
// core busy for seconds per gigabyte.
package blobsum

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Record notes that the name of a file in a "blobs" directory is the SHA-256 of its current content.
// It ignores errors, because a missing or incomplete record only costs time.
func Record(blob string) {
	info, err := os.Stat(blob)
	if err == nil && os.MkdirAll(filepath.Dir(recordPath(blob)), 0o755) == nil {
		_ = os.WriteFile(recordPath(blob), []byte(stamp(info)), 0o644)
	}
}

// Lookup returns the hexadecimal SHA-256 of the file that path leads to, which info describes. It
// returns "" if the file has no record, or if its size or modification time has changed.
func Lookup(path string, info fs.FileInfo) string {
	blob, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.Base(filepath.Dir(blob)) != "blobs" {
		return ""
	}
	if record, err := os.ReadFile(recordPath(blob)); err != nil || string(record) != stamp(info) {
		return ""
	}
	return filepath.Base(blob)
}

func recordPath(blob string) string {
	return filepath.Join(filepath.Dir(blob), "..", ".paretopress-verified", filepath.Base(blob))
}

func stamp(info fs.FileInfo) string {
	return fmt.Sprintf("%d %d\n", info.Size(), info.ModTime().UnixNano())
}
