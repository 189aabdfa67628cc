package resolve

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"go.temporal.io/sdk/client"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/evaluator"
	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/model"
	"github.com/paretopress/paretopress/search"
	"github.com/paretopress/paretopress/workflows"
	"github.com/paretopress/paretopress/workflows/payload"
)

// Plan is a job that is about to be started or resumed.
type Plan[J Job] struct {
	catalog.Location
	Job J
}

// RunPlan is a run that is about to be started or resumed. Its job has the budget and the time in
// force.
type RunPlan struct {
	Plan[jobs.Run]
	Size      string          // the request's sizes in its order, as the run has them
	Searched  inputs.Searched // of a new run, once it has been checked
	Resume    bool            // it goes on where it stood
	Quick     bool            // it ends with its first answer
	Force     bool            // as in its request, and so are the next two
	Check     bool
	named     string
	requested bool     // the request has decided named, which otherwise comes from the run directory
	replaces  []string // folders of the runs that have written to that path so far

	Relimited bool // its [jobs.Limits] are not those that the run had
	moved     bool // its models are at other places than its folder says
	verified  bool // it is done, and its files have just been compared with their checksums
}

// PlanAt returns the plan of the job in a folder, as it began. read is such as [jobs.ReadRun].
func PlanAt[J Job](id, folder string, read func(folder string) (J, error)) (Plan[J], error) {
	job, err := read(folder)
	return Plan[J]{catalog.Location{ID: id, Folder: folder, Exists: true}, job}, err
}

var runShape = shape[jobs.Run]{catalog.Run, catalog.ReadNamedRun, jobs.Run.Key, inputs.Renewed}

// Input returns the input of the run's workflow, as far as the plan says it.
func (p RunPlan) Input() payload.RunInput {
	in := evalworker.RunInput(p.Folder, p.ID, p.Job)
	in.Quick, in.Check, in.Timed = p.Quick, p.Check, p.Job.OnDevice()
	return in
}

// NoteLimits notes in the run's folder how far it is to go now.
func (p RunPlan) NoteLimits() error {
	if err := catalog.NoteQuick(p.Folder, p.Quick); err != nil || !p.Relimited {
		return err
	}
	return jobs.Limit(p.Folder, p.Job.Limits())
}

// Start starts the run's workflow or attaches to it.
func (p RunPlan) Start(ctx context.Context, c client.Client, in payload.RunInput) error {
	start := workflows.Start
	if p.Relimited {
		start = workflows.StartAnew
	}
	err := p.NoteLimits()
	if err == nil {
		_, err = start(ctx, c, in)
	}
	return err
}

// PlanRun completes a request whose size is settled into the plan of a run, and checks a new one
// against its model.
func (rs *Resolver) PlanRun(ctx context.Context, r RunRequest) (p RunPlan, err error) {
	if p, err = rs.planWithStoredSize(ctx, r); err != nil {
		return p, r.AsTyped(err)
	}
	p.Force, p.Check, p.named = r.Force, !r.NoCheck, r.named
	p.replaces = rs.replacedBy(p)
	p.requested = r.named != "" || !p.Resume || r.OwnOut
	if !p.requested {
		p.named = evalworker.OwnedName(p.Folder)
	}
	if p.Quick = r.IsQuick(); p.Resume && r.Quick == nil && !p.Relimited {
		p.Quick = catalog.BegunQuick(p.Folder)
	}
	if err := cmp.Or(checkNamed(r.named, p.Job), rs.checkMachine(p)); err != nil {
		return p, err
	}
	if err := rs.checkReplaced(p, r.Dry); err != nil || r.Dry && rs.Ahead != nil {
		return p, err
	}
	if err := MissingModel(p.Job); err != nil || p.Exists {
		return p, err
	}
	p.Searched, err = rs.SpaceOf(ctx, p.Job)
	return p, r.AsTyped(err)
}

// SpaceOf checks a job against its model, and returns its space.
func (rs *Resolver) SpaceOf(ctx context.Context, job jobs.Run) (inputs.Searched, error) {
	ck, err := rs.OpenAny(ctx, job.Model)
	if err != nil {
		return inputs.Searched{}, err
	}
	searched, err := inputs.Search(ck, job)
	if err == nil {
		err = fault.Mark(fault.ErrJob, cmp.Or(rs.checkTeacher(ctx, job, ck), ck.Check()))
	}
	if setting := (*fault.SettingError)(nil); errors.Is(err, search.ErrUnreachable) || errors.As(err, &setting) && (setting.Key == "types" || setting.Key == "deployable") {
		err = fault.AsUsage(err)
	}
	return searched, err
}

// checkTeacher returns an error if a job names a teacher that cannot judge its model.
func (rs *Resolver) checkTeacher(ctx context.Context, job jobs.Run, ck *model.Checkpoint) error {
	if job.Teacher == "" {
		return nil
	}
	teacher, err := rs.OpenAny(ctx, job.Teacher)
	if _, ok := errors.AsType[*Undownloaded](err); ok {
		return nil
	}
	if err == nil {
		err = evaluator.CanTeach(teacher, ck)
	}
	if err != nil {
		return fault.Setting("teacher", "%w", err)
	}
	return nil
}

// planNamed derives the run's id and folder from the job and checks what the folder holds.
func (rs *Resolver) planNamed(ctx context.Context, r RunRequest) (p RunPlan, err error) {
	job, err := rs.BuildJob(ctx, r)
	if err != nil {
		return p, err
	}
	name := RunName(job)
	if job, err = rs.asBegun(name, job, r.Out); err != nil {
		return p, err
	}
	p.Plan, err = runShape.place(rs, name, job, r.Where, job.Model, job.Teacher)
	if err == nil && !p.Exists {
		err = catalog.Taken(checkFiles(p.Folder, p.Job))
	}
	if p.Resume = r.Resume; !r.Resume || errors.Is(err, fault.ErrChanged) {
		return p, err
	}
	if err == nil {
		p.Job, err = p.Job.Limited(p.Folder)
		return p, err
	}
	folder, e := rs.findAlike(ctx, p.Job)
	if e != nil || folder == "" {
		return RunPlan{}, cmp.Or(e, err)
	}
	r.Job = jobs.Run{Budget: r.Job.Budget, Time: r.Job.Time, Refine: r.Job.Refine, Workers: r.Job.Workers, FitnessLimit: r.Job.FitnessLimit}
	limits := changeableKeys(jobs.RefineAuto, r.Job)
	r.Out, r.given = folder, slices.DeleteFunc(slices.Clone(r.Typed), func(key string) bool { return !slices.Contains(limits, key) })
	if p, err = rs.planResume(ctx, r.Request); gone(p.Job.Model) || gone(p.Job.Teacher) {
		p.Job, p.moved = p.Job.At(job.Model, job.Teacher), true
	}
	return p, err
}

// asBegun returns the job as an earlier version has begun it, in the folder out or in the data
// folder, or else the job itself.
func (rs *Resolver) asBegun(name string, job jobs.Run, out string) (jobs.Run, error) {
	for _, was := range job.Earlier() {
		key, err := was.Key()
		if err != nil {
			return job, err
		}
		_, folder, err := rs.Catalog.Known(name, key)
		if old, e := catalog.RunKey(cmp.Or(out, folder)); cmp.Or(out, folder) != "" && e == nil && string(old) == string(key) {
			return was, nil
		}
		if err != nil {
			return job, err
		}
	}
	return job, nil
}

// RunName returns what the id of a run begins with.
func RunName(job jobs.Run) string {
	if aim := cmp.Or(job.Target, job.Memory); aim != "" {
		return job.Name + "-" + aim
	}
	return job.Name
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
				return fault.Usage("%s is where the run would write its file: move it, or give another directory with --out", path)
			}
		}
	}
	return nil
}

// Begin reports whether a run has what is asked of it already. If not, it checks that the run can
// be done here, and says what a new one will take.
func (rs *Resolver) Begin(ctx context.Context, p *RunPlan) (done bool, err error) {
	rs.before = nil
	if p.Exists {
		if err := evalworker.VerifyFiles(p.Folder); err != nil {
			return false, err
		}
		defer func() { p.verified = done }()
		switch at, err := catalog.ReachedBy(p.Folder); {
		case err != nil:
			return false, err
		case at == catalog.ReachedStop && !p.Resume:
			rs.Say("this job was stopped before it finished; continue it with: %s%s", catalog.Run.ResumeCommand(p.Folder), rs.Catalog.DataFlag())
			return true, nil
		case at == catalog.ReachedEnd && !p.Relimited && (!p.Resume || catalog.StopReason(p.Folder) == ""): // or its check is left
			rs.Say("this job has already finished; these are its results (use a different --seed to search again)")
			return true, nil
		case p.Quick && !p.Resume && catalog.HasFirstFiles(p.Folder):
			return true, nil
		case p.Quick && at == catalog.ReachedQuick: // but a file was taken away
			p.Resume = true
		}
	}
	if err := rs.leaveRoom(ctx, p.Job); err != nil || p.Exists {
		return false, err
	}
	return false, rs.announce(ctx, *p)
}
