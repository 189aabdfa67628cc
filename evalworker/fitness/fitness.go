// Package fitness scores a candidate with a command that the user supplies. It writes the candidate
// to disk, runs the command and parses the numbers that it prints.
package fitness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/command"
	"github.com/paretopress/paretopress/internal/durable"
	"github.com/paretopress/paretopress/internal/fault"
	"github.com/paretopress/paretopress/objective"
	"github.com/paretopress/paretopress/search"
)

// Subject is a candidate to be measured.
type Subject struct {
	Run         *rundir.Run
	Candidate   search.Candidate // empty: the dense model
	Model, Bank string           // as eval takes them on this machine
	Part        string           // [rundir.PartSearch] or [rundir.PartHeldOut]
	// Write writes the model for the job's runtime. It is called only if the command wants that.
	Write func(path string) error
}

// ErrCommand marks the failures of a command, which cost a candidate and not the run.
var ErrCommand = errors.New("the fitness command has failed")

// Measure runs a command line on a candidate and returns its numbers, among them all that the job
// has as objectives.
func Measure(ctx context.Context, line string, x Subject) (objective.Numbers, error) {
	job := x.Run.Job
	args, err := command.Split(line)
	if err != nil {
		return nil, fault.Job("--fitness-command: %w", err)
	}
	dir, err := os.MkdirTemp("", "paretopress-candidate-")
	if err != nil {
		return nil, fmt.Errorf("fitness: %w", err)
	}
	defer func() { _ = durable.RemoveAll(dir) }() // the system removes what stays
	config, file := filepath.Join(dir, "config.txt"), filepath.Join(dir, "candidate"+job.Runtime().Suffix)
	var levels bytes.Buffer
	if err := errors.Join(x.Run.Space.WriteConfig(&levels, x.Candidate), os.WriteFile(config, levels.Bytes(), 0o644)); err != nil {
		return nil, fmt.Errorf("fitness: %w", err)
	}
	if strings.Contains(line, "{file}") {
		if job.Deployable == "" {
			return nil, fault.Job("--fitness-command: {file} needs --size or --deployable to determine the file's format")
		}
		if err := x.Write(file); err != nil {
			return nil, err
		}
	}
	fill := strings.NewReplacer("{config}", config, "{file}", file, "{model}", x.Model, "{bank}", x.Bank, "{part}", x.Part)
	for i := range args {
		args[i] = fill.Replace(args[i])
	}
	out, err := command.Output(ctx, args, job.FitnessLimit)
	if err != nil {
		return nil, fault.Mark(ErrCommand, err)
	}
	numbers, err := parse(out, job.OwnNumbers())
	if err != nil {
		return nil, fault.Mark(ErrCommand, fmt.Errorf("%s %w", args[0], err))
	}
	return numbers, nil
}
