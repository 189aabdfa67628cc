package durable

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/hidden"
)

// LedgerFile is the name of a directory's ledger. If a directory has one, this package appends a
// line to it for every file that it puts below that directory, from any process. A clean-up can
// then tell the program's files from those that a user has edited or added.
const LedgerFile = ".paretopress-written"

// ledgerBytes is how much of a file its checksum in the ledger covers. That is all of a file that
// people edit, and the metadata of a model.
const ledgerBytes = 16 << 20

// StartLedger gives a directory a ledger, unless it has one.
func StartLedger(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, LedgerFile), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// Ledger lists every version of every file that this package has put below a directory.
type Ledger struct {
	dir   string
	lines map[string]bool
}

// ReadLedger reads the ledger of a directory. If it has none, the error matches [fs.ErrNotExist].
func ReadLedger(dir string) (*Ledger, error) {
	data, err := ReadFile(filepath.Join(dir, LedgerFile))
	if err != nil {
		return nil, err
	}
	l := &Ledger{dir: dir, lines: map[string]bool{}}
	for line := range strings.Lines(string(data)) {
		l.lines[line] = true
	}
	return l, nil
}

// Wrote reports whether the file at path has content that this package has put there.
func (l *Ledger) Wrote(path string) bool {
	name, err := filepath.Rel(l.dir, path)
	if err != nil {
		return false
	}
	line, err := ledgerLine(path, name)
	return err == nil && l.lines[line]
}

// ledgerLine describes the content of the file at path under the given name.
func ledgerLine(path, name string) (string, error) {
	f, err := Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // It is only read.
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_, err = io.Copy(sum, io.LimitReader(f, ledgerBytes))
	return fmt.Sprintf("%08x %d %q\n", sum.Sum32(), info.Size(), filepath.ToSlash(name)), err
}

// record notes in the nearest ledger above to, if there is one, that the file or directory from is
// about to move there. It comes before the move, so that a crash leaves no file without its line.
// Errors are ignored, because a missing line only makes a clean-up keep the file.
func record(from, to string) {
	dir, name := findLedger(to)
	if dir == "" {
		return
	}
	var lines strings.Builder
	_ = filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || hidden.IsJunk(d.Name()) {
			return err
		}
		line, err := ledgerLine(path, filepath.Join(name, strings.TrimPrefix(path, from)))
		lines.WriteString(line)
		return err
	})
	f, err := os.OpenFile(filepath.Join(dir, LedgerFile), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return
	}
	_, _ = f.WriteString(lines.String())
	_ = f.Close()
}

// findLedger returns the nearest directory above path that has a ledger, and the name of path in
// it. It returns none for a temporary path, which is recorded when it gets its final name.
func findLedger(path string) (dir, name string) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", ""
	}
	for dir = path; dir != filepath.Dir(dir) && !isTemporary(filepath.Base(dir)); {
		name = filepath.Join(filepath.Base(dir), name)
		dir = filepath.Dir(dir)
		if _, err := os.Lstat(filepath.Join(dir, LedgerFile)); !errors.Is(err, fs.ErrNotExist) {
			return dir, name
		}
	}
	return "", ""
}
