package cli

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/evalworker/inputs"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/hub"
	"github.com/paretopress/paretopress/internal/jobs"
)

// limitFlags are the flags of a job that may be others when it is resumed.
var limitFlags = []string{"budget", "time", "workers"}

// planGiven is planNamed, but --resume begins a job that is named and has not begun: so one command
// does for every night.
func (s *session) planGiven(ctx context.Context, r runRequest) (plan, error) {
	if r.resume && r.out != "" {
		if !r.namesJob() || s.hasBegun(r.out) {
			return s.planResume(ctx, r.request)
		}
		r.resume = false
	}
	p, err := s.planNamed(ctx, r)
	if !r.resume || !r.namesJob() || !errors.Is(err, errNothingToResume) {
		return p, err
	}
	r.resume = false
	return s.planNamed(ctx, r)
}

// hasBegun reports whether a folder, or an id, names a run that has begun.
func (s *session) hasBegun(run string) bool {
	folder, err := s.findKind(run, runKind)
	if err != nil {
		return false
	}
	begun, err := runKind.begun(folder)
	return begun && err == nil
}

// findAlike returns the folder of a run that differs from job in its budget and its time only, or
// in the names of models that are the same, or an empty string. A run of an earlier state of the
// job's files is none.
func (s *session) findAlike(ctx context.Context, job jobs.Run) (string, error) {
	var want []string
	for _, was := range append(job.Earlier(), job) {
		key, err := was.Key()
		if err != nil {
			return "", err
		}
		want = append(want, string(key))
	}
	_, folders, err := s.listRuns()
	if err != nil {
		return "", nil // what cannot be listed is not resumed either
	}
	for _, folder := range folders {
		old, err := jobs.ReadRun(folder)
		if err != nil {
			continue
		}
		like := old.Named(folder)
		like.Budget, like.Time, like.Model, like.Teacher = job.Budget, job.Time, job.Model, job.Teacher
		if key, err := like.Key(); err != nil || !slices.Contains(want, string(key)) {
			continue
		}
		if same, err := s.sameModels(ctx, folder, old, job); err != nil || !same {
			if err != nil {
				return "", err
			}
			continue
		}
		now, changed, err := inputs.Renewed(folder, job)
		if err != nil || len(changed) == 0 {
			return folder, err
		}
		return s.findAlike(ctx, now)
	}
	return "", nil
}

// planResume reads everything from the folder of an earlier run, except the budget, the time and
// the number of workers, which may be given again. Other settings, on the command line or in a
// job's file, must match the run's.
func (s *session) planResume(ctx context.Context, r request[jobs.Run]) (p plan, err error) {
	p.resume = true
	if p.planOf, err = (shape[jobs.Run]{kind: runKind, read: jobs.ReadRun}).find(s, r.out); err != nil {
		return p, err
	}
	given, keys := r.job, r.given
	if err := s.sameJob(ctx, &p, r); err != nil {
		return p, err
	}
	if p.job, err = p.job.Limited(p.folder); err != nil {
		return p, err
	}
	was := p.job
	if slices.Contains(keys, "budget") {
		p.job.Budget = given.Budget
	}
	if slices.Contains(keys, "time") {
		p.job.Time = given.Time
	}
	if slices.Contains(keys, "workers") {
		p.job.Workers = given.Workers
	}
	p.relimited = p.job.Budget != was.Budget || p.job.Time != was.Time
	if err := p.job.Named(p.folder).Validate(); err != nil {
		return p, fault.AsUsage(err)
	}
	return p, inputs.CheckInputs(p.folder, p.job.Named(p.folder))
}

// sameJob returns an error that names the given settings that are others than the run was begun
// with. Its models may have moved.
func (s *session) sameJob(ctx context.Context, p *plan, r request[jobs.Run]) error {
	keys := slices.DeleteFunc(slices.Clone(r.given), func(key string) bool { return slices.Contains(limitFlags, key) })
	r.given = keys
	given, err := r.checked(s.home())
	if err != nil {
		return err
	}
	given.SetDefaults()
	if err := absoluteJob(&given, false); err != nil {
		return err
	}
	if err := s.settleModels(ctx, p, &given, keys); errors.Is(err, fault.ErrChanged) {
		return fmt.Errorf("%w: for a run of its own leave out --out, or give another folder; without --model that run goes on as it began", err)
	} else if err != nil {
		return err
	}
	if given.Device == deviceHere && p.job.OnDevice() { // with the times that it began with
		given.Device = p.job.Device
	} else if t, err := namedDevice(given.Device); err == nil {
		given.Device = t.Line()
	}
	others, err := differences(p.job.Named(p.folder), given, keys, r.where)
	if err != nil || len(others) == 0 {
		return err
	}
	hint := ""
	if slices.Contains(keys, "refine") && p.job.Refines() {
		hint = "; --time refines it on more text"
	}
	return fault.BadSetting("resume", "the run in %s has %s; continue it without what differs, or take another folder%s", p.folder, strings.Join(others, ", "), hint)
}

// differences names the settings with the given keys that are not the same in two jobs.
func differences(was, now jobs.Run, keys []string, at where) (others []string, err error) {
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
			others = append(others, "other times than those of --device")
		} else if !reflect.DeepEqual(a, b) {
			name, has := at.alias(key, text(a))
			_, asked := at.alias(key, text(b))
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
