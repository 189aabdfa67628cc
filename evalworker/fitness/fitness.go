// Package fitness measures a candidate by a user's command: it writes the candidate where the
// command finds it, runs the command and reads the numbers that it prints.
package fitness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/paretopress/paretopress/evalworker/rundir"
	"github.com/paretopress/paretopress/internal/command"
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
	defer func() { _ = os.RemoveAll(dir) }() // the system removes what stays
	config, file := filepath.Join(dir, "config.txt"), filepath.Join(dir, "candidate"+job.Runtime().Suffix)
	var levels bytes.Buffer
	if err := errors.Join(x.Run.Space.WriteConfig(&levels, x.Candidate), os.WriteFile(config, levels.Bytes(), 0o644)); err != nil {
		return nil, fmt.Errorf("fitness: %w", err)
	}
	if strings.Contains(line, "{file}") {
		if job.Deployable == "" {
			return nil, fault.Job("--fitness-command: {file} needs --size or --deployable, which say in what format")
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

// maxNumbers limits the numbers that are kept beside the wanted ones: each is a column of tables.
const maxNumbers = 6

// parse reads a JSON object that is all of an output or its last line. The names of numbers in
// inner objects are paths with dots. It returns the wanted numbers, and the outer ones if they are
// few.
func parse(out []byte, wanted []string) (objective.Numbers, error) {
	var object map[string]any
	if json.Unmarshal(out, &object) != nil && json.Unmarshal([]byte(command.LastLine(out)), &object) != nil {
		return nil, fmt.Errorf(`printed %.80q last, want JSON such as {%q: 0.5}`, command.LastLine(out), wanted[0])
	}
	all, kept := objective.Numbers{}, objective.Numbers{}
	var walk func(prefix string, object map[string]any)
	walk = func(prefix string, object map[string]any) {
		for key, v := range object {
			switch v := v.(type) {
			case map[string]any:
				walk(prefix+key+".", v)
			case float64:
				if all[prefix+key] = v; prefix == "" {
					kept[key] = v
				}
			}
		}
	}
	if walk("", object); len(kept) > maxNumbers {
		clear(kept)
	}
	for _, name := range wanted {
		v, ok := all[name]
		if !ok {
			return nil, fmt.Errorf("printed no number %q; it has [%.300s]", name, strings.Join(slices.Sorted(maps.Keys(all)), " "))
		}
		kept[name] = v
	}
	return kept, nil
}
