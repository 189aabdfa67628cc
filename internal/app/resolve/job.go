package resolve

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/paretopress/paretopress/bank"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/kernel"
	"github.com/paretopress/paretopress/search"
)

// BuildJob completes a request into the job of a run. It makes paths absolute, downloads a model of
// the Hugging Face hub, and pins its revision to a commit. A run that is resumed needs its texts
// and its questions no more.
func (rs *Resolver) BuildJob(ctx context.Context, r RunRequest) (jobs.Run, error) {
	job, err := rs.withDefaults(r)
	if err != nil {
		return job, err
	}
	if err := job.Validate(); err != nil {
		return job, fault.AsUsage(err)
	}
	if search.IsOwn(job.Method) && !slices.Contains(search.Registered(), job.Method) {
		return job, fault.BadSetting("method", "this program has no search method %s; a Go program can add one with search.Register", job.Method)
	}
	if err = AbsoluteJob(&job, !r.Resume); err != nil {
		return job, err
	}
	// Other levels under the same names make another job.
	if job.Imports, err = bank.PinImports(job.Bank, job.Imports); err != nil {
		return job, fault.BadSetting("import", "%w", err)
	}
	if err = rs.fetchModels(ctx, &job.Model, &job.Teacher); err != nil { // late: it may take long
		return job, err
	}
	if !slices.Contains(r.given, "seq-len") {
		if job.SeqLen, err = rs.Within(ctx, job.Model, job.SeqLen); err != nil {
			return job, err
		}
	}
	if err := rs.pruneModel(ctx, &job, !slices.Contains(r.given, "text")); err != nil {
		return job, err
	}
	if job.Teacher, err = rs.settleTeacher(ctx, job.Model, job.Teacher); err != nil {
		return job, err
	}
	if err := rs.settleDevice(ctx, &job, r.Where); err != nil {
		return job, err
	}
	return job, rs.preferCard(ctx, &job, slices.Contains(r.given, "numerics"))
}

// withDefaults returns the job of a request with the defaults that need no model.
func (rs *Resolver) withDefaults(r RunRequest) (jobs.Run, error) {
	job, err := r.Checked(rs.Catalog.Home())
	if err != nil {
		return job, err
	}
	job.Memory, job.KnownAs = sameSize(job.Memory), "" // the file of a run that has moved names another's
	if !job.NamesPrunedCopy() {
		job.PrunedFrom = ""
	}
	job = job.Unpruned()
	if r.Files {
		job.SetFiles(r.given)
	}
	job.SetNew(rs.FastByDefault())
	job.Bank, err = rs.BankFolder(job.Bank)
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

// Within returns a default number of tokens a window, or the model's context if that is shorter.
func (rs *Resolver) Within(ctx context.Context, ref string, seqLen int) (int, error) {
	if ref == jobs.Builtin {
		return seqLen, nil
	}
	ck, err := rs.OpenAny(ctx, ref)
	if u, ok := errors.AsType[*Undownloaded](err); ok {
		return u.Config.Within(seqLen), nil
	}
	if err != nil {
		return seqLen, err
	}
	return ck.Config().Within(seqLen), nil
}

// BankFolder returns the folder for banks that a job names, or the one in the data folder.
func (rs *Resolver) BankFolder(named string) (string, error) {
	if named != "" {
		return named, nil
	}
	return filepath.Join(rs.Catalog.Data, "banks"), rs.Catalog.NeedData()
}

// fetchModels downloads models of the Hugging Face hub and pins their revisions to commits. A dry
// run only pins them.
func (rs *Resolver) fetchModels(ctx context.Context, refs ...*string) error {
	for _, ref := range refs {
		pinned, _, err := rs.FetchModel(ctx, *ref)
		if u, ok := errors.AsType[*Undownloaded](err); ok {
			pinned, err = u.Ref.String(), nil
		}
		if err != nil {
			return err
		}
		*ref = pinned
	}
	return nil
}

// FastByDefault reports whether new jobs compute with bfloat16: the processors of other machines
// may not multiply such numbers.
func (rs *Resolver) FastByDefault() bool {
	named, _ := rs.Site.Shared()
	return kernel.HasBF16() && !named
}
