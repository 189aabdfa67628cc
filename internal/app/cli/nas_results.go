package cli

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/taskfront"
	"github.com/paretopress/paretopress/internal/taskjob"
)

// findTask finds the nas job with examples that an ID or a directory names.
func (s *session) findTask(name string) (at catalog.Location, ok bool) {
	_, folder, err := s.catalog.Complete(name)
	if err != nil || !taskjob.IsAt(folder) {
		return at, false
	}
	id, err := jobs.ReadID(folder)
	return catalog.Location{ID: id, Folder: folder, Exists: true}, err == nil
}

func readTaskResult(at catalog.Location) (taskfront.Result, error) {
	result, err := taskfront.Read(at.Folder)
	if errors.Is(err, fs.ErrNotExist) {
		err = fault.Usage("%s has not scored a file yet; see: paretopress jobs show %[1]s", at.ID)
	}
	return result, err
}

// taskFront is the command front for a job with examples.
func (s *session) taskFront(at catalog.Location, asCSV bool) error {
	if !asCSV {
		return s.printer.PrintTask(at, nil, 0)
	}
	result, err := readTaskResult(at)
	if err != nil {
		return err
	}
	return writeTaskCSV(s.Stdout, result)
}

// taskReport is the command report for a job with examples.
func (s *session) taskReport(at catalog.Location, to reportFiles, point string) error {
	if to.layers != "" || point != "" {
		return fault.Usage("--map and --point do not apply to a search with examples; leave them out")
	}
	result, err := readTaskResult(at)
	if err != nil {
		return err
	}
	if to == (reportFiles{}) {
		to.html = at.Folder
	}
	table := func(w io.Writer) error { return writeTaskCSV(w, result) }
	files, err := writeOutputs(to.outputs(reportWriters{page: result.WriteHTML, table: table, plot: result.WritePlot})...)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string][]string{"files": files})
	}
	s.Printf("%s\n", strings.Join(files, "\n"))
	return nil
}

func writeTaskCSV(w io.Writer, result taskfront.Result) error {
	rows := [][]string{strings.Fields("file bytes parameters layers validation test test_low test_high milliseconds front selected")}
	for _, f := range result.Files {
		milliseconds := ""
		if f.Latency != nil {
			milliseconds = fmt.Sprint(f.Latency.Milliseconds)
		}
		values := []any{
			f.Name, f.Bytes, f.Parameters, f.Layers, f.Validation.Value, f.Test.Value, f.Test.Low, f.Test.High,
			milliseconds, f.OnFront, f.Name == result.Selected,
		}
		var row []string
		for _, value := range values {
			row = append(row, fmt.Sprint(value))
		}
		rows = append(rows, row)
	}
	return csv.NewWriter(w).WriteAll(rows)
}
