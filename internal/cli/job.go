package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	questions "github.com/paretopress/paretopress/evalworker/task"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// buildJob completes a request into the job of a run. It makes paths absolute, downloads a model of
// the Hugging Face hub, and pins its revision to a commit. A run that is resumed needs its texts
// and its questions no more.
func (s *session) buildJob(ctx context.Context, r runRequest) (jobs.Run, error) {
	job, err := s.withDefaults(r)
	if err != nil {
		return job, err
	}
	if err := job.Validate(); err != nil {
		return job, fault.AsUsage(err)
	}
	err = absoluteJob(&job, !r.resume)
	if err != nil {
		return job, err
	}
	if err = s.fetchModels(ctx, &job.Model, &job.Teacher); err != nil { // late: it may take long
		return job, err
	}
	if !slices.Contains(r.given, "seq-len") {
		if job.SeqLen, err = s.within(ctx, job.Model, job.SeqLen); err != nil {
			return job, err
		}
	}
	if err := s.settleDevice(ctx, &job, r.where); err != nil {
		return job, err
	}
	return job, s.preferCard(ctx, &job, slices.Contains(r.given, "numerics"))
}

// withDefaults returns the job of a request with the defaults that need no model.
func (s *session) withDefaults(r runRequest) (jobs.Run, error) {
	job, err := r.checked(s.home())
	if err != nil {
		return job, err
	}
	job.Memory, job.KnownAs = sameSize(job.Memory), "" // the file of a run that has moved names another's
	if r.files {
		job.SetFiles(r.given)
	}
	job.SetNew(s.fastByDefault())
	job.Bank, err = s.bankFolder(job.Bank)
	return job, err
}

// sameSize writes the unit of a size as 8GB has it, so that 8G and 8 gb are the same job.
func sameSize(size string) string {
	size = strings.Join(strings.Fields(size), "")
	number := strings.TrimRightFunc(size, unicode.IsLetter)
	switch unit := strings.TrimSuffix(strings.ToLower(size[len(number):]), "b"); unit {
	case "k":
		return number + "kB"
	case "m", "g", "t":
		return number + strings.ToUpper(unit) + "B"
	case "ki", "mi", "gi", "ti":
		return number + strings.ToUpper(unit[:1]) + "iB"
	}
	return size
}

// within returns a default number of tokens a window, or the model's context if that is shorter.
func (s *session) within(ctx context.Context, ref string, seqLen int) (int, error) {
	if ref == jobs.Builtin {
		return seqLen, nil
	}
	ck, err := s.openAny(ctx, ref)
	var u *undownloaded
	if errors.As(err, &u) {
		return u.config.Within(seqLen), nil
	}
	if err != nil {
		return seqLen, err
	}
	return ck.Config().Within(seqLen), nil
}

// bankFolder returns the folder for banks that a job names, or the one in the data folder.
func (s *session) bankFolder(named string) (string, error) {
	if named != "" {
		return named, nil
	}
	return filepath.Join(s.data, "banks"), s.needData()
}

// fetchModels downloads models of the Hugging Face hub and pins their revisions to commits. A dry
// run only pins them.
func (s *session) fetchModels(ctx context.Context, refs ...*string) error {
	for _, ref := range refs {
		pinned, _, err := s.fetchModel(ctx, *ref)
		var u *undownloaded
		if errors.As(err, &u) {
			pinned, err = u.Ref.String(), nil
		}
		if err != nil {
			return err
		}
		*ref = pinned
	}
	return nil
}

// pathFlag is the path that a setting gives.
type pathFlag struct {
	key    string
	path   *string
	exists bool // it must exist
}

// absoluteJob makes the paths of a run absolute. read says that its texts and its questions are yet
// to be read, and so must exist.
func absoluteJob(job *jobs.Run, read bool) error {
	return absolutePaths(pathFlag{"model", &job.Model, true}, pathFlag{"teacher", &job.Teacher, true}, pathFlag{"text", &job.Text, read},
		pathFlag{"held-out-text", &job.HeldOutText, read}, pathFlag{"task", &job.Task, read}, pathFlag{"imatrix", &job.Imatrix, read}, pathFlag{"bank", &job.Bank, false})
}

// absolutePaths makes paths absolute, except references to models that are no paths, which are for
// fetchModels.
func absolutePaths(paths ...pathFlag) (err error) {
	for _, p := range paths {
		isModel := p.key == "model" || p.key == "teacher"
		if *p.path == "" || isModel && (*p.path == jobs.Builtin || hub.IsRef(hub.Find(*p.path))) {
			continue
		}
		if _, err := os.Stat(*p.path); isModel && errors.Is(err, fs.ErrNotExist) {
			return fault.BadSetting(p.key, "%s", absent(*p.path))
		}
		parts := []string{*p.path}
		if p.key == "text" || p.key == "held-out-text" {
			parts = jobs.Texts(*p.path)
		}
		for i, part := range parts {
			if jobs.IsGeneralText(part) || p.key == "task" && questions.IsBuiltin(part) {
				continue
			}
			if parts[i], err = filepath.Abs(part); err != nil {
				return fault.BadSetting(p.key, "%w", err)
			}
			root := jobs.TextRoot(parts[i])
			_, err := os.Stat(root)
			if matches, _ := filepath.Glob(root); p.exists && err != nil && len(matches) == 0 {
				return fault.BadSetting(p.key, "%w", err)
			}
		}
		*p.path = strings.Join(parts, ",")
	}
	return nil
}
