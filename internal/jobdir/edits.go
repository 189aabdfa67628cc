package jobdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
)

// Edits tells the files that a user has edited or added in a job's directory from the job's own.
type Edits struct {
	folder   string
	ledger   *durable.Ledger // It is nil for jobs of earlier versions.
	lastWork time.Time       // Without a ledger, this is when the job last wrote its working state.
}

// documents matches the names of the files that people edit.
var documents = regexp.MustCompile(`(\.(md|txt|Modelfile|yaml|html|svg|jsonl|jinja)|config\.json)$`)

// reportingTime is how long after its last work a job may still write its documents.
const reportingTime = 2 * time.Second

// ReadEdits prepares to judge the files of the job in a directory. It must be called before any of
// them is removed.
func ReadEdits(folder string) (Edits, error) {
	ledger, err := durable.ReadLedger(folder)
	e := Edits{folder: folder, ledger: ledger}
	if !errors.Is(err, fs.ErrNotExist) {
		return e, err
	}
	e.lastWork = lastWork(folder)
	return e, nil
}

// lastWork returns the time of the newest file that holds a job's working state.
func lastWork(folder string) (last time.Time) {
	for _, e := range table {
		paths, _ := fs.Glob(hidden.FS(os.DirFS(folder)), e.name) // The table's patterns are valid.
		for _, name := range paths {
			info, err := os.Lstat(filepath.Join(folder, name))
			if err != nil || documents.MatchString(name) || e.files != "" && !info.IsDir() {
				continue
			}
			at := info.ModTime()
			switch {
			case e.job != 0:
				at = lastWork(filepath.Join(folder, name))
			case info.IsDir(): // An editor that replaces a file changes the time of its directory.
				continue
			}
			if at.After(last) {
				last = at
			}
		}
	}
	return last
}

// Has reports whether the file at path, which has a name of the job's, is not as the job wrote it.
// For a job without a ledger, that is a document that is newer than the job's last work.
func (e Edits) Has(path string) bool {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return false
	case !info.Mode().IsRegular(): // Jobs make no links.
		return true
	case info.Size() == 0 || e.isWrittenInPlace(path):
		return false
	case e.ledger != nil:
		return !e.ledger.Wrote(path)
	}
	return documents.MatchString(path) && info.ModTime().After(e.lastWork.Add(reportingTime))
}

// isWrittenInPlace reports whether the job writes a file without package durable, so that no ledger
// has it.
func (e Edits) isWrittenInPlace(path string) bool {
	name := "/" + filepath.ToSlash(strings.TrimPrefix(path, e.folder))
	return filepath.Base(path) == Failed || strings.Contains(name, "/"+Refining+"/")
}
