package resolve

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/app/catalog"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// changeableKeys returns the flags that may differ when a run is resumed as the job now. A run whose
// refine setting began as auto can be given a number of tokens, which overrules its trial.
func changeableKeys(refine string, now jobs.Run) []string {
	keys := []string{"budget", "time", "workers", "fitness-limit"}
	if refine == jobs.RefineAuto && now.ForcesRefinement() {
		keys = append(keys, "refine")
	}
	return keys
}

// planGiven is planNamed, but --resume begins a job that is named and has not begun: so one command
// does for every night.
func (rs *Resolver) planGiven(ctx context.Context, r RunRequest) (RunPlan, error) {
	if r.Resume && r.Out != "" {
		if !r.namesJob() || rs.Catalog.HasBegun(r.Out) {
			return rs.planResume(ctx, r.Request)
		}
		r.Resume = false
	}
	p, err := rs.planNamed(ctx, r)
	if !r.Resume || !r.namesJob() || !errors.Is(err, catalog.ErrNothingToResume) {
		return p, err
	}
	r.Resume = false
	return rs.planNamed(ctx, r)
}

// findAlike returns the folder of a run that differs from job in its [jobs.Limits] only, or
// in the names of models that are the same, or an empty string. A run of an earlier state of the
// job's files is none.
func (rs *Resolver) findAlike(ctx context.Context, job jobs.Run) (string, error) {
	var want []string
	for _, was := range append(job.Earlier(), job) {
		key, err := was.Key()
		if err != nil {
			return "", err
		}
		want = append(want, string(key))
	}
	_, folders, err := rs.Catalog.ListRuns()
	if err != nil {
		return "", nil // what cannot be listed is not resumed either
	}
	for _, folder := range folders {
		old, err := jobs.ReadRun(folder)
		if err != nil || !rs.Catalog.MayReuse(folder) {
			continue
		}
		like := old.Named(folder)
		like.Budget, like.Time, like.Model, like.Teacher = job.Budget, job.Time, job.Model, job.Teacher
		if slices.Contains(changeableKeys(old.Refine, job), "refine") {
			like.Refine = job.Refine
		}
		if key, err := like.Key(); err != nil || !slices.Contains(want, string(key)) {
			continue
		}
		if same, err := rs.sameModels(ctx, folder, old, job); err != nil {
			return "", err
		} else if !same {
			continue
		}
		now, changed, err := inputs.Renewed(folder, job)
		if err != nil || len(changed) == 0 {
			return folder, err
		}
		return rs.findAlike(ctx, now)
	}
	return "", nil
}

// planResume reads everything from the folder of an earlier run, except its [jobs.Limits] and
// the number of workers, which may be given again. Other settings, on the command line or in a
// job's file, must match the run's.
func (rs *Resolver) planResume(ctx context.Context, r Request[jobs.Run]) (p RunPlan, err error) {
	p.Resume = true
	if p.Plan, err = (shape[jobs.Run]{kind: catalog.Run, read: jobs.ReadRun}).find(rs, r.Out); err != nil {
		return p, err
	}
	limitKeys := changeableKeys(p.Job.Refine, r.Job)
	if err := rs.sameJob(ctx, &p, r, limitKeys); err != nil {
		return p, err
	}
	if p.Job, err = p.Job.Limited(p.Folder); err != nil {
		return p, err
	}
	was := p.Job
	for _, key := range limitKeys {
		if slices.Contains(r.given, key) {
			field, _ := fieldOf(&p.Job, key)
			given, _ := fieldOf(&r.Job, key)
			field.Set(given)
		}
	}
	p.Relimited = p.Job.Limits() != was.Limits()
	if err := p.Job.Named(p.Folder).Validate(); err != nil {
		return p, fault.AsUsage(err)
	}
	return p, inputs.CheckInputs(p.Folder, p.Job.Named(p.Folder))
}

// sameJob returns an error that names the given settings that are others than the run was begun
// with. Its models may have moved.
func (rs *Resolver) sameJob(ctx context.Context, p *RunPlan, r Request[jobs.Run], limitKeys []string) error {
	keys := slices.DeleteFunc(slices.Clone(r.given), func(key string) bool { return slices.Contains(limitKeys, key) })
	r.given = keys
	given, err := r.Checked(rs.Catalog.Home())
	if err != nil {
		return err
	}
	given.SetDefaults()
	given.PinImportsAs(p.Job)
	if err := AbsoluteJob(&given, false); err != nil {
		return err
	}
	if err := rs.settleModels(ctx, p, &given, keys); errors.Is(err, fault.ErrChanged) {
		return fmt.Errorf("%w: to start a new run, omit --out or choose another directory; "+
			"to continue that run with its original model, omit --model", err)
	} else if err != nil {
		return err
	}
	if given.Device == deviceHere && p.Job.OnDevice() { // with the times that it began with
		given.Device = p.Job.Device
	} else if t, err := namedDevice(given.Device); err == nil {
		given.Device = t.Line()
	}
	others, err := differences(p.Job.Named(p.Folder), given, keys, r.Where)
	if err != nil || len(others) == 0 {
		return err
	}
	hint := ""
	if slices.Contains(keys, "refine") && p.Job.ForcesRefinement() {
		hint = "; use --time to refine it on more text"
	}
	return catalog.Taken(fault.BadSetting("resume", "the run in %s was started with %s; omit the settings that differ to "+
		"continue it, or choose another directory%s", p.Folder, strings.Join(others, ", "), hint))
}

// differences names the settings with the given keys that are not the same in two jobs.
func differences(was, now jobs.Run, keys []string, at catalog.Where) (others []string, err error) {
	now.Model, now.Teacher = pinnedAs(was.Model, now.Model), pinnedAs(was.Teacher, now.Teacher)
	var values [2]map[string]any
	for i, job := range []jobs.Run{was, now} {
		data, err := yaml.Marshal(job)
		if err != nil {
			return nil, err
		}
		if err := yaml.Unmarshal(data, &values[i]); err != nil {
			return nil, err
		}
	}
	text := func(v any) string {
		if v == nil {
			return "none"
		}
		return strings.ReplaceAll(strings.Trim(fmt.Sprint(v), "[]"), " ", ",")
	}
	for _, key := range keys {
		if a, b := values[0][key], values[1][key]; key == "device" && was.OnDevice() && a != b { // a long line
			others = append(others, "timings that differ from those of --device")
		} else if !reflect.DeepEqual(a, b) {
			name, has := at.Alias(key, text(a))
			_, asked := at.Alias(key, text(b))
			others = append(others, fmt.Sprintf("--%s %s, not %s", name, has, asked))
		}
	}
	return others, nil
}

// pinnedAs returns the reference to a model as it was pinned when a run began, if it names the same
// model of the hub and no other commit: a branch may have moved on.
func pinnedAs(was, now string) string {
	a, errA := hub.Parse(was)
	b, errB := hub.Parse(hub.Find(now))
	if errA == nil && errB == nil && a.Owner == b.Owner && a.Name == b.Name && a.File == b.File && !b.Pinned() {
		return was
	}
	return now
}
