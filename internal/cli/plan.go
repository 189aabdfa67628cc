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

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// planOf is a job that is about to be started or resumed.
type planOf[J anyJob] struct {
	jobLocation
	job J
}

// plan is a run that is about to be started or resumed. Its job has the budget and the time in
// force.
type plan struct {
	planOf[jobs.Run]
	space  *search.Space // of a new run, once it has been checked
	resume bool          // it goes on where it stood
	quick  bool          // it ends with its first answer

	relimited bool // the budget or the time is not the one that the run had
	moved     bool // its models are at other places than its folder says
}

// planAt returns the plan of the job in a folder, as it began. read is such as [jobs.ReadRun].
func planAt[J anyJob](id, folder string, read func(folder string) (J, error)) (planOf[J], error) {
	job, err := read(folder)
	return planOf[J]{jobLocation{id: id, folder: folder, exists: true}, job}, err
}

// shape is what the planning of a kind of job needs to know of it.
type shape[J anyJob] struct {
	kind jobKind
	read func(folder string) (J, error)
	// key returns a job without the settings that do not affect the result, so that equal work has
	// equal ids.
	key func(J) ([]byte, error)
	// renewed is such as [inputs.Renewed]; nil if changed inputs do not make another job.
	renewed func(folder string, job J) (J, []string, error)
}

var runShape = shape[jobs.Run]{runKind, readNamedRun, jobs.Run.Key, inputs.Renewed}

// keyIn returns the key of the job in a folder.
func (sh shape[J]) keyIn(folder string) ([]byte, error) {
	job, err := sh.read(folder)
	if err != nil {
		return nil, err
	}
	return sh.key(job)
}

// place derives the id and the folder of a job, and checks what the folder holds. models are those
// that the job reads. The plan has the job even with an error.
func (sh shape[J]) place(s *session, name string, job J, at where, models ...string) (p planOf[J], err error) {
	if p.job, err = sh.renew(s, name, job, at); err != nil {
		return p, err
	}
	key, err := sh.key(p.job)
	if err == nil {
		p.jobLocation, err = s.locate(sh.kind, name, key, at, sh.keyIn, models...)
	}
	return p, err
}

// begun returns the plan of the job that a request resumes by its folder or its id alone.
func (sh shape[J]) begun(s *session, r request[J]) (planOf[J], error) {
	more := r.typed
	if r.file {
		more = append(slices.Clip(more), "file")
	}
	if len(more) > 0 {
		return planOf[J]{}, fault.Usage("--resume --out takes the job from the folder; leave out --%s", strings.Join(more, ", --"))
	}
	return sh.find(s, r.out)
}

// find returns the plan of the job with an id or a folder.
func (sh shape[J]) find(s *session, name string) (planOf[J], error) {
	folder, err := s.findKind(name, sh.kind)
	if err != nil {
		return planOf[J]{}, err
	}
	id, err := jobs.ReadID(folder)
	if err != nil {
		return planOf[J]{}, err
	}
	return planAt(id, folder, sh.read)
}

// input returns the input of the run's workflow, as far as the plan says it.
func (p plan) input() payload.RunInput {
	in := evalworker.RunInput(p.folder, p.id, p.job)
	in.Quick = p.quick
	return in
}

// noteLimits notes in the run's folder how far it is to go now.
func (p plan) noteLimits() error {
	if err := noteQuick(p.folder, p.quick); err != nil || !p.relimited {
		return err
	}
	return jobs.Limit(p.folder, p.job.Budget, p.job.Time)
}

// start starts the run's workflow or attaches to it.
func (p plan) start(ctx context.Context, c client.Client, in payload.RunInput) error {
	start := workflows.Start
	if p.relimited {
		start = workflows.StartAnew
	}
	err := p.noteLimits()
	if err == nil {
		_, err = start(ctx, c, in)
	}
	return err
}

// planRun completes a request whose size is settled into the plan of a run, and checks a new one
// against its model.
func (s *session) planRun(ctx context.Context, r runRequest) (p plan, err error) {
	if p, err = s.planGiven(ctx, r); err != nil {
		return p, r.asTyped(err)
	}
	if p.quick = r.isQuick(); p.resume && r.quick == nil && !p.relimited {
		p.quick = begunQuick(p.folder)
	}
	if err := checkNamed(r.named, p.job); err != nil || r.dry && s.ahead != nil {
		return p, err
	}
	if err := missingModel(p.job); err != nil || p.exists {
		return p, err
	}
	p.space, err = s.spaceOf(ctx, p.job)
	return p, r.asTyped(err)
}

// spaceOf checks a job against its model, and returns its space.
func (s *session) spaceOf(ctx context.Context, job jobs.Run) (*search.Space, error) {
	ck, err := s.openAny(ctx, job.Model)
	if err != nil {
		return nil, err
	}
	searched, err := inputs.CheckOn(ck, job)
	if errors.Is(err, search.ErrUnreachable) {
		err = fault.AsUsage(err)
	}
	return searched, err
}

// planNamed derives the run's id and folder from the job and checks what the folder holds.
func (s *session) planNamed(ctx context.Context, r runRequest) (p plan, err error) {
	job, err := s.buildJob(ctx, r)
	if err != nil {
		return p, err
	}
	name := runName(job)
	if job, err = s.asBegun(name, job, r.out); err != nil {
		return p, err
	}
	p.planOf, err = runShape.place(s, name, job, r.where, job.Model, job.Teacher)
	if err == nil && !p.exists {
		err = checkFiles(p.folder, p.job)
	}
	if p.resume = r.resume; !r.resume || errors.Is(err, fault.ErrChanged) {
		return p, err
	}
	if err == nil {
		p.job, err = p.job.Limited(p.folder)
		return p, err
	}
	folder, e := s.findAlike(ctx, p.job)
	if e != nil || folder == "" {
		return plan{}, cmp.Or(e, err)
	}
	r.job = jobs.Run{Budget: r.job.Budget, Time: r.job.Time, Workers: r.job.Workers}
	r.out, r.given = folder, slices.DeleteFunc(slices.Clone(r.typed), func(key string) bool { return !slices.Contains(limitFlags, key) })
	if p, err = s.planResume(ctx, r.request); gone(p.job.Model) || gone(p.job.Teacher) {
		p.job, p.moved = p.job.At(job.Model, job.Teacher), true
	}
	return p, err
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

// readNamedRun returns the job of the run in a folder, with its models named as they were when it
// began.
func readNamedRun(folder string) (jobs.Run, error) {
	job, err := jobs.ReadRun(folder)
	return job.Named(folder), err
}

// runKey returns the key of the run in a folder.
func runKey(folder string) ([]byte, error) {
	job, err := readNamedRun(folder)
	if err != nil {
		return nil, err
	}
	return job.Key()
}

// renew returns a job that is another one than the same command was before, if its model or its
// texts have changed since: the earlier results are stale.
func (sh shape[J]) renew(s *session, name string, job J, at where) (J, error) {
	if sh.renewed == nil {
		return job, nil
	}
	key, err := sh.key(job)
	if err != nil {
		return job, err
	}
	_, earlier, err := s.known(name, key)
	if err != nil {
		return job, err
	}
	for _, folder := range []string{at.out, earlier} {
		if folder == "" {
			continue
		}
		if old, err := sh.keyIn(folder); err != nil || string(old) != string(key) {
			continue
		}
		now, changed, err := sh.renewed(folder, job)
		what := strings.Join(changed, " and ")
		switch {
		case err != nil:
			return job, err
		case what != "" && folder == at.out && at.resume:
			return job, jobs.ChangedSince(what, sh.kind.name, folder)
		case what != "" && folder == at.out:
			return job, fault.BadSetting("out", "%s has changed since the %s in %s was started; take another folder, or remove that %[2]s: paretopress jobs rm %[4]s", what, sh.kind.name, folder, jobs.ShellWord(folder))
		case what != "":
			if key, err = sh.key(now); err != nil {
				return job, err
			}
			if _, known, err := s.known(name, key); err != nil || known != "" {
				return now, err
			}
			s.say("changed since the %s in %s: %s; this is another one", sh.kind.name, folder, what)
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
				return fault.Usage("%s is where the run would write its file: move it, or give another folder with --out", path)
			}
		}
	}
	return nil
}
