package cli

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// plan is a run that is about to be started or resumed.
type plan struct {
	jobLocation
	job   jobs.Run      // with the budget and the time in force
	space *search.Space // of a new run, once it has been checked

	relimited bool // they are not those that the run had
	moved     bool // its models are at other places than its folder says
}

// start starts the run's workflow or attaches to it.
func (p plan) start(ctx context.Context, b *backend, in payload.RunInput) error {
	start := workflows.Start
	if p.relimited {
		if err := jobs.Limit(p.folder, p.job.Budget, p.job.Time); err != nil {
			return err
		}
		start = workflows.StartAnew
	}
	_, err := start(ctx, b.client, in)
	return err
}

// anyChanged reports whether any of the named flags was given.
func anyChanged(flags *pflag.FlagSet, names ...string) bool {
	return slices.ContainsFunc(names, flags.Changed)
}

// planRun derives the run's id and folder from the job and checks what the folder holds.
func (s *session) planRun(ctx context.Context, flags *pflag.FlagSet, rf runFlags) (plan, error) {
	rf.files = rf.file == ""
	job, err := s.buildJob(ctx, flags, rf)
	if err != nil {
		return plan{}, err
	}
	name := runName(job)
	if job, err = s.asBegun(name, job, rf.out); err != nil {
		return plan{}, err
	}
	if job, err = renew(s, runKind, name, job, rf, jobs.Run.Key, runKey, inputs.Renewed); err != nil {
		return plan{}, err
	}
	key, err := job.Key()
	if err != nil {
		return plan{}, err
	}
	at, err := s.locate(runKind, name, key, rf, runKey, job.Model, job.Teacher)
	if err == nil && !at.exists {
		err = checkFiles(at.folder, job)
	}
	if !rf.resume {
		return plan{jobLocation: at, job: job}, err
	}
	if err != nil {
		folder, e := s.findAlike(ctx, job)
		if e != nil {
			return plan{}, e
		}
		if folder == "" {
			return plan{}, err
		}
		limits, err := pick(flags, limitFlags...)
		if err != nil {
			return plan{}, err
		}
		p, err := s.planResume(ctx, limits, "", folder)
		if gone(p.job.Model) || gone(p.job.Teacher) {
			p.job, p.moved = p.job.At(job.Model, job.Teacher), true
		}
		return p, err
	}
	job, err = job.Limited(at.folder)
	return plan{jobLocation: at, job: job}, err
}

// asBegun returns the job as an earlier version has begun it, in the folder out or in the data
// folder, or else the job itself.
func (s *session) asBegun(name string, job jobs.Run, out string) (jobs.Run, error) {
	for _, was := range job.Earlier() {
		key, err := was.Key()
		if err != nil {
			return job, err
		}
		_, folder, err := s.known(name, key)
		if old, e := runKey(cmp.Or(out, folder)); cmp.Or(out, folder) != "" && e == nil && string(old) == string(key) {
			return was, nil
		}
		if err != nil {
			return job, err
		}
	}
	return job, nil
}

// runName returns what the id of a run begins with.
func runName(job jobs.Run) string {
	if aim := cmp.Or(job.Target, job.Memory); aim != "" {
		return job.Name + "-" + aim
	}
	return job.Name
}

// targetOf returns what lists of jobs say that a run is after.
func targetOf(job jobs.Run) string {
	switch {
	case job.Memory != "":
		return "memory=" + job.Memory
	case len(job.Sizes) > 1:
		return "size=" + strings.Join(job.Sizes, ",")
	}
	return job.Target
}

// runKey returns the key of the run in a folder.
func runKey(folder string) ([]byte, error) {
	old, err := jobs.ReadRun(folder)
	if err != nil {
		return nil, err
	}
	return old.Named(folder).Key()
}

// renew returns a job that is another one than the same command was before, if its model or its
// texts have changed since: the earlier results are stale. keyOf returns the key of a
// job, keyIn the key of the job in a folder, and renewed is such as [inputs.Renewed].
func renew[J any](s *session, kind jobKind, name string, job J, rf runFlags, keyOf func(J) ([]byte, error), keyIn func(folder string) ([]byte, error),
	renewed func(folder string, job J) (J, []string, error)) (J, error) {
	key, err := keyOf(job)
	if err != nil {
		return job, err
	}
	_, earlier, err := s.known(name, key)
	if err != nil {
		return job, err
	}
	for _, folder := range []string{rf.out, earlier} {
		if folder == "" {
			continue
		}
		if old, err := keyIn(folder); err != nil || string(old) != string(key) {
			continue
		}
		now, changed, err := renewed(folder, job)
		what := strings.Join(changed, " and ")
		switch {
		case err != nil:
			return job, err
		case what != "" && folder == rf.out && rf.resume:
			return job, jobs.ChangedSince(what, kind.name, folder)
		case what != "" && folder == rf.out:
			return job, usagef("--out: %s has changed since the %s in %s was started; take another folder, or remove that %[2]s: paretopress jobs rm %[4]s", what, kind.name, folder, jobs.ShellWord(folder))
		case what != "":
			if key, err = keyOf(now); err != nil {
				return job, err
			}
			if _, known, err := s.known(name, key); err != nil || known != "" {
				return now, err
			}
			s.say("changed since the %s in %s: %s; this is another one", kind.name, folder, what)
			return now, nil
		}
	}
	return job, nil
}

// checkFiles returns an error if a file that a new run will write is in its folder already, unless
// the same job wrote it before it was removed.
func checkFiles(folder string, job jobs.Run) error {
	for _, f := range job.Files() {
		if evalworker.WroteBefore(filepath.Join(folder, f.Name), job) {
			continue
		}
		for _, path := range []string{filepath.Join(folder, f.Name), filepath.Join(folder, f.Name) + ".md"} {
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
				return usagef("%s is where the run would write its file: move it, or give another folder with --out", path)
			}
		}
	}
	return nil
}
