package cli

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/report"
	"github.com/paretopress/paretopress/search"
)

// fileIn returns the path of a file that a flag names: path or, if that is a folder or ends with a
// slash, the file name in it.
func fileIn(path, name string) string {
	if path == "" {
		return ""
	}
	info, err := os.Stat(path)
	if err == nil && info.IsDir() || os.IsPathSeparator(path[len(path)-1]) {
		return filepath.Join(path, name)
	}
	return path
}

// checkForced returns an error if --force would replace something that an unfinished job needs. In
// a directory, that flag replaces only the model.
func (s *session) checkForced(force bool, paths ...string) error {
	if !force {
		return nil
	}
	var replaced []string
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			path = filepath.Join(path, "config.json")
		}
		replaced = append(replaced, path)
	}
	return s.catalog.CheckReplace("", replaced...)
}

// checkFigure returns an error if a flag names a figure in no known format.
func checkFigure(flag, name string) error {
	if _, err := report.FormatOf(name); name != "" && err != nil {
		return fault.BadSetting(flag, "%w", err)
	}
	return nil
}

// outFile is a file that a flag asks for, unless its name is empty.
type outFile struct {
	flag, name string
	write      func(io.Writer) error
}

// writeOutputs writes files by [writeReport] and returns their names. One that fails does not keep
// the others from being written.
func writeOutputs(all ...outFile) (names []string, failed error) {
	for _, o := range all {
		if o.name == "" {
			continue
		}
		var b bytes.Buffer
		err := o.write(&b)
		if err == nil {
			err = writeReport(o.flag, o.name, b.Bytes())
		}
		names, failed = append(names, o.name), cmp.Or(failed, err)
	}
	return names, failed
}

// writeReport writes a page, a plot or a table to the path that a flag names. It replaces only what
// this program wrote before.
func writeReport(flag, path string, data []byte) error {
	if err := checkReplaces(flag, path, data); err != nil {
		return err
	}
	return durable.Write(path, data)
}

// checkOutputs returns the error that [writeOutputs] would give for a file that it may not replace.
// The outputs need not have their final content yet.
func checkOutputs(all []outFile) error {
	for _, o := range all {
		if o.name == "" {
			continue
		}
		var b bytes.Buffer
		if err := o.write(&b); err != nil {
			return err
		}
		if err := checkReplaces(o.flag, o.name, b.Bytes()); err != nil {
			return err
		}
	}
	return nil
}

// checkReplaces returns an error if path holds anything but an earlier file of the kind of data.
func checkReplaces(flag, path string, data []byte) error {
	old, err := readHead(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fault.Usage("%s: %w", flag, err)
	case len(old) > 0 && !replaces(data, old):
		return fault.Usage("%s: %s is not a file that this command wrote: choose another name, or remove it first", flag, path)
	}
	return nil
}

// readHead returns the first bytes of a file.
func readHead(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, 4096))
}

// reportTitle ends the title of every page that package report writes.
const reportTitle = "paretopress</title>"

// headBytes are as many as tell plots and tables of ours from others: the columns of a table, the
// size of a picture, or the program that made it.
const headBytes = 33

// replaces reports whether a file that begins with old is an earlier one of the kind of data.
func replaces(data, old []byte) bool {
	if page := data[:min(len(data), 4096)]; bytes.Contains(page, []byte(reportTitle)) {
		return bytes.Contains(old, []byte(reportTitle))
	}
	if report.IsPNGFigure(data[:min(len(data), 4096)]) { // whose height depends on what it shows
		return report.IsPNGFigure(old)
	}
	return bytes.HasPrefix(old, data[:min(len(data), headBytes)])
}

// exportName returns the name, without its extension, of a file that is exported to a folder. It
// joins the model's name with the name of a point of a front or of a file of levels.
func exportName(model, what string) string {
	name := strings.TrimSuffix(model, ".gguf")
	if what = strings.TrimPrefix(what, search.TargetSize+"="); what != "" {
		name += "-" + what
	}
	return name
}
