package results

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/report"
)

// ReadChecks returns how the files of a run answer, by the ids of their models, as far as they have
// been checked.
func ReadChecks(folder string) (map[string]report.Check, error) {
	return readByModel[report.Check](folder, jobdir.Checks)
}

// AddChecks stores how files of a run answer, by the ids of their models, and writes its report
// again.
func AddChecks(folder string, more map[string]report.Check) error {
	return addByModel(folder, jobdir.Checks, more)
}

// ForgetCheck removes the check of a model whose weights have changed.
func ForgetCheck(folder, id string) error {
	all, _ := ReadChecks(folder) // a damaged file shows none
	if _, ok := all[id]; !ok {
		return nil
	}
	delete(all, id)
	return storeByModel(folder, jobdir.Checks, all)
}

// ReadTimings returns how fast the files of a run have run, by the ids of their models, as far as
// they have been timed.
func ReadTimings(folder string) (map[string]report.Timing, error) {
	return readByModel[report.Timing](folder, jobdir.Timings)
}

// AddTiming stores how fast a GGUF file of a run has run, puts that on the file's card, and writes
// the run's report again.
func AddTiming(folder string, file front.File, t report.Timing) error {
	speed := objective.Times{Decode: int64(1e9 / t.Speed)}.Speed()
	return errors.Join(addByModel(folder, jobdir.Timings, map[string]report.Timing{file.ID: t}),
		writer.NoteSpeed(filepath.Join(folder, file.Path), speed+" tokens per second in llama.cpp "+t.Where()+"."))
}

// readByModel reads a file of a run with what a runtime has shown of its models. It may be missing.
func readByModel[T any](folder, name string) (map[string]T, error) {
	all := map[string]T{}
	if err := durable.ReadJSON(filepath.Join(folder, name), &all); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return all, nil
}

func addByModel[T any](folder, name string, more map[string]T) error {
	all, err := readByModel[T](folder, name)
	if err != nil {
		return err
	}
	maps.Copy(all, more)
	return storeByModel(folder, name, all)
}

// storeByModel writes such a file, and the report that shows it.
func storeByModel[T any](folder, name string, all map[string]T) error {
	if err := durable.Write(filepath.Join(folder, name), durable.EncodeJSON(all)); err != nil {
		return err
	}
	p, err := ReadPage(folder)
	if err != nil {
		return err
	}
	return writePage(folder, p)
}
