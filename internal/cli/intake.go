package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/internal/jobs"
	"github.com/paretopress/paretopress/workflows/payload"
)

// intake reads a [payload.Submission] as run -f reads a file, and begins its folder in the store. s
// is a copy of the session of a command that stays.
func (s session) intake(ctx context.Context, b *backend, ask payload.IntakeInput) (in payload.RunInput, err error) {
	s.Stderr, s.log, s.terminal, s.models = io.Discard, nil, false, nil
	s.before = s.leaveOnHub
	defer s.closeModels()
	job, rf, err := s.submitted(ctx, ask.Run.Job)
	if given := ask.Run.Tuning; given.Team != "" {
		s.team = teamFlags{given.Team, cmp.Or(given.Weight, 1)}
	}
	if err = cmp.Or(err, s.team.check()); errors.As(err, new(usageError)) {
		return in, fault.Mark(fault.ErrJob, err)
	} else if err != nil {
		return in, err
	}
	w := s.workbench()
	defer func() { _ = w.Close() }()
	journal, err := w.Link().Submit(ctx, ask.ID, ask.Start, job, s.tuning())
	if err != nil {
		return in, err
	}
	in = s.hostedInput(ctx, b, journal, ask.ID, job)
	in.Quick, in.Tuning.Key = rf.quick || ask.Run.Quick, ask.Run.Tuning.Key
	return in, nil
}

// submitted builds the job of a submission. It may have the flags of run that say what is to be
// done, and none that say where.
func (s *session) submitted(ctx context.Context, text string) (job jobs.Run, rf runFlags, err error) {
	file, err := os.CreateTemp("", "paretopress-job-")
	if err != nil {
		return job, rf, err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	data, err := submittedFile(text)
	if err == nil {
		_, err = file.Write(data)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return job, rf, err
	}
	cmd := &cobra.Command{Use: runKind.command}
	f := cmd.Flags()
	jobFlags(f, new(jobs.Run))
	f.StringVar(&rf.file, "file", file.Name(), "")
	f.StringVar(&rf.size, "size", "", "")
	f.Float64Var(&rf.bpw, "bpw", 0, "")
	f.BoolVar(&rf.quick, "quick", false, "")
	s.teamFlags(f)
	s.team.name = "" // not the worker's
	if err = setFromFile(cmd); err == nil {
		err = s.sizePresets(ctx, f, &rf)
	}
	if err == nil {
		err = rf.setTarget(f)
	}
	if err == nil {
		job, err = s.jobForWorkers(ctx, f, rf)
	}
	if err != nil {
		err = rf.asTyped(rewordedError{err, strings.NewReplacer("--file: "+file.Name(), "the job", "; every flag is one", "").Replace(err.Error())})
	}
	return job, rf, err
}

// submittedFile returns a submitted job as a file for run -f. It leaves out what belongs to the
// machine that the job was printed on.
func submittedFile(text string) ([]byte, error) {
	var job map[string]yaml.Node
	if err := yaml.Unmarshal([]byte(text), &job); err != nil || len(job) == 0 {
		return nil, usagef("the job is not YAML or JSON with a value for each setting, such as {\"model\": \"builtin\", \"size\": \"2MB\"}")
	}
	delete(job, "bank")
	delete(job, "workers")
	if limit, ok := job["time"]; ok && limit.Tag == "!!int" { // nanoseconds, as --dry-run --json has it
		ns, err := strconv.ParseInt(limit.Value, 10, 64)
		if err != nil || ns > 0 && ns < int64(time.Millisecond) {
			return nil, usagef("the job: time: %s has no unit; want one like 2h", limit.Value)
		}
		limit.SetString(fmt.Sprint(time.Duration(ns)))
		job["time"] = limit
	}
	return yaml.Marshal(job)
}
