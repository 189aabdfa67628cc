package resolve

import (
	"slices"
	"strings"

	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
)

// shape is what the planning of a kind of job needs to know of it.
type shape[J Job] struct {
	kind catalog.Kind
	read func(folder string) (J, error)
	// key returns a job without the settings that do not affect the result, so that equal work has
	// equal ids.
	key func(J) ([]byte, error)
	// renewed is such as [inputs.Renewed]; nil if changed inputs do not make another job.
	renewed func(folder string, job J) (J, []string, error)
}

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
func (sh shape[J]) place(rs *Resolver, name string, job J, at catalog.Where, models ...string) (p Plan[J], err error) {
	if p.Job, err = sh.renew(rs, name, job, at); err != nil {
		return p, err
	}
	key, err := sh.key(p.Job)
	if err == nil {
		p.Location, err = rs.Catalog.Locate(sh.kind, name, key, at, sh.keyIn, models...)
	}
	if p.Exists {
		rs.Catalog.Current = p.Location
	}
	return p, err
}

// begun returns the plan of the job that a request resumes by its folder or its id alone.
func (sh shape[J]) begun(rs *Resolver, r Request[J]) (Plan[J], error) {
	more := r.Typed
	if r.File {
		more = append(slices.Clip(more), "file")
	}
	if len(more) > 0 {
		return Plan[J]{}, fault.Usage("--resume --out reads the job's settings from its directory; omit --%s", strings.Join(more, ", --"))
	}
	return sh.find(rs, r.Out)
}

// find returns the plan of the job with an id or a folder.
func (sh shape[J]) find(rs *Resolver, name string) (Plan[J], error) {
	folder, err := rs.Catalog.FindKind(name, sh.kind)
	if err != nil {
		return Plan[J]{}, err
	}
	id, err := jobs.ReadID(folder)
	if err != nil {
		return Plan[J]{}, err
	}
	rs.Catalog.Current = catalog.Location{ID: id, Folder: folder, Exists: true}
	return PlanAt(id, folder, sh.read)
}

// renew returns a job that is another one than the same command was before, if its model or its
// texts have changed since: the earlier results are stale.
func (sh shape[J]) renew(rs *Resolver, name string, job J, at catalog.Where) (J, error) {
	if sh.renewed == nil {
		return job, nil
	}
	key, err := sh.key(job)
	if err != nil {
		return job, err
	}
	_, earlier, err := rs.Catalog.Known(name, key)
	if err != nil {
		return job, err
	}
	for _, folder := range []string{at.Out, earlier} {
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
		case what != "" && folder == at.Out && at.Resume:
			return job, jobs.ChangedSince(what, sh.kind.Name, folder)
		case what != "" && folder == at.Out:
			return job, fault.BadSetting("out", "%s has changed since the %s in %s was started; "+
				"choose another directory, or remove that %[2]s: paretopress jobs rm %[4]s", what, sh.kind.Name, folder, jobs.ShellWord(folder))
		case what != "":
			if key, err = sh.key(now); err != nil {
				return job, err
			}
			if _, known, err := rs.Catalog.Known(name, key); err != nil || known != "" {
				return now, err
			}
			rs.Say("changed since the %s in %s: %s; this is therefore a separate job", sh.kind.Name, folder, what)
			return now, nil
		}
	}
	return job, nil
}
