package catalog

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/hidden"
	"github.com/paretopress/paretopress/internal/jobdir"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model/gguf"
)

// baseModelPath returns where a finished training keeps its model once that is replaced, or "" if
// the need is not such a model. A delta is useless with any other model, and cannot be made again.
func (n Need) baseModelPath() string {
	info, err := os.Stat(n.Path)
	_, _, _, isPart := gguf.ParsePartName(filepath.Base(n.Path))
	switch {
	case n.Kind != Training || n.What != "model" || err != nil || isPart:
		return ""
	case info.IsDir():
		return filepath.Join(n.Folder, jobdir.BaseModel)
	}
	return filepath.Join(n.Folder, jobdir.BaseModel+".gguf")
}

// BaseModelOf returns the copy that the training in a directory has kept of the model at path. It
// returns "" if the training had another model, or if that was never replaced.
func BaseModelOf(folder, path string) string {
	job, err := jobs.ReadTraining(folder)
	if err != nil || !sameDir(job.Model, path) {
		return ""
	}
	for _, name := range []string{jobdir.BaseModel, jobdir.BaseModel + ".gguf"} {
		if kept := filepath.Join(folder, name); Exists(kept) {
			return kept
		}
	}
	return ""
}

// keepModel gives a GGUF file, or the files of a checkpoint, a second path that survives when the
// first is replaced.
func keepModel(from, to string) error {
	stage, discard, err := durable.Stage(to)
	if err != nil {
		return err
	}
	defer discard()
	staged := filepath.Join(stage, filepath.Base(to))
	entries, err := hidden.ReadDir(from)
	if errors.Is(err, hidden.ErrNotDir) {
		err = durable.LinkOrCopy(from, staged)
	} else if err == nil {
		err = os.Mkdir(staged, 0o755)
	}
	for _, e := range entries {
		if err == nil && !e.IsDir() {
			err = durable.LinkOrCopy(filepath.Join(from, e.Name()), filepath.Join(staged, e.Name()))
		}
	}
	if err != nil {
		return err
	}
	return durable.Rename(staged, to)
}
