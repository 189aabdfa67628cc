package cli

import (
	"path/filepath"
	"slices"

	"github.com/paretopress/paretopress/evalworker/front"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// checkedRun is a run whose files are checked.
type checkedRun struct {
	folder string
	job    jobs.Run
}

// original returns the model that the run's files are to be close to.
func (r checkedRun) original() string { return r.job.Original() }

// checkedRun returns the files that the arguments of check name, and their run if they name one or
// lie in its folder. Files of no run need a teacher.
func (s *session) checkedRun(args []string, teacher bool) (run *checkedRun, files []string, err error) {
	folder, notRun := s.catalog.FindRun(args[0])
	if notRun != nil {
		if files = args; teacher {
			return nil, files, nil
		}
		if folder, err = filepath.Abs(filepath.Dir(args[0])); err != nil {
			return nil, nil, err
		}
	} else if at := slices.IndexFunc(args[1:], func(arg string) bool { return !isModelFile(arg) }); at >= 0 {
		return nil, nil, fault.Usage("%s is not a GGUF file: check takes one run, followed by model files to compare; "+
			"pass prompts with --prompts", args[1+at])
	}
	job, err := jobs.ReadRun(folder)
	switch {
	case notRun == nil && err != nil:
		return nil, nil, err
	case notRun != nil && !catalog.Exists(args[0]) && filepath.Ext(args[0]) != ".gguf":
		return nil, nil, notRun
	case notRun != nil && err != nil:
		return nil, nil, fault.BadSetting("teacher", "name the original of %s, such as hf:owner/name or a 16-bit GGUF file", args[0])
	case notRun != nil:
		return &checkedRun{folder, job}, files, nil
	}
	f, err := front.Read(folder)
	if err != nil {
		return nil, nil, err
	}
	for _, file := range f.Files {
		files = append(files, filepath.Join(folder, file.Path))
	}
	if files = append(files, args[1:]...); len(files) == 0 {
		return nil, nil, fault.Usage("run %s writes no model file: export one of its models, then check that file with --teacher", args[0])
	}
	return &checkedRun{folder, job}, files, nil
}
