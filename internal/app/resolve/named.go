package resolve

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker"
	"github.com/paretopress/paretopress/evalworker/writer"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/internal/outfile"
)

// takeNamed turns an --out that names a GGUF file into r.named: the run then lives in the data
// folder, and keeps a copy of its file at that path. A folder of such a name stays a folder. If no
// job is given, the run to resume is the last one that was started with this path.
func (rs *Resolver) takeNamed(r *RunRequest) (err error) {
	if info, err := os.Stat(r.Out); !strings.EqualFold(filepath.Ext(r.Out), ".gguf") || err == nil && info.IsDir() {
		return nil
	}
	if r.Away {
		return fault.BadSetting("out", "a submitted job writes no file on this machine; omit --out, "+
			"and fetch the file with: paretopress export ID best --out %s", jobs.ShellWord(r.Out))
	}
	if r.named, err = filepath.Abs(r.Out); err != nil {
		return err
	}
	if r.Out = ""; r.namesJob() || !r.Resume {
		return nil
	}
	if r.Out, err = rs.Catalog.Writer(r.named); err == nil && r.Out == "" {
		return fault.BadSetting("resume", "no run in %s writes %s; paretopress jobs lists those that can be resumed", rs.Catalog.RunsDir(), r.named)
	}
	return err
}

// checkNamed returns an error if a job cannot end with its file at the named path.
func checkNamed(named string, job jobs.Run) error {
	if named == "" {
		return nil
	}
	paths := namedPaths(named, job)
	if job.Deployable != jobs.DeployableGGUF || len(paths) == 0 {
		return fault.BadSetting("out", "%s is the name of a GGUF file, but this job does not write one: "+
			"add --size, or name a directory and then use paretopress export", named)
	}
	for _, path := range paths {
		if durable.Covers(path, job.Model, job.Teacher) != "" {
			return fault.BadSetting("out", "%s is the run's input model; choose another name", path)
		}
		if err := cmp.Or(evalworker.CheckNamed(path), writer.CheckBeside(path, job.HealMethod == "lora")); err != nil {
			return fault.BadSetting("out", "%w", catalog.Taken(err))
		}
		if err := outfile.Check(path); err != nil { // hours before the file is written there
			return fault.BadSetting("out", "%w; choose another path", err)
		}
	}
	return nil
}

// ClaimOut keeps other jobs from the paths of the run's GGUF files until release is called. It
// returns a usage error if another job is writing one of them.
func (p RunPlan) ClaimOut() (release func(), err error) {
	var claims []func()
	release = func() {
		for _, end := range claims {
			end()
		}
	}
	if p.named == "" {
		return release, nil
	}
	for _, path := range namedPaths(p.named, p.Job) {
		end, err := outfile.Claim(path, p.ID, p.Folder)
		switch {
		case err == nil:
			claims = append(claims, end)
		case !p.requested && !errors.Is(err, outfile.ErrTaken): // The disk may be back before the run ends.
		default:
			release()
			return nil, fault.BadSetting("out", "%w", err)
		}
	}
	return release, nil
}

// Write writes the job of a new run into its folder.
func (p RunPlan) Write() error {
	return errors.Join(p.Job.Write(p.Folder), p.takeName())
}

// Update notes in the folder of a run that has begun where its models are now, the time for its
// command and the path for its GGUF file. A run that is resumed without one keeps its own.
func (p RunPlan) Update() error {
	if err := cmp.Or(p.noteModels(), p.Job.NoteFitnessLimit(p.Folder)); err != nil || !p.requested {
		return err
	}
	return p.takeName()
}

// takeName notes the path for the run's GGUF file, and takes it from the runs that had it: resumed,
// they would put their older files back.
func (p RunPlan) takeName() (err error) {
	for _, folder := range p.replaces {
		err = errors.Join(err, evalworker.SetNamed(folder, ""))
	}
	return errors.Join(err, evalworker.SetNamed(p.Folder, p.named))
}

// replacedBy returns the folders of the other runs that keep a file where a run is to have one.
func (rs *Resolver) replacedBy(p RunPlan) []string {
	if p.named == "" {
		return nil
	}
	own := namedPaths(p.named, p.Job)
	_, folders, _ := rs.Catalog.ListRuns() // a run does not fail for the sake of others
	return slices.DeleteFunc(folders, func(folder string) bool {
		named := evalworker.Named(folder)
		if named == "" || folder == p.Folder {
			return true
		}
		job, err := jobs.ReadRun(folder)
		return err != nil || !slices.ContainsFunc(namedPaths(named, job), func(path string) bool { return slices.Contains(own, path) })
	})
}

// namedPaths returns where the files of a job go if its user has named a path.
func namedPaths(named string, job jobs.Run) (paths []string) {
	files := job.Files()
	for _, f := range files {
		paths = append(paths, evalworker.NamedPath(named, f.Size, len(files)))
	}
	return paths
}
